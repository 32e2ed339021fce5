- name: Read the node's labels
  ansible.builtin.command:
    argv: [ctl, node, inspect, --format, "{% raw %}{{json .Spec.Labels}}{% endraw %}", "{{ skep_node.id }}"]
  register: skep_labelled
  delegate_to: "{{ skep_member }}"
  changed_when: false
  check_mode: false

- name: Add missing labels
  ansible.builtin.command:
    argv: [ctl, node, update, --label-add, "{{ item.key }}={{ item.value }}", "{{ skep_node.id }}"]
  loop: "{{ skep_labels | dict2items }}"
  when: (skep_labelled.stdout | from_json or {}).get(item.key) != item.value | string
  delegate_to: "{{ skep_member }}"
