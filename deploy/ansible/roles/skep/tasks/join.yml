- name: Read the join tokens
  ansible.builtin.command: ctl swarm join-token -q {{ item }}
  loop: [manager, worker]
  register: skep_tokens
  delegate_to: "{{ skep_member }}"
  run_once: true
  changed_when: false
  failed_when: false
  no_log: true

- name: Report why the join tokens cannot be read
  ansible.builtin.fail:
    msg: "{{ skep_member }}: {{ skep_tokens.results | map(attribute='stderr') | unique | join(' ') }}"
  when: skep_tokens.results | map(attribute='rc') | select | list | length > 0
  run_once: true

- name: Join the cluster
  ansible.builtin.command:
    argv: "{{ ['ctl', 'swarm', 'join', '--advertise-addr', skep_address, '--token-file', '-']
      + skep_known[skep_member].addresses }}"
    stdin: "{{ skep_tokens.results[0 if inventory_hostname in groups.managers else 1].stdout }}"
  register: skep_join
  when: skep_node.state == 'inactive'
  failed_when: false
  throttle: 1
  no_log: true

- name: Report why the host cannot join
  ansible.builtin.fail:
    msg: "{{ skep_join.stderr }}"
  when: skep_join.rc | default(0) != 0

- name: Find the new nodes
  ansible.builtin.import_tasks: survey.yml
