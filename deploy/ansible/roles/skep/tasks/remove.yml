- name: Check the login
  ansible.builtin.import_tasks: login.yml

- name: Uninstall Skep
  ansible.builtin.import_tasks: uninstall.yml
  environment:
    SKEP_CONTEXT: default
