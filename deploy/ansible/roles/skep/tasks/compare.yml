- name: Compare the cluster with the inventory
  run_once: true
  vars:
    # A dry run has neither joined nor promoted any host.
    skep_joined: "{{ skep_hosts | dict2items | selectattr('value.id') | items2dict if ansible_check_mode else skep_hosts }}"
    skep_promoted: "{{ skep_hosts | dict2items | selectattr('value.manager') | map(attribute='key') | list }}"
    skep_managers: "{{ skep_chosen | intersect(skep_promoted) if ansible_check_mode else skep_chosen }}"
    skep_differences: "{{ skep_nodes.stdout.splitlines()
      | skep_compare(skep_joined, skep_managers, skep_starts | skep_agents, not skep_excluded and not skep_roster) }}"
  block:
    - name: Wait until every node is Ready and has its role
      ansible.builtin.command: ctl node ls --format json
      delegate_to: "{{ skep_member }}"
      register: skep_nodes
      until: ansible_check_mode or skep_nodes.rc == 0 and skep_differences.pending | length == 0
      retries: "{{ skep_ready_seconds | int // 3 + 1 }}"
      delay: 3
      changed_when: false
      check_mode: false
      ignore_errors: true # the last task says what is wrong

    - name: Report nodes that are not in the inventory
      ansible.builtin.debug:
        msg: "{{ skep_differences.unlisted }}"
      when: skep_differences.unlisted | length > 0

    - name: Check that the cluster equals the inventory
      vars:
        problems: "{{ [skep_nodes.stderr] if skep_nodes.rc != 0
          else skep_differences.wrong + ([] if ansible_check_mode else skep_differences.pending) }}"
      ansible.builtin.fail:
        msg: "{{ problems }}"
      when: problems | length > 0
