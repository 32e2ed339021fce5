- name: Look for another package manager
  skep_probe:
    step: locks
  when: skep_installs

# An offline host works without the optional programs. Skep names a missing program when it needs one.
- name: Install Docker and the programs for HTTPS, backups and mirrors
  skep_packages:
    step: prepare
    engine: "{{ skep_engine_package if skep_agent | bool and skep_engine_package else [] }}"
    optional: "{{ ['uacme', 'ca-certificates', 'restic', 'openssh-client'] + (['haproxy'] if skep_agent | bool else []) }}"
    mirrors: "{{ skep_agent | bool }}"
    new: "{{ skep_profile.new }}"

- name: Install the program for DNS records
  skep_packages:
    step: prepare
    optional: [lexicon, publicsuffix, python3-dnspython, python3-boto3, python3-zeep]
  when: skep_dns | bool and skep_profile.system != 'debian13'

- name: Say how Debian 13 gets that program
  ansible.builtin.debug:
    msg: >-
      Debian 13 has no package of lexicon. If this manager lacks it, run "apt install pipx" and
      "pipx install --global 'dns-lexicon[full]'" on it.
  when: skep_dns | bool and skep_profile.system == 'debian13'

- name: Copy the package to the host
  ansible.builtin.copy:
    src: "{{ skep_package_files[0] }}"
    dest: /var/cache/skep.deb
    mode: "0644"
  register: skep_copy
  when: skep_installs and skep_package_files | length > 0 # a dry run builds none

- name: Install the package
  skep_packages:
    step: install
    file: /var/cache/skep.deb
    origin: "{{ skep_package_files[0] | realpath }}"
  when: skep_copy is not skipped and not (ansible_check_mode and skep_copy is changed)

- name: Check the daemons' options
  skep_daemon:
    step: check
    name: "{{ item }}"
    options: "{{ skep_options[item] | to_json }}"
  loop: "{{ skep_daemons }}"
  when: not ansible_check_mode or skep_profile.installed and skep_copy is not changed

- name: Check them with a package that a dry run does not install
  ansible.builtin.include_tasks: dry_run.yml
  when: ansible_check_mode and skep_copy is changed

- name: End a dry run on a host without Skep
  ansible.builtin.meta: end_host
  when: ansible_check_mode and not skep_profile.installed

- name: Configure and start the daemons that serve no cluster yet
  skep_daemon:
    step: start
    name: "{{ item }}"
    options: "{{ skep_options[item] | to_json }}"
  loop: "{{ skep_daemons }}"
  register: skep_started

- name: Enable the daemons and their sockets
  skep_daemon:
    step: enable
    units: "{{ dict(skep_daemons | product([true]))
      | combine({'metrics.socket': skep_metrics | bool, 'api.socket': skep_docker_api | bool}) }}"

- name: Let the SSH user control the cluster
  ansible.builtin.user:
    name: "{{ skep_user }}"
    groups: skep
    append: true
  when: skep_ssh_access | bool and skep_user != 'root'
