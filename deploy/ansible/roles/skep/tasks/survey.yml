- name: Read each host's cluster state
  skep_daemon:
    step: survey
  register: skep_survey

- name: Leave out a host that is not the node for which ctl took it
  ansible.builtin.meta: end_host
  when: skep_node | skep_is_stranger(inventory_hostname, skep_roster)

- name: Look for the cluster on the hosts that --limit excludes
  skep_daemon:
    step: survey
  loop: "{{ [] if skep_hosts | skep_provider else skep_excluded }}"
  delegate_to: "{{ item }}"
  register: skep_elsewhere
  run_once: true
  ignore_unreachable: true

- name: Choose the managers
  vars:
    found: "{{ skep_elsewhere.results | default([]) | map(attribute='node', default={'state': 'unknown'}) | list }}"
    known: "{{ skep_hosts | combine(dict(skep_excluded | zip(found))) }}"
  ansible.builtin.set_fact:
    skep_known: "{{ known }}"
    skep_member: "{{ known | skep_provider }}"
    # The choice stands once hosts begin to join.
    skep_chosen: "{{ skep_chosen if skep_joining | default(false) else
      known | skep_choose_managers({'skep': ansible_play_hosts} if skep_roster else groups) }}"
  run_once: true

- name: Check that the hosts can form one cluster
  ansible.builtin.fail:
    msg: "{{ skep_known | skep_obstacles(skep_started is defined) }}"
  when: skep_known | skep_obstacles(skep_started is defined) | length > 0
  run_once: true
