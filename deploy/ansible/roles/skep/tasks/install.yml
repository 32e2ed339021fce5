- name: Update the package lists
  ansible.builtin.apt:
    cache_valid_time: 86400
    update_cache_retries: 1
  changed_when: false
  failed_when: false # an offline host may already have all required packages

- name: Check whether a Docker Engine is installed
  ansible.builtin.shell: command -v dockerd
  register: skep_engine
  changed_when: false
  failed_when: false
  check_mode: false

# An existing engine is kept, because Debian's package would replace Docker's own and stop its containers.
- name: Install the Docker Engine
  ansible.builtin.apt:
    name: "{{ skep_engine_package }}"
    fail_on_autoremove: true
  when: skep_agent | bool and skep_engine_package != "" and skep_engine.rc != 0

- name: Copy the package to the host
  ansible.builtin.copy:
    src: "{{ skep_package_files[0] }}"
    dest: /var/cache/skep.deb
    mode: "0644"

- name: Check whether Skep is installed
  ansible.builtin.stat:
    path: /usr/bin/ctl
  register: skep_there

- name: End a dry run on a host without Skep
  ansible.builtin.meta: end_host
  when: ansible_check_mode and not skep_there.stat.exists

- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/skep.deb
  environment:
    SKEP_NO_RESTART: "1"

- name: Create the configuration directory
  ansible.builtin.file:
    path: /etc/skep
    state: directory
    mode: "0755"

# The empty string keeps Ansible 2.19 from taking a template without output for no content at all.
- name: Write managerd.conf
  ansible.builtin.copy:
    dest: /etc/skep/managerd.conf
    content: "{{ '' }}{% for name, value in skep_managerd_options.items() %}{{ name }} {{ value }}\n{% endfor %}"
    mode: "0600"

- name: Write agentd.conf
  ansible.builtin.copy:
    dest: /etc/skep/agentd.conf
    content: "{{ '' }}{% for name, value in skep_agentd_options.items() %}{{ name }} {{ value }}\n{% endfor %}"
    mode: "0600"
  when: skep_agent | bool

# The leader restarts last, as in `ctl cluster upgrade --plan`, so that leadership moves only once.
- name: Restart managers whose program or configuration changed
  ansible.builtin.include_tasks: restart_manager.yml
  loop: [followers, leader]
  loop_control:
    loop_var: skep_turn

# Containers keep running. Only a tenth of the agents restart at a time, because each one reloads its networks and
# reports all its tasks again.
- name: Restart agentd if its program or configuration changed
  ansible.builtin.shell: |
    systemctl is-active -q skep-agentd || exit 0
    since=$(systemctl show -P ExecMainStartTimestamp --timestamp=us+utc skep-agentd)
    find /usr/bin/agentd /etc/skep/agentd.conf -newerct "$since" | grep -q . || exit 0
    systemctl restart skep-agentd && echo restarted
  register: skep_restart
  changed_when: skep_restart.stdout == 'restarted'
  throttle: "{{ [1, ansible_play_hosts | length // 10] | max }}"
  when: skep_agent | bool

# managerd also runs on workers, where it is idle until the node is promoted.
- name: Start managerd
  ansible.builtin.systemd:
    name: skep-managerd
    enabled: true
    state: started

- name: Start or stop agentd
  ansible.builtin.systemd:
    name: skep-agentd
    enabled: "{{ skep_agent | bool }}"
    state: "{{ 'started' if skep_agent | bool else 'stopped' }}"

- name: Start or stop the metrics socket
  ansible.builtin.systemd:
    name: skep-metrics.socket
    enabled: "{{ skep_metrics | bool }}"
    state: "{{ 'started' if skep_metrics | bool else 'stopped' }}"

- name: Start or stop the Docker API socket
  ansible.builtin.systemd:
    name: skep-api.socket
    enabled: "{{ skep_docker_api | bool }}"
    state: "{{ 'started' if skep_docker_api | bool else 'stopped' }}"
