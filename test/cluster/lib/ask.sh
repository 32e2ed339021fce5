# Questions to a cluster in a lab, used by the demo and the tests. Sourced; `lab` is in PATH.

ctl() { lab ctl "$@"; }

# These three state that something is absent. Unlike `! COMMAND | grep` and `[ -z "$(COMMAND)" ]`, they do not hold for a
# command that could not look. TEXT is an extended regular expression.

# lacks TEXT COMMAND...: the command succeeds, in every part of a pipeline, and does not print TEXT.
lacks() {
    local printed
    printed=$(set -o pipefail && "${@:2}" 2>&1) || { echo "the command failed with status $?: $printed" && return 1; }
    grep -aE -- "$1" <<<"$printed"
    [ $? -eq 1 ]
}
no_output() { lacks . "$@"; }

# fails_with TEXT COMMAND...: the command fails, and gives this reason.
fails_with() {
    local printed
    ! printed=$("${@:2}" 2>&1) && grep -qiE -- "${1:?}" <<<"$printed" && return
    echo "$printed"
    return 1
}

# matches ARGUMENT...: a grep that fails only on an error.
matches() { grep "$@" || [ $? -eq 1 ]; }

# on_each "HOST..." COMMAND...: runs the command in one host after another, until it fails.
on_each() {
    local host
    for host in $1; do lab exec "$host" "${@:2}" || return; done
}

# files_with TEXT HOST FOLDER...: names the files that contain the text. The daemons may remove files meanwhile.
files_with() {
    lab exec "$2" sh -c 'ls -d "$@" >/dev/null &&
        grep -rlaF -D skip -- "$0" "$@" 2>&1 | sed "/: No such file or directory$/d"' "$1" "${@:3}"
}

# A command line for containers that ends at once when told to, and says a line per second.
# shellcheck disable=SC2016
TALK='trap exit TERM; while :; do echo $GREETING from $HOSTNAME; sleep 1 & wait $!; done'

# A command line that waits for a terminal of 33 rows, and prints its size. The size arrives after the process has started.
# shellcheck disable=SC2016,SC2034
AWAIT_SIZE='for i in $(seq 60); do stty size | grep -qw 33 && break; sleep 1; done; stty size'

# create NAME REPLICAS [FLAGS...]: a service of such containers, not waiting for its tasks.
create() {
    local name=$1 replicas=$2
    shift 2
    ctl service create --detach --no-resolve-image --name "$name" --replicas "$replicas" --stop-grace-period 2s "$@" \
        busybox sh -c "$TALK"
}

# await_success COMMAND...: lets a helper wait until what it has started serves. Gives up after two minutes.
await_success() {
    local end=$((SECONDS + 120)) printed
    until printed=$("$@" 2>&1); do
        [ $SECONDS -lt $end ] || { echo "gave up waiting for: $*: $printed" >&2 && return 1; }
        sleep 0.2
    done
}

# listens_on HOST PORT
listens_on() { lab exec "$1" ss -Hltn "sport = $2" | grep -q .; }

