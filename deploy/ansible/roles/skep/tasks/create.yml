- name: Check that a cluster is to be created
  ansible.builtin.fail:
    msg: None of the hosts is a manager, and only ctl cluster create makes a new cluster.
  when: not skep_roster.creates | default(true)
  run_once: true

- name: Check that a manager can create the cluster
  ansible.builtin.fail:
    msg: No host belongs to a cluster yet. Run the playbook with a host of the group "managers" or "skep".
  when: skep_chosen | intersect(ansible_play_hosts) | length == 0
  run_once: true

# The output is discarded because it contains a join token.
- name: Create the cluster
  ansible.builtin.command: >-
    sh -c '"$@" >/dev/null' sh ctl swarm init {{ skep_address_options | map('quote') | join(' ') }}
    {{ '--encrypt-networks' if skep_plan.encrypted else '' }}
    {{ '--encryption-port %d' % (skep_encryption_port | int) if skep_encryption_port | int != 51820 else '' }}
    {{ skep_init_options }}
  when: inventory_hostname == skep_chosen | select('in', ansible_play_hosts) | first

- name: Find the new cluster
  ansible.builtin.import_tasks: survey.yml
  vars:
    skep_joining: true
