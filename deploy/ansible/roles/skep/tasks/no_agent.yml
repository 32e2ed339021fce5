- name: Check whether agentd runs
  ansible.builtin.command: systemctl is-active skep-agentd
  register: skep_agentd
  changed_when: false
  failed_when: false
  check_mode: false

- name: Read the node's tasks
  ansible.builtin.command: ctl node ps --format '{{ '{{' }}.CurrentState}}' {{ skep_node.id }}
  delegate_to: "{{ skep_member }}"
  register: skep_tasks
  changed_when: false
  check_mode: false
  when: skep_agentd.rc == 0 and skep_node.id != ''

# Without their agent, the containers would run on beside their replacements.
- name: Check that the node runs no tasks
  ansible.builtin.fail:
    msg: >-
      skep_agent is false, but this node still runs tasks. Run ctl node update --availability drain {{ skep_node.id }},
      wait until they have moved, and run the playbook again.
  when: skep_tasks.stdout | default('') is search('Starting|Running')

- name: Stop agentd
  ansible.builtin.systemd:
    name: skep-agentd
    enabled: false
    state: stopped

# Without its agent, the proxy would keep outdated routes and their keys.
- name: Stop the proxy
  ansible.builtin.shell:
    cmd: systemctl stop skep-proxy.path skep-proxy.service && find /run/skep/proxy -mindepth 1 -delete
    removes: /run/skep/proxy/haproxy.cfg
