# The directory with the packages from `make deb` or `make dist`, on the machine that runs Ansible. Each host gets the package
# for its release and architecture, else the one for "linux", else the one that the client carries.
skep_packages: "{{ playbook_dir }}/../../build/packages"
# Package files to choose from instead of that directory. They must keep their names, skep_VERSION+SYSTEM_ARCH.deb.
skep_package_list: []
# A package file to install on the host instead.
skep_package: ""
# Skep's source archive, with one top-level directory. If it exists and no package fits, one host of each system builds one.
skep_source: "{{ playbook_dir }}/../source.tar.gz"
# Where the machine that runs Ansible keeps the packages that hosts have built.
skep_cache: "{{ lookup('env', 'XDG_CACHE_HOME') or lookup('env', 'HOME') + '/.cache' }}/skep"
# Whether hosts that already belong to the cluster get the package too. Their daemons restart one at a time.
skep_upgrade: true
# A file on the machine that runs Ansible. A successful run writes the managers' inventory names to it, one per line.
skep_report: ""
# What ctl knows about the cluster. The inventory is then only the part of it that ctl has reached. The keys are:
#   creates  whether a cluster may be created    joiners  the hosts that may join    ids  the other hosts' node IDs
#   absent   the IDs of unreachable managers     outcome  a file beside the inventory that gets the nodes at the end
#   keeps    whether the cluster was set up with other variables. A node's present settings, skep_kept, are then its defaults.
skep_roster: {}
# Whether a new cluster encrypts every network. With "auto", it does if a host's address is public.
skep_encrypt_networks: auto
# The first of the 180 UDP ports for the encrypted networks of a new cluster.
skep_encryption_port: 51820
# Whether the SSH user joins the group skep, so that `ctl -H ssh://USER@HOST` works. This is equivalent to root access.
# By default it does, except on the hosts of the groups "managers" and "workers".
skep_ssh_access: "{{ skep_role_is_open and skep_kept.options is undefined }}"
# The checks to leave out, of "system", "clock", "swarm", "snap", "addresses", "ports" and "network".
skep_skip_checks: []
# How many seconds the login and each examination of a host may take.
skep_check_seconds: 120
# The package that provides the Docker Engine on hosts without one.
skep_engine_package: docker.io
# Whether the host runs tasks. A dedicated manager does not, and needs no engine. The others also get DRBD, and can hold
# mirrors if their firewalls admit 7800-7899/tcp and 7800-7899/udp from each other. The playbook warns if they do not.
skep_agent: "{{ skep_kept.agent | default(true) }}"
# Whether managers serve Prometheus metrics on port 4781 (9323 on hosts where 0.1.0 had metrics enabled).
skep_metrics: "{{ skep_kept.metrics | default(false) }}"
# Whether the host gets lexicon, which managers need only for DNS providers other than Cloudflare,
# Hetzner and DigitalOcean. Debian 13 has no package of it.
skep_dns: false
# Whether to serve the cluster's Docker API at /run/skep/docker.sock.
skep_docker_api: "{{ skep_kept.docker_api | default(true) }}"
# The IP address at which other hosts reach this host. It must not be a DNS name.
# The default is the address by which the inventory names the host, or else that of its default route. If that is
# public, ctl prefers the private HostName of an SSH alias, provided that all nodes then have private addresses.
skep_address: "{{ ansible_host if ansible_host | default('') is match('[0-9.]+$|.*:')
  else skep_private[inventory_hostname] | default(ansible_facts.default_ipv4.address)
  | default(ansible_facts.default_ipv6.address) | default('') }}"
# Whether `ssh -G` is asked what the hosts' names stand for. ctl sets this.
skep_ssh_aliases: false
# Daemon options, as listed by `managerd --help` and `agentd --help`. A list repeats its option. Lines that you add to
# the files in /etc/skep by hand are kept. Example: {log-level: debug, allow: [host-pid, host-ipc]}
# The word "keep" leaves a file as it is.
skep_managerd_options: "{{ 'keep' if skep_kept.options is defined else {} }}"
skep_agentd_options: "{{ 'keep' if skep_kept.options is defined else {} }}"
# Additional options for `ctl swarm init`. They are used only when the cluster is created.
skep_init_options: ""
# Node labels for use in placement constraints.
skep_labels: {}
# How many seconds a host may take to become Ready.
skep_ready_seconds: 60
