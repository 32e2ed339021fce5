# The directory with the packages from `make deb`, on the machine that runs Ansible. Each host gets the package for
# its release and architecture.
skep_packages: "{{ playbook_dir }}/../../build/packages"
# A package file to install on the host instead.
skep_package: ""
# The package that provides the Docker Engine on hosts without one.
skep_engine_package: docker.io
# Whether the host runs tasks. A dedicated manager does not, and needs no engine.
skep_agent: true
# Whether managers serve Prometheus metrics on port 4781 (9323 on hosts where 0.1.0 had metrics enabled).
skep_metrics: false
# Whether to serve the cluster's Docker API at /run/skep/docker.sock.
skep_docker_api: true
# The IP address at which other hosts reach this host. It must not be a DNS name.
skep_address: "{{ ansible_host if ansible_host | default('') is match('[0-9.]+$|.*:') else ansible_default_ipv4.address }}"
# Daemon options, as listed by `managerd --help` and `agentd --help`. A list repeats its option. Lines that you add to
# the files in /etc/skep by hand are kept. Example: {log-level: debug, allow: [host-pid, host-ipc]}
skep_managerd_options: {}
skep_agentd_options: {}
# Additional options for `ctl swarm init`. They are used only when the cluster is created.
skep_init_options: ""
# Node labels for use in placement constraints.
skep_labels: {}
# How many seconds a host may take to become Ready.
skep_ready_seconds: 60
