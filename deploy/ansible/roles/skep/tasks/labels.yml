- name: Read the node's id
  ansible.builtin.command: ctl info --format '{{ '{{' }}.Swarm.NodeID}}'
  register: skep_node
  changed_when: false
  check_mode: false

# The ID comes from the host and becomes part of a command on a manager, so it must be validated.
- name: Validate the node's id
  ansible.builtin.assert:
    that: skep_node.stdout is regex('^[0-9a-z]{25}$')
    fail_msg: "ctl info on this host gives no node id: {{ skep_node.stdout | quote }}"
    quiet: true

- name: Read the node's labels
  ansible.builtin.command:
    argv: [ctl, node, inspect, --format, "{% raw %}{{json .Spec.Labels}}{% endraw %}", "{{ skep_node.stdout }}"]
  register: skep_labelled
  delegate_to: "{{ skep_member }}"
  changed_when: false
  check_mode: false

- name: Add missing labels
  ansible.builtin.command:
    argv: [ctl, node, update, --label-add, "{{ item.key }}={{ item.value }}", "{{ skep_node.stdout }}"]
  loop: "{{ skep_labels | dict2items }}"
  when: (skep_labelled.stdout | from_json or {}).get(item.key) != item.value | string
  delegate_to: "{{ skep_member }}"
