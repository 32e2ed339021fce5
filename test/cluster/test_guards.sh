#!/bin/bash
# What read-only clients, a host's policy and a new root CA keep from whom, and that logs arrive whole or fail.
# lab: own
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
files=$(mktemp -d)
trap 'lab down; rm -rf "$files"' EXIT
check "a lab" lab up -m 1 -w 1
check "Docker's API" start_api m1
writer() { lab exec m1 docker -H unix:///run/skep/docker.sock "$@"; }
reader() { lab exec m1 docker -H unix:///run/skep/docker-read-only.sock "$@"; }
on_w1() { ctl service create -q --no-resolve-image --constraint node.hostname==w1 --stop-grace-period 1s --name "$@"; }

# ---- a reader and a secret ----------------------------------------------------------------------------
secret() { printf swordfish | ctl secret create password -; }
check "a secret" secret
# shellcheck disable=SC2016
check "a task has it in its environment and its arguments" on_w1 db --secret password busybox:latest \
    sh -c 'export PASSWORD=$(cat /run/secrets/password); exec sh -c "sleep 9999; true" "$PASSWORD"'
eventually 20 "an operator sees it" lab exec m1 sh -c 'ctl top db.1 | grep "true swordfish"'
refuses "a reader may not ask for the environment" "could show secrets" reader top db.1 axeww
says "a reader sees the programs" " sleep$" reader top db.1
says_not "but not their arguments" swordfish reader top db.1
says "with aux too" " sleep$" reader top db.1 aux
says_not "and no arguments there either" swordfish reader top db.1 aux

# ---- logs ---------------------------------------------------------------------------------------------
# shellcheck disable=SC2016
check "a service prints 12 MB" on_w1 talker --log-driver json-file --log-opt env=COLOUR -e COLOUR=red busybox:latest \
    sh -c 'yes $(printf %0999d 0) | head -n 12000; echo end; exec sleep 9999'
printed() { ctl service logs --raw --tail 1 talker | grep -x end; }
eventually 60 "and is done" printed
# The pause outlasts the 30 s after which the leader closes a subscription that nobody renews.
paused() { { "$@" service logs --raw talker; echo "status $?"; } 2>&1 | { sleep 35; grep -c '^0\|^status 0$'; }; }
paused ctl >"$files/ctl" &
first=$!
paused writer >"$files/docker" &
second=$!
says "ctl shows the driver's attributes" "\| COLOUR=red end$" ctl service logs --details --tail 1 talker
says "and so does docker" "COLOUR=red.* end$" writer service logs --details --tail 1 talker
check "a service with a terminal" on_w1 terminal --tty busybox:latest sh -c 'echo hello; exec sleep 9999'
has_return() { [ "$(writer service logs --raw terminal)" = $'hello\r' ]; }
eventually 20 "keeps its carriage returns" has_return
wait $first $second
same "ctl gets every line after a pause, and succeeds" "$(cat "$files/ctl")" 12001
same "so does docker" "$(cat "$files/docker")" 12001

# ---- a new root CA ------------------------------------------------------------------------------------
as() { lab exec m1 env DOCKER_HOST=tcp://m1:2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH="/run/skep/$1" docker "${@:2}"; }
check "a user" lab exec m1 ctl user create -o /run/skep/old ann
as old service logs -f --tail 1 talker >"$files/stream" 2>&1 &
stream=$!
eventually 20 "follows a log" grep -q end "$files/stream"
check "the root CA is replaced" ctl swarm ca --rotate --quiet
refuses "the certificate is refused" "certificate|tls" as old swarm join-token -q worker
over() { ! kill -0 $stream 2>/dev/null; }
eventually 5 "its stream has ended" over
says_not "the user is not listed" ann ctl user ls
check "a new certificate" lab exec m1 ctl user create -o /run/skep/new ann
says "works at once" "w1 +Ready" as new node ls

# ---- a host's policy ----------------------------------------------------------------------------------
check "an attachable network" ctl network create --attachable guests
lab exec m1 sh -c 'echo engine-calls containers >/etc/skep/agentd.conf'
check "m1's agent stops" lab stop m1 agentd
check "and starts with a policy" lab start m1 agentd
check "the cluster settles" lab settle
check "a plain container is created" writer create --name guest --network guests -v data:/data -m 64m busybox:latest sleep 9999
check "and starts" writer start guest
says "an exec works" "^hello$" writer exec guest echo hello
refuses "a privileged one does not" "Privileged is not allowed" writer exec --privileged guest true
refuses "nor does an unmasked /proc" "Paths is not allowed" \
    writer create --network guests --security-opt systempaths=unconfined busybox:latest true
image=$(lab docker m1 images -q busybox:latest)
lab exec m1 curl -s --unix-socket /run/skep/docker.sock -H Content-Type:application/json \
    -d '{"Image": "'"$image"'", "HostConfig": {"networkmode": "guests", "privileged": true}}' \
    http://d/containers/create >"$files/answer"
says "nor another spelling" "HostConfig.privileged is not allowed" cat "$files/answer"

# ---- logs of a lost node ------------------------------------------------------------------------------
check "w1's agent stops" lab stop w1 agentd
refuses "ctl fails without w1's lines" "is not available" ctl service logs talker
refuses "so does docker" "is not available" writer service logs talker
refuses "also for a service with a terminal" "unexpected EOF" writer service logs --raw terminal
finish
