- name: Choose each host's package
  ansible.builtin.import_tasks: package.yml

- name: Install and start the daemons
  ansible.builtin.import_tasks: install.yml

- name: Create or join the cluster
  ansible.builtin.import_tasks: cluster.yml

- name: Label the node
  ansible.builtin.import_tasks: labels.yml
  when: skep_labels | length > 0
