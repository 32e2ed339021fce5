# Restarts one daemon on one host. Every host passes through this file for each turn, so that a failure ends the run
# before the next host is changed. `throttle` would go on after a failure.
- name: Take a turn
  when: inventory_hostname == skep_turn.host
  block:
    - name: Restart {{ skep_turn.daemon + ' on ' + skep_turn.host }}
      skep_daemon:
        step: restart
        name: "{{ skep_turn.daemon }}"
        options: "{{ skep_options[skep_turn.daemon] | to_json }}"
        seconds: "{{ skep_ready_seconds }}"
        absent: "{{ skep_roster.absent | default([]) }}"
      register: skep_restart

    - name: Wait until the node is Ready
      ansible.builtin.shell: |
        for _ in $(seq {{ skep_ready_seconds | int }}); do
            ctl node ls --filter id={{ skep_node.id }} --format '{{ '{{' }}.Status}}' | grep -qx Ready && exit
            sleep 1
        done
        ctl node inspect --format '{{ '{{' }}json .Status}}' {{ skep_node.id }}
        exit 1
      delegate_to: "{{ skep_member }}"
      register: skep_ready
      changed_when: false
      failed_when: false
      when: skep_turn.daemon == 'agentd'

    - name: Put the former configuration back
      skep_daemon:
        step: revert
        name: "{{ skep_turn.daemon }}"
      when: skep_ready.rc | default(0) != 0 and skep_restart.replaced | default(false)

    - name: Stop at a node that is not Ready
      ansible.builtin.fail:
        msg: >-
          The node is not Ready: {{ skep_ready.stdout }}.
          {{ 'Its former configuration is back.' if skep_restart.replaced | default(false) else '' }}
          See journalctl -u skep-agentd, correct the cause, and run the playbook again.
      when: skep_ready.rc | default(0) != 0
