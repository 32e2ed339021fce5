# managerd also runs on workers, where it is idle until the node is promoted.
skep_daemons: "{{ ['managerd', 'agentd'] if skep_agent | bool else ['managerd'] }}"
skep_options:
  managerd: "{{ skep_managerd_options }}"
  agentd: "{{ skep_agentd_options }}"
# The results of survey.yml for this host, and for all hosts of this run.
skep_node: "{{ skep_survey.node }}"
skep_hosts: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, ['skep_survey', 'node']))) }}"
# The hosts that --limit excludes.
skep_excluded: "{{ (groups.managers + groups.workers | default([])) | difference(ansible_play_hosts) | sort }}"
# What the step `start` reported about each host's daemons.
skep_starts: "{{ dict(ansible_play_hosts | zip(ansible_play_hosts | map('extract', hostvars, ['skep_started', 'results']))) }}"
