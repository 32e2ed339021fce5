- name: Connect to the hosts
  ansible.builtin.raw: echo "user=$(id -un) python=$(command -v python3)"
  vars:
    ansible_become: false
  register: skep_login
  changed_when: false
  check_mode: false

# Ansible calls sudo, which may be absent, unless it knows that ssh's configuration logs in as root.
- name: Note the hosts that need no sudo
  ansible.builtin.set_fact:
    ansible_user: root
  when: skep_user == 'root' and ansible_user | default('', true) == ''

- name: Read the hosts' addresses as root
  ansible.builtin.setup:
    gather_subset: ["!all", network]
  register: skep_setup
  ignore_errors: true # the next task says what to do

- name: Check Python and sudo
  ansible.builtin.fail:
    msg: >-
      {{ 'The host has no Python. Run there: apt install python3' if 'python=/' not in skep_login.stdout
         else skep_setup.module_stderr | default(skep_setup.msg, true) if skep_user == 'root'
         else skep_user + ' cannot use sudo without a password. Log in as root, or install sudo and put "' + skep_user
           + ' ALL=(ALL) NOPASSWD: ALL" in /etc/sudoers.d/skep. The error was: '
           + skep_setup.module_stderr | default(skep_setup.msg, true) }}
  when: skep_setup is failed
