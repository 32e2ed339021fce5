# It deletes no folder, because one may hold the last copy of something, or have a share mounted below it.
- name: Read the host's cluster state
  skep_daemon:
    step: survey
  register: skep_survey

- name: Check that the host is the node to be removed
  ansible.builtin.fail:
    msg: >-
      {{ 'It is the node ' + skep_node.id + ', which this command is not removing. It may belong to another cluster; see ctl context ls.'
         if skep_node.id
         else 'Its managerd does not say which node it is: ' + (skep_node.error or skep_node.state) }}
      The host was not changed. Only if no cluster needs it, run ctl swarm leave --force there while skep-managerd runs,
      and repeat this command.
  when: skep_node.state != 'inactive' and skep_node.id not in skep_removed_ids

- name: Leave the cluster
  ansible.builtin.command: ctl swarm leave --force
  when: skep_node.state != 'inactive'

# Before it ends, agentd removes the containers and networks of the cluster that the host has left. It is started for
# that in case it was stopped, which is the reason why many nodes are down. It does not wait for the disks of
# mirrors when it is stopped, and without it they would stay attached and connected.
- name: Let agentd clean up
  ansible.builtin.shell: |
    systemctl is-enabled -q skep-agentd && systemctl start skep-agentd || exit 0
    for id in {{ skep_removed_ids | map('quote') | join(' ') }}; do
        for _ in $(seq {{ skep_ready_seconds | int }}); do
            [ -n "$(docker ps -q --filter label=com.docker.swarm.node.id=$id)" ] || break
            sleep 1
        done
    done
    attached() { find /run/skep/mirrors/disks/ -mindepth 2 -maxdepth 2 -type f -exec losetup -j {} ';' 2>/dev/null | grep .; }
    for _ in $(seq {{ skep_ready_seconds | int }}); do
        attached >/dev/null || exec systemctl stop skep-agentd
        sleep 1
    done
    echo "These disks of mirrors are still in use. See journalctl -u skep-agentd. $(attached)" >&2
    exit 1

- name: Remove the package
  ansible.builtin.shell: |
    ! dpkg-query -W skep >/dev/null 2>&1 || apt-get -q -y -o DPkg::Lock::Timeout=600 purge skep || exit
    rm -f /var/cache/skep.deb
    ! command -v managerd >/dev/null || echo "skep: The programs stay, because no package has installed them."
  environment:
    DEBIAN_FRONTEND: noninteractive
    NEEDRESTART_SUSPEND: "1"
  register: skep_purge

# The package's own sentence about /var/lib/skep is for a host that has not left.
- name: Say what stays
  vars:
    notes: "{{ skep_purge.stdout_lines | select('match', 'skep: (?!/var/lib/skep )') | map('replace', 'skep: ', '') | unique }}"
  ansible.builtin.debug:
    msg: "{{ notes | list + ['/var/lib/skep stays, without keys. So do Docker, its images and other containers, and all folders.'] }}"
