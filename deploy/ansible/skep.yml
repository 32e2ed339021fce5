# Creates a Skep cluster from the hosts in the inventory, adds new hosts, and upgrades existing ones:
#
#   make deb          # and `make deb DEBIAN=13 ARCH=arm64` or the like for hosts that differ from this machine
#   ansible-playbook -i hosts.ini deploy/ansible/skep.yml
#
# The inventory needs the group `skep`, or `managers` and `workers`; see hosts.example.ini. The playbook is idempotent.
# Its variables are described in roles/skep/defaults/main.yml.
- name: Skep
  hosts: "{{ ['managers', 'workers', 'skep'] | select('in', groups) | list or 'skep' }}"
  become: true
  gather_facts: false # the role gathers them, and explains a failure
  any_errors_fatal: true # do not continue with only some of the managers
  roles:
    - skep
