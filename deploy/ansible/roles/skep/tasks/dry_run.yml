# Only the new programs know which options they take, so a dry run unpacks them into a temporary directory.
- name: Check the options with the new package
  check_mode: false
  block:
    - name: Create a temporary directory
      ansible.builtin.tempfile:
        state: directory
        path: /var/cache # /tmp may forbid running programs
      register: skep_temporary
      changed_when: false

    - name: Copy the package into it
      ansible.builtin.copy:
        src: "{{ skep_package_files[0] }}"
        dest: "{{ skep_temporary.path }}/skep.deb"
        mode: "0644"
      changed_when: false

    - name: Unpack the package
      ansible.builtin.command: dpkg-deb -x {{ skep_temporary.path }}/skep.deb {{ skep_temporary.path }}
      changed_when: false

    - name: Check the daemons' options
      skep_daemon:
        step: check
        name: "{{ item }}"
        options: "{{ skep_options[item] | to_json }}"
        programs: "{{ skep_temporary.path }}/usr/bin"
      loop: "{{ skep_daemons }}"
      register: skep_verdict
      ignore_errors: true # with any_errors_fatal, some versions of Ansible skip `always`

    - name: Remove the temporary directory
      ansible.builtin.file:
        path: "{{ skep_temporary.path }}"
        state: absent
      changed_when: false

- name: Stop at a wrong option
  ansible.builtin.fail:
    msg: "{{ skep_verdict.results | select('failed') | map(attribute='msg') | list }}"
  when: skep_verdict is failed
