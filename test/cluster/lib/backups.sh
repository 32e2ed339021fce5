# A backup repository and a receiver of messages for a lab. Sourced after test.sh. The test removes $outside, which all hosts
# share. The repository is a folder, unless the test calls use_s3.
# shellcheck disable=SC2154 # here is test.sh's
outside=$(mktemp -d -p /tmp)
repository=$outside/repository
access=(--repository "$repository" --password-file "$outside/password")
s3_keys=(AWS_ACCESS_KEY_ID=lab AWS_SECRET_ACCESS_KEY=hush-s3-key)
CLIENT_ADDRESS=10.77.0.200
echo hush-password >"$outside/password"

plain_restic() {
    lab exec client env "${s3_keys[@]}" restic --no-cache -r "$repository" --password-file "$outside/password" "$@"
}
newest_backup() { ctl backup ls -q "$@" | sed -n 1p; }
node_of() { ctl volume inspect --format '{{.Node}}' "$1"; }
# stored PATH [FILE]: prints a file of the newest snapshot of that path. A prune may be running.
stored() { plain_restic dump --no-lock --tag complete --path "$1" latest "$1${2:-}"; }

# ---- services with data --------------------------------------------------------------------------------

# A keeper remembers the note that was in /data when it started, so a test can tell that the data was there first.
KEEPER='cat /data/note >/tmp/found; trap exit TERM; touch /tmp/started; sleep 3600 & wait'

# keeper NAME OPTION...
keeper() { ctl service create -d --no-resolve-image --name "$@" busybox sh -c "$KEEPER"; }
in_keeper() { ctl exec "$1.1" sh -ec "test -e /tmp/started; $2"; }
# give_note SERVICE TEXT: also waits for the service.
give_note() { eventually 60 "$1 writes '$2'" in_keeper "$1" "echo $2 >/data/note"; }
note_of() { in_keeper "$1" 'cat /data/note'; }
started_with() { in_keeper "$1" 'cat /tmp/found' | grep -x -- "$2"; }
is_stopped() { [ "$(ctl service ls --filter "name=$1" --format '{{.Replicas}}' | cut -d / -f 1)" = 0 ] && engines_run "$1" 0; }

# project_file NAME: writes its Compose file from standard input, where a service can merge the anchor `keeper`.
project_file() {
    mkdir -p "$outside/$1"
    { echo "x-keeper: &keeper {image: busybox, command: [sh, -c, '$KEEPER']}" && cat; } >"$outside/$1/compose.yaml"
}
compose_in() { lab exec m1 env -C "$outside/$1" timeout 240 ctl compose "${@:2}" </dev/null; }
project_up() { compose_in "$1" up -d --pull never "${@:2}"; }
stack_deploy() { ctl stack deploy -d --resolve-image never -c "$outside/$1/compose.yaml" "$1"; }

# ---- what Skep says ------------------------------------------------------------------------------------

# remember COMMAND...: keeps its output for `said`.
remember() (set -o pipefail && "$@" 2>&1 | tee "$outside/said")
said() { cat "$outside/said"; }

# problems: prints the open problems as "CODE NAME SUMMARY. DETAIL". The exit status 1 means that the command has failed.
problems() {
    local json
    json=$(ctl status --format json)
    [ $? -ne 1 ] && jq -r '.Problems[] | "\(.Code) \(.Name) \(.Summary). \(.Detail)"' <<<"$json"
}
has_problem() { problems | tee /dev/stderr | grep -E -- "^$1"; }

# take_advice START SOURCE...: runs the first command that SOURCE quotes and that begins with START, as printed, in a shell of m1.
take_advice() {
    local text advice
    text=$("${@:2}" 2>/dev/null)
    advice=$(grep -oE -- "'$1[^']*'" <<<"$text" | sed -n "1s/'//gp")
    [ -n "$advice" ] || { echo "no advice begins with '$1': $text" && return 1; }
    lab exec m1 env "RESTIC_REPOSITORY=$repository" "RESTIC_PASSWORD_FILE=$outside/password" XDG_CACHE_HOME=/run/cache \
        sh -c "$advice" </dev/null
}

