# Installs the system's updates on one host, or reboots it. `ctl cluster patch` runs this for each of the two steps, when the
# cluster can spare the host. The keys of skep_patch are:
#   host        its name in the inventory                  node     its node's ID
#   turn        the ID of the turn that the cluster has    reboots  whether this is the second step
#   skips       whether the turn ends without a reboot     mirrors  whether the cluster has any
#   checked_at  when the cluster was last found well       seconds  how long the reboot may take
#   inherited   whether the turn is older than this run
- name: Patch a host
  hosts: "{{ skep_patch.host }}"
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role:
        name: skep
        tasks_from: patch.yml
