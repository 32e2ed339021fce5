# Asks about the mirror that `mirror` names, and writes to a ledger on it. Sourced after test.sh; `work` is an empty folder.
# shellcheck disable=SC2154 # mirror and work are the caller's
writers=()

mirror_json() (set -o pipefail && ctl inspect --type mirror "$mirror" | jq -r ".[0] | $1")
active() { mirror_json '.Sides[] | select(.Active) | .Node'; }
second() { mirror_json '.Sides[] | select(.Active | not) | .Node'; }
mirror_is() { [ "$(mirror_json '.State, .Cause' | tee /dev/stderr | head -n 1)" = "$1" ]; }
is_active() { [ "$(active | tee /dev/stderr)" = "$1" ]; }
mirror_identity() { mirror_json '{ID, CreatedAt, Name, Size, Port, Nodes: [.Sides[].NodeID] | sort}'; }

# ---- the ledger: a server on port 8080 that acknowledges each line when it has flushed it --------------

# It runs this script for each connection.
LEDGER_SCRIPT='read -r line && echo "$line" >>/data/ledger && sync /data/ledger /data && echo "$line"'

# ledger_file: prints its Compose file.
ledger_file() {
    cat <<END
services:
  ledger:
    image: busybox
    pull_policy: never
    restart: always
    stop_grace_period: 0s
    ports: ["8080:80"]
    volumes: ["data:/data"]
    command: [nc, -ll, -p, "80", -e, sh, -c, '${LEDGER_SCRIPT//$/\$\$}']
volumes:
  data:
END
}

# in_ledger COMMAND...: runs it in the task. `ledger` names the service, unless that is the one of the Compose file.
in_ledger() { ctl exec "${ledger:-${mirror}_ledger}.1" "$@" </dev/null; }

# volume_files: prints all that a copy must keep of the files in the ledger's volume.
volume_files() {
    in_ledger sh -ec 'cd /data; find . -exec stat -c "%N %F %a %u:%g, %h links, %Y" {} +; find . -type f -exec sha256sum {} +' | LC_ALL=C sort
}

# writers_start HOST...: one client writes through each host, also while that host is cut off from the others.
writers_start() {
    local host
    touch "$work/writing"
    for host; do
        # shellcheck disable=SC2016 # the client expands it
        lab exec client bash -c 'while [ -e "$0/writing" ]; do
            line=$1-${EPOCHREALTIME/./}
            [ "$(timeout 10 bash -c "exec 3<>/dev/tcp/$1/8080 && echo $line >&3 && head -n 1 <&3")" != "$line" ] ||
                echo "$line" >>"$0/acknowledged"
            sleep 1
        done' "$work" "$host" </dev/null >/dev/null 2>&1 &
        writers+=($!)
    done
}

writers_stop() {
    rm -f "$work/writing"
    [ ${#writers[@]} -eq 0 ] || wait "${writers[@]}"
    writers=()
}

# acknowledges_since MICROSECONDS [HOST]: a line that was sent later, through that host or any, is acknowledged.
acknowledges_since() { awk -F - -v since="$1" -v host="${2:-}" '$2 > since && (!host || $1 == host) { n++ } END { exit !n }' "$work/acknowledged"; }
writes_go_on() { eventually 60 "writes go on${1:+ through $1}" acknowledges_since "${EPOCHREALTIME/./}" "$@"; }

# lost_lines: prints the acknowledged lines that the ledger lacks. Had two hosts acknowledged writes, one's would be missing.
lost_lines() {
    sort "$work/acknowledged" >"$work/wanted" && [ -s "$work/wanted" ] && in_ledger cat /data/ledger >"$work/ledger" &&
        sort "$work/ledger" | comm -23 "$work/wanted" -
}
