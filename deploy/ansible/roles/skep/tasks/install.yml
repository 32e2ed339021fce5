- name: Lists of packages
  ansible.builtin.apt:
    cache_valid_time: 86400
    update_cache_retries: 1
  changed_when: false
  failed_when: false # a host without the Internet may have all it needs

- name: Look for an engine
  ansible.builtin.shell: command -v dockerd
  register: skep_engine
  changed_when: false
  failed_when: false
  check_mode: false

# Debian's package would take the place of Docker's own, and its containers with it.
- name: Docker Engine
  ansible.builtin.apt:
    name: "{{ skep_engine_package }}"
    fail_on_autoremove: true
  when: skep_agent | bool and skep_engine_package != "" and skep_engine.rc != 0

- name: Send the package
  ansible.builtin.copy:
    src: "{{ skep_package_files[0] }}"
    dest: /var/cache/skep.deb
    mode: "0644"

- name: See whether Skep is there
  ansible.builtin.stat:
    path: /usr/bin/ctl
  register: skep_there

- name: On a new host a dry run ends here
  ansible.builtin.meta: end_host
  when: ansible_check_mode and not skep_there.stat.exists

- name: Install it
  ansible.builtin.apt:
    deb: /var/cache/skep.deb
  environment:
    SKEP_NO_RESTART: "1"

- name: Folder of options
  ansible.builtin.file:
    path: /etc/skep
    state: directory
    mode: "0755"

# The empty string keeps Ansible 2.19 from taking a template without output for no content at all.
- name: Options of managerd
  ansible.builtin.copy:
    dest: /etc/skep/managerd.conf
    content: "{{ '' }}{% for name, value in skep_managerd_options.items() %}{{ name }} {{ value }}\n{% endfor %}"
    mode: "0600"

- name: Options of agentd
  ansible.builtin.copy:
    dest: /etc/skep/agentd.conf
    content: "{{ '' }}{% for name, value in skep_agentd_options.items() %}{{ name }} {{ value }}\n{% endfor %}"
    mode: "0600"
  when: skep_agent | bool

# As `ctl cluster upgrade --plan` says: the leader is the last one, so that leadership moves once.
- name: Restart managers that are older than their files
  ansible.builtin.include_tasks: restart_manager.yml
  loop: [followers, leader]
  loop_control:
    loop_var: skep_turn

# Containers go on meanwhile. A tenth of the hosts at a time: each agent makes its network and its reports anew.
- name: Restart agentd if it is older than its files
  ansible.builtin.shell: |
    systemctl is-active -q skep-agentd || exit 0
    since=$(systemctl show -P ExecMainStartTimestamp --timestamp=us+utc skep-agentd)
    find /usr/bin/agentd /etc/skep/agentd.conf -newerct "$since" | grep -q . || exit 0
    systemctl restart skep-agentd && echo restarted
  register: skep_restart
  changed_when: skep_restart.stdout == 'restarted'
  throttle: "{{ [1, ansible_play_hosts | length // 10] | max }}"
  when: skep_agent | bool

# On workers too: it is idle there until the node is promoted.
- name: managerd
  ansible.builtin.systemd:
    name: skep-managerd
    enabled: true
    state: started

- name: agentd
  ansible.builtin.systemd:
    name: skep-agentd
    enabled: "{{ skep_agent | bool }}"
    state: "{{ 'started' if skep_agent | bool else 'stopped' }}"

- name: Metrics
  ansible.builtin.systemd:
    name: skep-metrics.socket
    enabled: "{{ skep_metrics | bool }}"
    state: "{{ 'started' if skep_metrics | bool else 'stopped' }}"

- name: Docker's API
  ansible.builtin.systemd:
    name: skep-api.socket
    enabled: "{{ skep_docker_api | bool }}"
    state: "{{ 'started' if skep_docker_api | bool else 'stopped' }}"