# api_answers HOST SOCKET
api_answers() { lab exec "$1" curl -fsS -m 30 --noproxy '*' --unix-socket "$2" http://d/_ping; }

# api_has_certificate HOST: until it has one, the API turns TLS clients away.
api_has_certificate() {
    lab exec "$1" timeout 30 openssl s_client -connect 127.0.0.1:2376 </dev/null 2>&1 | grep -q 'BEGIN CERTIFICATE'
}

# start_api HOST: Docker's API at /run/skep/docker.sock there, as skep-api.socket starts it; on managers by TCP too.
start_api() {
    local tcp='--listen tcp://0.0.0.0:2376'
    [[ $1 != w* ]] || tcp=''
    ! api_answers "$1" /run/skep/docker-read-only.sock >/dev/null 2>&1 || return 0
    # shellcheck disable=SC2016
    lab exec "$1" env TCP="$tcp" sh -c 'setsid ctl api --listen unix:///run/skep/docker.sock \
        --listen-read-only unix:///run/skep/docker-read-only.sock $TCP >/run/skep/api.log 2>&1 </dev/null &'
    await_success api_answers "$1" /run/skep/docker-read-only.sock && { [ -z "$tcp" ] || await_success api_has_certificate "$1"; } && return
    lab exec "$1" cat /run/skep/api.log
    return 1
}

# unpaused HOST COMMAND...: no copy pauses a container there meanwhile; the engine would refuse an exec in it.
unpaused() {
    local rc
    lab hold volume.pause "$1" || return
    "${@:2}"
    rc=$?
    lab release volume.pause "$1" && return $rc
}

nodes() { ctl node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}'; }
node_is() { nodes | grep -q "^$1 $2"; }
all_ready() { [ "$(nodes | grep -c ' Ready')" -eq "$1" ]; }
leader() { nodes | sed -n 's/^\([^ ]*\) .*Leader$/\1/p'; }
followers() { nodes | sed -n 's/^\([^ ]*\) .*Reachable$/\1/p'; }
has_no_quorum() { lab exec "$1" ctl info | grep 'Quorum: no'; }
has_leader() { [ -n "$(leader)" ]; }
new_leader() {
    local l
    l=$(leader) && [ -n "$l" ] && [ "$l" != "$1" ]
}

# running SERVICE: one line "node" per task that is meant to run and does.
running() {
    ctl service ps "$1" --filter desired-state=running --format '{{.Node}} {{.CurrentState}}' |
        sed -n 's/ Running.*//p'
}
tasks_run() (set -o pipefail && count=$(running "$1" | wc -l) && [ "$count" -eq "$2" ])
none_on() { lacks "^$2\$" running "$1" && tasks_run "$1" "$3"; }
only_on() { [ "$(running "$1" | sort | uniq -c | xargs)" = "$3 $2" ]; }

# kill_all DAEMON HOST...: at the same moment.
kill_all() {
    local daemon=$1 h jobs=() rc=0
    shift
    for h; do
        lab kill "$h" "$daemon" &
        jobs+=($!)
    done
    for h in "${jobs[@]}"; do wait "$h" || rc=1; done
    return $rc
}

# containers HOST...: "host id started-at name" of the running containers, from the engines themselves.
containers() {
    local h ids
    for h; do
        {
            ids=$(lab docker "$h" ps -q --no-trunc)
            # shellcheck disable=SC2086
            [ -z "$ids" ] || lab docker "$h" inspect -f "$h {{.Id}} {{.State.StartedAt}} {{.Name}}" $ids
        } &
    done | sort
    # The pipe is closed when the last of them is done.
}
engines() { lab engines; }
engines_but() { engines | grep -vxF "$(printf '%s\n' "$@")"; }

# engine_count SERVICE: its running containers on all hosts that are up.
engine_count() { lab containers | matches -c " $1\."; }
engines_run() (set -o pipefail && count=$(engine_count "$1") && [ "$count" -eq "$2" ])
no_containers() { no_output lab containers; }
is_clean() { no_output ctl node ps -q m1 w1 && no_containers; }

# lost BEFORE HOST...: containers of those hosts that stand in BEFORE and are gone or restarted, and
# what the cluster knows of their services' tasks, which says why.
lost() {
    local before=$1 gone
    shift
    before=$(grep -E "^($(tr ' ' '|' <<<"$*")) " <<<"$before") || { echo "no container was recorded on: $*" && return 1; }
    gone=$(comm -23 - <(containers "$@" 2>/dev/null) <<<"$before")
    [ -n "$gone" ] || return 0
    echo "$gone"
    # shellcheck disable=SC2046
    ctl service ps --no-trunc $(sed -E 's|.*/(.*)\.[^.]*\.[^.]*$|\1|' <<<"$gone" | sort -u) 2>&1
}

# ---- networks ---------------------------------------------------------------------------------------

# A web server that answers with its task's slot and container; ends at once when told to.
# shellcheck disable=SC2016
SERVE='mkdir -p /tmp/w; echo $SLOT $HOSTNAME >/tmp/w/index.html; exec httpd -f -p 80 -h /tmp/w'

# web NAME REPLICAS [FLAGS...]: a service of such servers, waiting until all of them listen.
web() {
    local name=$1 replicas=$2
    shift 2
    ctl service create -q --no-resolve-image --wait-timeout 120s --name "$name" --replicas "$replicas" --stop-grace-period 2s --env 'SLOT={{.Task.Slot}}' \
        --update-monitor 1s "$@" busybox sh -c "$SERVE" && await_success web_listens "$name"
}
# web_listens NAME: a task counts as running before its server has opened the port.
web_listens() {
    local all host container
    all=$(lab containers) || return
    while read -r host container; do
        [[ $container != "$1".* ]] || lab docker "$host" exec "$container" netstat -ltn </dev/null | grep -q ':80 ' || return
    done <<<"$all"
}

# task_on SERVICE HOST: the container of one of its tasks there.
task_on() { lab docker "$2" ps -q --no-trunc --filter "label=com.docker.swarm.service.name=$1" | head -n 1; }
# in_task SERVICE HOST CMD...: inside it.
in_task() {
    local id
    id=$(task_on "$1" "$2") && [ -n "$id" ] || { echo "no task of $1 on $2"; return 1; }
    shift
    lab docker "$1" exec "$id" "${@:2}"
}
# hosts_of SERVICE: where its tasks run, once each.
hosts_of() { running "$1" | sort -u; }

# fetch HOST ADDRESS[:PORT] TIMES: from a host, the answers with their counts.
fetch() { lab exec "$1" sh -c "for i in \$(seq $3); do curl -s -m 3 http://$2/ || echo failed; done" | sort | uniq -c; }
# slots N: the text on stdin has answers of N different slots and none that failed.
slots() {
    local text
    text=$(cat)
    echo "$text"
    ! grep -q failed <<<"$text" && [ "$(awk '{ print $2 }' <<<"$text" | sort -u | grep -c '^[0-9]')" -eq "$1" ]
}
host_address() { lab exec "$1" ip -4 -o addr show eth0 | awk '{ sub("/.*", "", $4); print $4 }'; }
vip_of() { ctl service inspect --format '{{range .Endpoint.VirtualIPs}}{{.Addr}} {{end}}' "$1" | awk -v n="${2:-1}" '{ sub("/.*", "", $n); print $n }'; }

# load_start NAME HOST TARGET... and load_end NAME: requests from a host; load_end prints what became of them and
# fails if any failed. There are up to 800 a second: without a pause they would keep every processor busy.
load_start() {
    local name=$1 host=$2
    shift 2
    touch "/tmp/skep-load.$name.$$"
    lab exec "$host" "${SKEP_BUILD:-$here/../../build/release}/http_load" -c 4 -p 5 -w 10000 -t 300 -s "/tmp/skep-load.$name.$$" "$@" \
        >"/tmp/skep-load.$name.$$.out" 2>&1 &
    eval "load_pid_$name=$!"
    await_success load_runs "$host" "/tmp/skep-load.$name.$$"
}
# load_runs HOST FILE: the four clients have their threads, beside the main one.
load_runs() { [ "$(lab exec "$1" pgrep -wf "^[^ ]*/http_load .* $2 " | wc -l)" -ge 5 ]; }
load_end() {
    local var=load_pid_$1 out=/tmp/skep-load.$1.$$.out i
    rm -f "/tmp/skep-load.$1.$$"
    for ((i = 0; i < 600; i++)); do
        kill -0 "${!var}" 2>/dev/null || break
        sleep 0.1
    done
    cat "$out"
    grep -q '^requests [1-9][0-9]* failed 0 ' "$out"
}