# set_clock DAYS: restarts the manager of m1 with a clock that is so far ahead. Files keep their real times, because a manager
# takes data with another time of creation for a copy.
set_clock() {
    mkdir -p "$outside/clock"
    cat >"$outside/clock/managerd" <<END
#!/bin/sh
export LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1) FAKETIME=+${1}d FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1
ASAN_OPTIONS=verify_asan_link_order=0 exec ${SKEP_BUILD:-$here/../../build/release}/managerd "\$@"
END
    chmod +x "$outside/clock/managerd"
    lab stop m1 managerd && SKEP_BUILD_m1=$outside/clock lab start m1 managerd && lab settle
}

# ---- S3: seaweedfs on the host `client` ------------------------------------------------------------------

# use_s3: installs the server from conda-forge, unless it is in PATH or WEED names its program.
use_s3() {
    if ! WEED=$(command -v "${WEED:-weed}"); then
        . "$here/lib/conda.sh"
        need_from_conda seaweedfs seaweedfs
        WEED=$clients/seaweedfs/bin/weed
    fi
    repository=s3:http://$CLIENT_ADDRESS:8333/shop
    access=(--repository "$repository" --password-file "$outside/password" --env-file "$outside/s3.env")
    printf '%s\n' "${s3_keys[@]}" >"$outside/s3.env"
    mkdir "$outside/s3"
    cat >"$outside/s3.json" <<JSON
{"identities": [{"name": "lab", "actions": ["Admin", "Read", "Write", "List"],
                 "credentials": [{"accessKey": "${s3_keys[0]#*=}", "secretKey": "${s3_keys[1]#*=}"}]}]}
JSON
}

# The server's parts start one after another, and only a stored file shows that all of them serve.
s3_serves() {
    lab exec client curl -fsS -m 10 --noproxy '*' -F "file=@$here/lab" http://127.0.0.1:8888/probe &&
        lab exec client curl -sS -m 10 --noproxy '*' "http://$CLIENT_ADDRESS:8333/"
}

# s3_start [OPTION...]: the server's sockets have fixed names in /tmp, which all labs share, so it gets a /tmp of its own.
# That would hide a program below /tmp, which is therefore opened first.
# shellcheck disable=SC2120 # the options are optional
s3_start() {
    # shellcheck disable=SC2016 # the host expands it
    lab exec client env -i unshare -m sh -ec 'exec 9<"$1"; shift; mount --bind "$0" /tmp; cd /tmp/s3
        setsid /proc/self/fd/9 "$@" >>../s3.log 2>&1 </dev/null & echo $! >../s3.pid' "$outside" \
        "$WEED" server -dir=. -ip=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=1024 -volume.max=100 \
        -volume.port=8090 -filer.localSocket=/tmp/filer.sock -s3 -s3.ip.bind="$CLIENT_ADDRESS" -s3.localSocket=/tmp/s3.sock \
        -s3.config=/tmp/s3.json -metricsPort=9327 "$@"
    eventually 60 "the S3 server runs" s3_serves
}

s3_kill() { lab exec client xargs -a "$outside/s3.pid" kill -9; }

# s3_writes: prints how many requests to change a bucket the server has had since its start.
s3_writes() {
    lab exec client curl -fsS --noproxy '*' http://127.0.0.1:9327/metrics |
        awk '/^SeaweedFS_s3_request_total.*type="(PUT|POST|DELETE)"/ { count += $2 } END { print count }'
}

# ---- messages ------------------------------------------------------------------------------------------

receiver_start() {
    lab exec client setsid -f /usr/bin/python3 "$here/notify/server.py" "$outside" >/dev/null 2>&1 </dev/null
    await_success listens_on client 8080
    check "a receiver of messages" ctl notify add --name inbox --after 2s "http://$CLIENT_ADDRESS:8080/inbox/token" &&
        check "it gets a test" ctl notify test inbox
}
forget_messages() { : >"$outside/inbox"; }
got_message() { grep -iE -- "$1" "$outside/inbox"; }
