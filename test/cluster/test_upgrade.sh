#!/bin/bash
# An upgrade that nobody notices: every daemon of a cluster of the last release is replaced, one after another in a
# random order, some of them back and forth, while clients ask its services and change its state.
# FROM_RELEASE names the commit of another release.
# lab: own
# seconds: 400
# gate: upgrades
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/releases.sh"
needs_release "${FROM_RELEASE:-$LATEST_RELEASE}"
version=$("$old/managerd" --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1)
new=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}
[ -x "$new/torture/client" ] || make -s -C "$here/../.." torture >/dev/null
record=$(mktemp -d)
trap 'rm -rf "$record"; lab down' EXIT
MANAGERS='m1 m2 m3' HOSTS='m1 m2 m3 w1 w2'

check "a cluster of $version" env SKEP_BUILD="$old" lab up -m 3 -w 2
export SKEP_BUILD=$new # asks through today's ctl from here on
echo swordfish >"$record/secret"
check "a secret" ctl secret create key - <"$record/secret"
check "a network" ctl network create back
check "web on it" web web 4 --network back --publish 8080:80 --secret key
check "a service without a network" create steady 5
eventually 30 "runs" engines_run steady 5
# shellcheck disable=SC2086
before=$(containers $HOSTS)

# ---- clients: requests at every host's port, changes through every manager -------------------------
# shellcheck disable=SC2046
load_start requests client $(for h in $HOSTS; do echo "$(host_address "$h"):8080"; done)
sockets=$(for h in $MANAGERS; do echo "/proc/$(cat "${SKEP_LAB_DIR:-/run/skep-lab}/hosts/$h/init.pid")/root/run/skep/control.sock"; done)
# shellcheck disable=SC2086
check "keys to change" "$new/torture/client" keys $sockets
# shellcheck disable=SC2086
"$new/torture/client" run 3600 $RANDOM 8 $sockets >"$record/changes" 2>"$record/errors" &
changes=$!

# ---- one daemon after another ------------------------------------------------------------------------
version_of() { # HOST DAEMON: the folder that it was started from
    local pid
    pid=$(lab exec "$1" pgrep -x "$2") && [ "$(readlink "/proc/$pid/exe")" = "$3/$2" ]
}
ready() { node_is "$1" 'Ready'; }
manages() { node_is "$1" '[A-Z][a-z]* \(Leader\|Reachable\)'; }

# replace HOST DAEMON BUILD: waits until it takes part again, as an operator would.
replace() {
    lab stop "$1" "$2" && SKEP_BUILD=$3 lab start "$1" "$2" || return 1
    if [ "$2" = managerd ]; then eventually 30 "$1 manages" manages "$1"; else eventually 30 "$1 is ready" ready "$1"; fi
}
plan() { ctl cluster upgrade --plan || [ "$version" != 0.1.0 ]; } # Later releases report that there is no backup.
says "the plan names the leader last" "^3 +$(leader) +manager +${version:?}" plan
daemons=$({ for h in $MANAGERS; do echo "$h managerd"; done && for h in $HOSTS; do echo "$h agentd"; done; } | shuf)
last=$(grep managerd <<<"$daemons" | tail -n 1) # a newer feature level begins with it
echo "  order: $(tr '\n' ',' <<<"$daemons")"
while read -r host daemon <&3; do
    [ "$host $daemon" != "$last" ] || continue
    check "a new $daemon on $host" replace "$host" "$daemon" "$new"
    [ $((RANDOM % 3)) -ne 0 ] || {
        check "one step back" replace "$host" "$daemon" "$old"
        check "and forth again" replace "$host" "$daemon" "$new"
    }
done 3<<<"$daemons"
check "a service of a mixed cluster" create mixed 3
eventually 30 "runs" engines_run mixed 3
# shellcheck disable=SC2086
check "the last one: $last" replace $last "$new"
sleep 3

# ---- what they saw -----------------------------------------------------------------------------------
check "0 failed requests" load_end requests
kill $changes
wait $changes
# shellcheck disable=SC2086
"$new/torture/client" final $sockets >>"$record/changes" 2>>"$record/errors"
check "no acknowledged change of $(grep -c '^c.*ok$' "$record/changes") is lost" "$new/torture/check" "$record/changes"
# shellcheck disable=SC2086
prints_nothing "no container was restarted" lost "$before" $HOSTS
check "the cluster settles" lab settle
refuses "the next upgrade wants a backup" "no backup of the last 24 hours" ctl cluster upgrade --plan
check "a backup" ctl cluster backup /run/backup
eventually 20 "nothing is in the way" ctl cluster upgrade --plan
eventually 10 "a task of the old agent has the resolver at 127.0.0.11" \
    in_task web "$(hosts_of web | head -n 1)" nslookup -type=a web 127.0.0.11
same "the secret is whole" swordfish "$(in_task web "$(hosts_of web | head -n 1)" cat /run/secrets/key)"
finish
