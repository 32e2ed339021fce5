# Makes one Skep cluster of the inventory's hosts, adds new ones, and brings all of them up to date:
#
#   make deb          # and `make deb DEBIAN=13 ARCH=arm64` or the like for hosts that differ from this machine
#   ansible-playbook -i hosts.ini deploy/ansible/skep.yml
#
# Groups: `managers` and `workers` (hosts.example.ini). Run again, it changes only what differs.
# Variables: roles/skep/defaults/main.yml.
- name: Skep
  hosts: managers:workers
  become: true
  gather_subset: ["!all", network]
  any_errors_fatal: true # half a set of managers is not worth having
  roles:
    - skep
