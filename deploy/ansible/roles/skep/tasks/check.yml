- name: Examine the hosts
  skep_probe:
    step: describe
    address: "{{ skep_ip }}"
    now: "{{ now().timestamp() }}"
  register: skep_described

# Other hosts cannot read this host's role variables, but they can read its facts.
- name: Note each host's settings
  vars:
    settings:
      new: "{{ skep_node.state == 'inactive' or skep_node.state == 'unknown' and not skep_described.host.identity }}"
      manager: "{{ inventory_hostname in skep_chosen }}"
      promoted: "{{ inventory_hostname in skep_chosen and skep_node.id != '' and not skep_node.manager }}"
      agent: "{{ skep_agent | bool }}"
      address: "{{ skep_address }}"
      ip: "{{ skep_node.advertised | skep_ip or skep_ip }}"
      listen: "{{ skep_node.advertised or skep_managerd_options.listen | default('') }}"
      transfer_port: "{{ skep_agentd_options['transfer-port'] | default('') }}"
      init_options: "{{ skep_init_options }}"
  ansible.builtin.set_fact:
    skep_profile: "{{ skep_described.host | combine(settings) }}"

- name: Choose the ports and the encryption
  ansible.builtin.set_fact:
    skep_plan: "{{ skep_profiles | skep_plan(skep_known.get(skep_member, {}),
      'auto' if skep_encrypt_networks == 'auto' else skep_encrypt_networks | bool, skep_encryption_port | int) }}"
  run_once: true

- name: Check the systems, clocks and addresses
  vars:
    problems: "{{ skep_profiles | skep_problems(skep_plan, skep_skip_checks) }}"
  ansible.builtin.fail:
    msg: "{{ problems + ['No host was changed.'] }}"
  when: problems | length > 0
  run_once: true

- name: Report public addresses in a cluster without encryption
  ansible.builtin.debug:
    msg: >-
      The address of {{ skep_plan.exposed | join(', ') }} is public, but the cluster does not encrypt its networks.
      See --encrypt-networks in ctl cluster update --help.
  when: skep_plan.exposed | length > 0
  run_once: true

- name: Check the ports if there are new hosts
  ansible.builtin.include_tasks: ports.yml
  when: skep_grows and ansible_play_hosts | length > 1 and 'ports' not in skep_skip_checks
