# A cluster below feature level 4 has only its two lasting tokens.
- name: Create a single-use token for each new host
  vars:
    role: "{{ 'manager' if inventory_hostname in skep_chosen else 'worker' }}"
  ansible.builtin.command:
    argv: "{{ ['ctl', 'swarm', 'join-token', '-q', role] if skep_known[skep_member].level < 4
      else ['ctl', 'token', 'create', '-q', '--role', role, '--uses', '1', '--expires', '1h', '--description', inventory_hostname] }}"
  register: skep_token
  delegate_to: "{{ skep_member }}"
  when: skep_node.state == 'inactive'
  failed_when: false
  throttle: 5 # sshd allows ten sessions on a connection
  no_log: true

- name: Report why there is no token
  ansible.builtin.fail:
    msg: "{{ skep_member }}: {{ skep_token.stderr }}"
  when: skep_token.rc | default(0) != 0

- name: Join the cluster
  ansible.builtin.command:
    argv: "{{ ['ctl', 'swarm', 'join', '--token-file', '-'] + skep_address_options + skep_known[skep_member].addresses }}"
    stdin: "{{ skep_token.stdout }}"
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
  vars:
    skep_joining: true
