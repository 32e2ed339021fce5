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

# An offline host works without these. Skep names a missing program when it needs one.
- name: Install the programs for HTTPS and backups
  ansible.builtin.apt:
    name: "{{ ['uacme', 'ca-certificates', 'restic', 'openssh-client'] + (['haproxy'] if skep_agent | bool else []) }}"
    install_recommends: false
    fail_on_autoremove: true
  ignore_errors: true

- name: Copy the package to the host
  ansible.builtin.copy:
    src: "{{ skep_package_files[0] }}"
    dest: /var/cache/skep.deb
    mode: "0644"
  register: skep_copy

- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/skep.deb
  environment:
    SKEP_NO_RESTART: "1"
  when: not (ansible_check_mode and skep_copy is changed)

- name: Check the daemons' options
  skep_daemon:
    step: check
    name: "{{ item }}"
    options: "{{ skep_options[item] | to_json }}"
  loop: "{{ skep_daemons }}"
  when: not (ansible_check_mode and skep_copy is changed)

- name: Check them with a package that a dry run does not install
  ansible.builtin.include_tasks: dry_run.yml
  when: ansible_check_mode and skep_copy is changed

- name: Check whether Skep is installed
  ansible.builtin.stat:
    path: /usr/bin/ctl
  register: skep_there
  when: ansible_check_mode

- name: End a dry run on a host without Skep
  ansible.builtin.meta: end_host
  when: ansible_check_mode and not skep_there.stat.exists

- name: Configure and start the daemons that serve no cluster yet
  skep_daemon:
    step: start
    name: "{{ item }}"
    options: "{{ skep_options[item] | to_json }}"
  loop: "{{ skep_daemons }}"
  register: skep_started

- name: Start the daemons at boot
  ansible.builtin.systemd:
    name: skep-{{ item }}
    enabled: true
  loop: "{{ skep_daemons }}"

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
