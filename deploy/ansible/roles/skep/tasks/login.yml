# Keepalives end a lost connection after half a minute. ssh takes an option's first value, so the user's own counts.
- name: Read the settings of SSH
  vars:
    own: "{{ ansible_ssh_extra_args | default(lookup('config', 'ssh_extra_args', plugin_type='connection', plugin_name='ssh')) }}"
    listing: ssh -G -- {{ ansible_host | default(inventory_hostname) | quote }} 2>/dev/null || true
  ansible.builtin.set_fact:
    ansible_ssh_extra_args: "{{ own or '' }} -o ServerAliveInterval=5 -o ServerAliveCountMax=5"
    skep_ssh: "{{ (lookup('pipe', listing) if skep_ssh_aliases | bool else '') | skep_ssh_settings }}"
    skep_ssh_seconds: "{{ ansible_ssh_timeout | default(lookup('config', 'timeout', plugin_type='connection', plugin_name='ssh')) }}"

# This needs no Python, which an old system lacks or has in a version that cannot run the modules.
- name: Connect to the hosts
  ansible.builtin.raw: >-
    sh -c 'test -r /etc/os-release && . /etc/os-release;
    echo "user=$(id -un) python=$(command -v /usr/bin/python3 || command -v python3) system=$ID version=$VERSION_ID"
    "arch=$(dpkg --print-architecture 2>/dev/null) libc=$(getconf GNU_LIBC_VERSION 2>/dev/null | tr -dc 0-9.)"
    "systemd=$(test -d /run/systemd/system && echo yes) skep=$(command -v managerd)"'
  vars:
    ansible_become: false
    # The time runs while the user answers the questions about a jump host.
    ansible_ssh_timeout: "{{ [skep_ssh_seconds | int, 45 if skep_ssh.proxied else 0] | max }}"
  register: skep_login
  timeout: "{{ skep_check_seconds }}"
  changed_when: false
  check_mode: false

- name: Check the system
  vars:
    problem: "{{ skep_login.stdout | skep_login_facts | skep_unfit(inventory_hostname, skep_skip_checks) }}"
  ansible.builtin.fail:
    msg: "{{ problem }}"
  when: problem != ''

# Ansible calls sudo, which may be absent, unless it knows that ssh's configuration logs in as root.
- name: Note the hosts that need no sudo
  ansible.builtin.set_fact:
    ansible_user: root
  when: skep_user == 'root' and ansible_user | default('', true) == ''

# A greeting in .bashrc misleads Ansible's own search.
- name: Note where Python is
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ (skep_login.stdout | skep_login_facts).python }}"
  when: ansible_python_interpreter | default(lookup('config', 'INTERPRETER_PYTHON')) is match('auto')

- ansible.builtin.import_tasks: sudo.yml

- name: Check Python and sudo
  ansible.builtin.fail:
    msg: "{{ skep_setup | skep_setup_advice(skep_user, skep_login.stdout) }}"
  when: skep_setup is failed
