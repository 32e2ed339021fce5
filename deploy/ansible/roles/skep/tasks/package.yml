# This runs first, so that a missing package stops the playbook before any host is changed.
- name: Read the host's release and architecture
  ansible.builtin.shell: . /etc/os-release && echo "$ID$VERSION_ID" && dpkg --print-architecture
  register: skep_platform
  changed_when: false
  # The answer becomes part of a file name on the machine that runs Ansible.
  failed_when: skep_platform.stdout is not match('[a-z][a-z0-9.-]*\n[a-z0-9]+$')
  check_mode: false

- name: Find the package
  vars:
    system: "{{ skep_platform.stdout_lines[0] }}"
    arch: "{{ skep_platform.stdout_lines[1] }}"
    exact: "{{ query('fileglob', skep_packages + '/skep_*+' + system + '_' + arch + '.deb') }}"
    # `make deb` cannot target other systems. They get this machine's package, and apt checks its dependencies.
    local: "{{ [] if system in ['debian12', 'debian13'] else query('fileglob', playbook_dir + '/../../build/skep_*_' + arch + '.deb') }}"
  ansible.builtin.set_fact:
    skep_package_files: "{{ [skep_package] if skep_package | length > 0 else exact if exact | length > 0 else local }}"

- name: Check that exactly one package matches the host
  vars:
    system: "{{ skep_platform.stdout_lines[0] }}"
    arch: "{{ skep_platform.stdout_lines[1] }}"
    advice: >-
      {{ 'remove all but one' if skep_package_files | length > 1
         else 'run: make deb DEBIAN=' + system[6:] + ' ARCH=' + arch if system in ['debian12', 'debian13']
         else 'run make deb on such a system and copy its package there' }}
  ansible.builtin.fail:
    msg: "{{ skep_packages | realpath }} has {{ skep_package_files | length }} packages for {{ system }} on {{ arch }}; {{ advice }}"
  when: skep_package_files | length != 1
