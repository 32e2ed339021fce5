# Takes hosts out of their cluster, and uninstalls Skep. `ctl cluster remove` runs this after it has emptied the node.
# skep_removed_ids lists the nodes that a host may be.
- name: Remove Skep
  hosts: skep
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role:
        name: skep
        tasks_from: remove.yml
