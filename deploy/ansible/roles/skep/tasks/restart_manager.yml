# Managers restart one at a time and only while all are reachable, so that the cluster keeps its quorum. File times
# decide whether a restart is needed, which also covers changes by an earlier run that failed.
- name: Restart managerd if its program or configuration changed ({{ skep_turn }})
  ansible.builtin.shell: |
    restart() { systemctl restart skep-managerd || exit; }
    leads() { ctl info --format '{% raw %}{{if eq .Swarm.LeaderID .Swarm.NodeID}}leads{{end}}{% endraw %}' | grep -q leads; }
    whole() {
        managers=$(ctl node ls --format '{% raw %}{{.ManagerStatus}}{% endraw %}') &&
            ! echo "$managers" | grep -q Unreachable
    }
    # whole_within SECONDS LENGTH: waits until all managers have been reachable for LENGTH seconds in a row.
    whole_within() {
        n=0
        for i in $(seq "$1"); do
            if whole; then n=$((n + 1)); else n=0; fi
            [ "$n" -lt "$2" ] || return 0
            sleep 1
        done
        echo 'a manager is missing:'; ctl info; ctl node ls; exit 1
    }
    systemctl is-active -q skep-managerd || exit 0
    [ '{{ skep_turn }}' = leader ] || ! leads || exit 0
    since=$(systemctl show -P ExecMainStartTimestamp --timestamp=us+utc skep-managerd)
    find /usr/bin/managerd /etc/skep/managerd.conf -newerct "$since" | grep -q . || exit 0
    case $(ctl info --format '{% raw %}{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}{% endraw %}') in
    'active false' | 'inactive false') restart ;; # not a manager
    *)
        whole_within 30 6 # a failed manager still counts as reachable for two election timeouts
        restart
        whole_within 60 1 ;;
    esac
    echo restarted
  register: skep_restart
  changed_when: skep_restart.stdout == 'restarted'
  throttle: 1
