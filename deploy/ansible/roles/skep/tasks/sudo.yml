# Includes itself for the hosts that get a password to try. SKEP_ASKPASS is set by ctl; see askpass.h there.
- name: Read the hosts' addresses as root
  ansible.builtin.setup:
    gather_subset: ["!all", network]
  register: skep_setup
  timeout: "{{ skep_check_seconds | int * 5 }}" # Ansible runs several programs for each container's interface
  ignore_errors: true # login.yml says what to do

# Hosts that put the same question share one answer. Once a host has accepted it, the others need their own.
- name: Check whether sudo needs a password
  vars:
    # A wrong password from the user's variables may outrank the answer, and more tries could lock the account.
    wanted: "{{ 'Incorrect' if skep_sudo_tries is defined else 'Missing' }} sudo password"
    everyone: "{{ ansible_play_hosts | map('extract', hostvars) }}"
    accepted: "{{ everyone | selectattr('skep_sudo_tries', 'defined') | rejectattr('skep_setup', 'failed') | list | length > 0 }}"
    names: "{{ [inventory_hostname] if accepted else everyone | selectattr('skep_setup.msg', 'defined')
      | selectattr('skep_setup.msg', 'search', wanted) | map(attribute='inventory_hostname') | list }}"
    asking: "{{ [lookup('env', 'SKEP_ASKPASS'), 'Password for sudo on ' + names | join(', ') + ': ', inventory_hostname] }}"
  ansible.builtin.set_fact:
    # The lookup would drop spaces at the end of the password, were it not for the dot.
    ansible_become_password: "{{ lookup('pipe', asking | map('quote') | join(' ') + ' && echo . || true')[:-2] | string }}"
    skep_sudo_tries: "{{ skep_sudo_tries | default(0) | int + 1 }}"
  register: skep_asked
  when:
    - skep_setup.msg | default('') is search(wanted)
    - lookup('env', 'SKEP_ASKPASS') != '' and skep_sudo_tries | default(0) | int < 3
  no_log: true

- ansible.builtin.include_tasks: sudo.yml
  when: skep_asked is not skipped and ansible_become_password != ''
