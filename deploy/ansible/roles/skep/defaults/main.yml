# Where the packages of `make deb` are, on the machine that runs Ansible. Each host gets the one for its release and
# architecture.
skep_packages: "{{ playbook_dir }}/../../build/packages"
# A package file to install instead of that one.
skep_package: ""
# Where the Docker Engine comes from on hosts that have none.
skep_engine_package: docker.io
# Whether the host runs tasks. A dedicated manager does not, and needs no engine.
skep_agent: true
# Whether Prometheus may read the managers' figures on port 4781 (where 0.1.0 had it enabled: 9323).
skep_metrics: false
# Whether docker and its tools find the cluster at /run/skep/docker.sock.
skep_docker_api: true
# The address that the other hosts reach this one at: not a name.
skep_address: "{{ ansible_host if ansible_host | default('') is match('[0-9.]+$|.*:') else ansible_default_ipv4.address }}"
# Options of the daemons, as in `managerd --help` and `agentd --help`: {log-level: debug}
skep_managerd_options: {}
skep_agentd_options: {}
# For the first manager, once: more options of `ctl swarm init`.
skep_init_options: ""
# Labels of the node, to place tasks by.
skep_labels: {}
