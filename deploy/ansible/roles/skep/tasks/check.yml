# The cluster may have nodes that this run does not see. Without a leader, it may not answer.
- name: Read the nodes' addresses and hostnames
  ansible.builtin.shell: >-
    ctl node ls -q | xargs -r ctl node inspect --format {{ '{{.ID}},{{.Status.Addr}},{{.Description.Hostname}}' | quote }}
  delegate_to: "{{ skep_member or inventory_hostname }}"
  register: skep_listed
  when: skep_member != '' and skep_known[skep_member].leader != ''
  timeout: "{{ skep_check_seconds }}"
  changed_when: false
  failed_when: false
  check_mode: false
  run_once: true

- name: Note the addresses that each new host could use
  ansible.builtin.set_fact:
    skep_recorded: "{{ skep_listed.stdout | default('') | skep_records }}"
    skep_offer: "{{ {'ip': skep_node.advertised | skep_ip, 'alias': '', 'own': []} if skep_node.id else
      {'ip': skep_ip, 'alias': skep_ssh.hostname, 'own': ansible_facts.all_ipv4_addresses | default([])} }}"

- name: Check that the cluster still has each host's node
  ansible.builtin.fail:
    msg: >-
      It is the node {{ skep_node.id }}, which this cluster does not have. No host was changed. If that node was removed,
      run ctl swarm leave --force there, which keeps its volumes, and repeat this command.
  when: skep_listed.rc | default(1) == 0 and skep_recorded | length > 0 and skep_node.id not in [''] + skep_recorded | list

- name: Choose between them
  ansible.builtin.set_fact:
    skep_private: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, 'skep_offer')))
      | skep_private_addresses(skep_recorded) }}"
  run_once: true

- name: Examine the hosts
  skep_probe:
    step: describe
    address: "{{ skep_ip }}"
    now: "{{ now().timestamp() }}"
  register: skep_described
  timeout: "{{ skep_check_seconds }}"

- name: Read the settings that a node keeps
  skep_daemon:
    step: settings
  register: skep_kept
  when: skep_roster.keeps | default(false) and not skep_is_new

# Other hosts cannot read this host's role variables, but they can read its facts.
- name: Note each host's settings
  vars:
    settings:
      new: "{{ skep_is_new }}"
      manager: "{{ inventory_hostname in skep_chosen }}"
      promoted: "{{ inventory_hostname in skep_chosen and skep_node.id != '' and not skep_node.manager }}"
      agent: "{{ skep_agent | bool }}"
      address: "{{ skep_address }}"
      id: "{{ skep_node.id }}"
      ip: "{{ skep_node.advertised | skep_ip or skep_recorded.get(skep_node.id, {}).get('ip') or skep_ip }}"
      also_public: "{{ inventory_hostname in skep_private }}"
      listen: "{{ skep_node.advertised or skep_managerd_options.listen | default(skep_kept.listen) | default('') }}"
      transfer_port: "{{ skep_agentd_options['transfer-port'] | default(skep_kept.transfer_port) | default('') }}"
      options: "{{ skep_options | skep_option_names(skep_kept.options | default({})) }}"
      init_options: "{{ skep_init_options }}"
  ansible.builtin.set_fact:
    skep_profile: "{{ skep_described.host | combine(settings) }}"

- name: Choose the ports and the encryption
  ansible.builtin.set_fact:
    skep_plan: "{{ skep_profiles | skep_plan(skep_known.get(skep_member, {}),
      'auto' if skep_encrypt_networks == 'auto' else skep_encrypt_networks | bool, skep_encryption_port | int) }}"
  run_once: true

- name: Say what the cluster will be
  ansible.builtin.debug:
    msg: "{{ skep_profiles | skep_overview(skep_plan) + skep_profiles | skep_warnings(skep_recorded)
      + skep_profiles | skep_missed_options }}"
  when: skep_grows or not skep_upgrade | bool
  run_once: true

- name: Check the clocks, ports and addresses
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

- name: Say how to open the firewall of a single host
  ansible.builtin.debug:
    msg: "{{ skep_profiles | skep_firewall_advice(skep_plan, [], {}) }}"
  when: skep_grows and ansible_play_hosts | length == 1
  tags: [stderr]
