# What a program written against ctl, the daemons and their figures relies on, one fact per line: commands,
# flags and their defaults, columns with their place, keys of JSON with their types, exit codes, options of the
# configuration files, names of metrics. Sourced by test_interface.sh; asks the lab that is up.

# commands [PREFIX]: every command, also those that have others below them.
commands() {
    local word
    # shellcheck disable=SC2086 # the command may be several words
    for word in $(ctl_here ${1:-} --help | sed -n '/Commands:$/,/^$/s/^  \([a-z][a-z-]*\) .*/\1/p' | sort -u); do
        echo "${1:-}${1:+ }$word"
        ctl_here ${1:-} "$word" --help | grep -q 'Commands:$' && commands "${1:-}${1:+ }$word"
    done
}
ctl_here() { "$SKEP_BUILD/ctl" "$@" </dev/null; }

# flags NAME COMMAND...: the options that its help lists; wrapped descriptions are joined for the defaults.
flags() {
    local name=$1
    shift
    "$@" --help </dev/null | awk -v name="$name" '
        function say(  i, n, w, long) {
            if (line == "") return
            n = split(line, w, " ")
            for (i = 1; i <= n && w[i] ~ /^-/; i++) { # "-f," "--format"
                sub(/,$/, "", w[i])
                long = w[i]
                print "flag", name, w[i]
            }
            if (match(line, /\(default .*\)/)) print "default", name, long, substr(line, RSTART + 9, RLENGTH - 10)
            line = ""
        }
        /^ +-/ { say(); line = $0; next }
        /^            / { if (line != "") line = line " " $0; gsub(/  +/, " ", line); next }
        { say() }
        END { say() }'
}

# columns COMMAND...: headings of a table, with their places.
columns() {
    ctl "$@" 2>/dev/null | head -n 1 | awk -F '  +' -v name="$*" '{ for (i = 1; i <= NF; i++) if ($i != "") print "column", name, i, $i }'
}

# keys NAME COMMAND...: every key of the JSON that it prints, and the type of its value.
keys() {
    local name=$1
    shift
    ctl "$@" 2>/dev/null | jq -rs --arg name "$name" '
        [paths as $p | {path: ($p | map(if type == "number" then "[]" else . end) | join(".")), type: (getpath($p) | type)}]
        | unique[] | select(.type != "null") | "key \($name) \(.path) \(.type)"' 2>&1
}

# status WANTED-FACT COMMAND...
status() {
    ctl "$@" </dev/null >/dev/null 2>&1
    echo "exit $? $*"
}

# One object of every kind, with as much in it as fits.
interface_objects() {
    echo x | ctl secret create --label a=b face-secret - &&
        echo x | ctl config create --label a=b face-config - &&
        ctl network create --driver overlay --attachable --subnet 10.99.0.0/24 --gateway 10.99.0.1 --label a=b face-net &&
        ctl service create -d --name face --replicas 1 --no-resolve-image --label a=b --container-label c=d --env E=1 \
            --hostname h --workdir /tmp --user root --group 0 --host one:10.0.0.1 --dns 10.0.0.2 --dns-search x --dns-option ndots:1 \
            --mount type=volume,source=face,target=/v,volume-label=a=b --mount type=tmpfs,target=/t,tmpfs-size=1m --secret face-secret \
            --config face-config --network name=face-net,alias=other --publish 8097:80 --constraint node.role==manager \
            --placement-pref spread=node.labels.x --replicas-max-per-node 3 --limit-cpu 1 --limit-memory 64m --limit-pids 50 --reserve-cpu 0.01 \
            --reserve-memory 4m --restart-condition any --restart-delay 1s --restart-max-attempts 3 --restart-window 5s --stop-grace-period 1s \
            --stop-signal TERM --health-cmd true --health-interval 5s --health-retries 3 --health-timeout 3s --health-start-period 1s --init \
            --ulimit nofile=100:200 --sysctl net.ipv4.ip_forward=1 --cap-add NET_ADMIN --cap-drop CHOWN --log-driver json-file --log-opt max-size=1m \
            --update-delay 1s --update-parallelism 2 --update-monitor 1s --update-order start-first --rollback-delay 1s --rollback-monitor 1s \
            busybox:latest sleep 3600 &&
        ctl service create -d --name face-job --mode replicated-job --no-resolve-image busybox:latest true
}
interface_objects_gone() {
    ctl service rm face face-job
    for ((i = 0; i < 100; i++)); do ctl network rm face-net 2>/dev/null && break || sleep 0.2; done
    ctl secret rm face-secret
    ctl config rm face-config
    lab docker m1 volume rm -f face
} >/dev/null 2>&1

# command_facts: the commands and options that the help lists, and their former names that ctl still accepts.
command_facts() {
    local command listed former present fact
    listed=$(while read -r command; do
        echo "command $command"
        # shellcheck disable=SC2086
        flags "$command" ctl_here $command
    done < <(commands))
    echo "$listed"
    while IFS='|' read -r former present; do
        while read -r fact; do
            # shellcheck disable=SC2086
            case $fact in
            command*) ctl_here $former --help | grep -q "^Usage:  ctl $former " ;;
            flag*) ctl_here ${fact#flag }=1 --help >/dev/null ;;
            esac && echo "$fact"
        done < <(sed -nE "s/^(command|flag|default) $present( |\$)/\1 $former\2/p" <<<"$listed")
    done < <(grep -v '^#' "$(dirname "${BASH_SOURCE[0]}")/../../data/interface/renamed.txt")
}

interface_facts() {
    local kind
    command_facts
    flags ctl ctl_here
    flags managerd "$SKEP_BUILD/managerd"
    flags agentd "$SKEP_BUILD/agentd"
    for kind in node service network secret config stack; do
        columns $kind ls
        keys "$kind ls" $kind ls --format json
    done
    columns service ps face
    columns node ps self
    keys "service ps" service ps --format json face
    for kind in node:self service:face service:face-job network:face-net secret:face-secret config:face-config; do
        keys "${kind%:*} inspect" "${kind%:*}" inspect "${kind#*:}"
    done
    keys "task inspect" task inspect "$(ctl service ps -q face | head -n 1)"
    keys info info --format json
    keys version version --format json
    for kind in node service network secret config; do
        status $kind inspect none-such
        status $kind rm none-such
        status $kind ls
    done
    status none-such
    status service ls --none-such
    status service create
    status service ps none-such
    status service scale face=x
    status stack ps none-such
    status node update --role none face
    ctl metrics | sed -n 's/^# TYPE /metric /p'
}
