- name: Read each host's cluster state
  ansible.builtin.command: ctl info --format '{{ '{{' }}.Swarm.LocalNodeState}}'
  register: skep_state
  changed_when: false
  check_mode: false

# A cluster is created only if no manager belongs to one, so a reinstalled first manager joins the others. Managers
# that --limit excludes are assumed to belong to one.
- name: Choose the manager that provides the join tokens
  ansible.builtin.set_fact:
    skep_member: "{{ groups.managers | select('in', members + others) | first | default(groups.managers[0]) }}"
    skep_founder: "{{ (members + others) | length == 0 }}"
  vars:
    members: "{{ groups.managers | map('extract', hostvars) | selectattr('skep_state', 'defined')
      | selectattr('skep_state.stdout', 'ne', 'inactive') | map(attribute='inventory_hostname') | list }}"
    others: "{{ groups.managers | difference(ansible_play_hosts_all) if members | length == 0 else [] }}"

- name: Create the cluster
  ansible.builtin.command: ctl swarm init --advertise-addr {{ skep_address }} {{ skep_init_options }}
  when: inventory_hostname == skep_member and skep_founder | bool

- name: Read the join tokens
  ansible.builtin.command: ctl swarm join-token -q {{ item }}
  loop: [manager, worker]
  register: skep_tokens
  delegate_to: "{{ skep_member }}"
  run_once: true
  changed_when: false
  check_mode: false
  no_log: true

- name: Read the managers' addresses
  ansible.builtin.command: >-
    ctl info --format '{% raw %}{{range .Swarm.RemoteManagers}}{{.Addr}} {{end}}{% endraw %}'
  register: skep_reached_at
  delegate_to: "{{ skep_member }}"
  run_once: true
  changed_when: false
  check_mode: false

- name: Join the cluster
  ansible.builtin.command:
    cmd: ctl swarm join --advertise-addr {{ skep_address }} --token-file - {{ skep_reached_at.stdout }}
    stdin: "{{ skep_tokens.results[0 if inventory_hostname in groups.managers else 1].stdout }}"
  when: inventory_hostname != skep_member and skep_state.stdout == 'inactive'
  throttle: 1
  no_log: true
