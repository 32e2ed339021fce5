#!/bin/bash
# The demo (`make demo`): a shop runs on a cluster of three hosts on this machine, and takes orders by HTTPS while it is
# updated and a host loses power. Every claim is checked; the exit status is 0 if all of them held.
#   --build   first installs the packages and builds Skep      FULL=1       the whole tour, on five hosts
#   --keep    leaves the lab up                                DEMO_STEPS   only these steps of that tour
# A mirror needs the kernel's DRBD. With LAB_VM=1 the hosts are three virtual machines, which have it. They are emulated and
# slow, so they run only the steps that lead to the loss of a mirrored database's host.
#
# To add a step, write a function step_NAME and add NAME to STEPS. A step says what is done (`say`, `run`) and what
# happened (`result`), in four lines or so. It starts and ends with a complete shop and all nodes Ready, and customers
# are ordering through $customer_hosts meanwhile.
set -u
STEPS=(cluster images deploy https order update bad_update host_loss books)
managers=3 workers=0 pause_s=0.5 entrance=10.77.0.50 options=''
if [ -n "${LAB_VM:-}" ]; then
    STEPS=(images cluster deploy https entrance order mirror mirror_loss books)
    pause_s=3 PATIENCE=12 options=' LAB_VM=1'
    export LAB_PATIENT=1
    exec </dev/null # ssh would read the terminal
elif [ "${FULL:-0}" != 0 ] || [ -n "${DEMO_STEPS:-}" ]; then
    STEPS=(cluster images deploy https order move rotation plan update rollback scale bad_update why worker_loss rebalance
        leader_loss floating drain books)
    workers=2 options=' FULL=1'
fi
[ -z "${DEMO_STEPS:-}" ] || read -ra STEPS <<<"$DEMO_STEPS"
here=$(cd "$(dirname "$0")" && pwd)
PATH=$here:$PATH:/usr/sbin:/sbin
. "$here/lib/ask.sh"
. "$here/lib/shop.sh"
build='' keep='' version=1 step=0 began=0 name=''
db_worker=w1 other_worker=w2 # step_deploy chooses the worker to which the database will move
via=(m1 m2) # the hosts or addresses through which customers order
for option; do
    case $option in
    --build) build=1 ;;
    --keep) keep=1 ;;
    *) echo "usage: demo.sh [--build] [--keep]" >&2 && exit 2 ;;
    esac
done
[ -t 1 ] && bold=$'\e[1m' dim=$'\e[2m' off=$'\e[0m' || bold='' dim='' off=''

# ---- telling ----------------------------------------------------------------------------------------

failed() {
    echo
    echo "${bold}demo: FAILED at step $step: $*${off}"
    tail -n 20 "$orders/output"
    orders_failures "$name" 2>/dev/null | head -n 5
    lab ps 2>/dev/null && timeout 10 lab ctl stack ps --no-trunc shop
    exit 1
}

# say TITLE: begins a step.
say() {
    step=$((step + 1))
    printf '\n%s\n' "${bold}$step. $*${off}"
    began=${EPOCHREALTIME/./}
}

# result TEXT: says what happened, and how long after the step's begin.
result() {
    local ms=$(((${EPOCHREALTIME/./} - began) / 1000))
    printf '   => %s (%d.%d s)\n' "$*" $((ms / 1000)) $((ms % 1000 / 100))
}

# show WORD...: prints a command as one would type it.
show() {
    local word line=''
    for word; do
        case $word in *[!a-zA-Z0-9_=./:,@%+-]* | '') word="'$word'" ;; esac
        line+=" $word"
    done
    echo "   ${dim}\$$line${off}"
}

# quietly COMMAND...: keeps the command's output for `output`. The demo ends if the command fails.
quietly() { "$@" >"$orders/output" 2>&1 || failed "'$*' failed"; }
run() { show "$@" && quietly "$@"; }
output() { sed 's/^/   /; s/ *$//' "$orders/output"; }

# within SECONDS COMMAND...: waits until the command succeeds.
within() {
    local end=$((SECONDS + $1 * ${PATIENCE:-3}))
    shift
    until "$@" >"$orders/output" 2>&1; do
        [ $SECONDS -lt $end ] || failed "'$*' did not come true in time"
        sleep $pause_s
    done
}

# ---- checking ---------------------------------------------------------------------------------------

# none_failed TEXT: ends the step's period of orders, in which no request may have failed.
none_failed() {
    customers_begin "after-$name"
    [ "$(orders_taken "$name")" -gt 0 ] || failed "no order was taken"
    [ "$(orders_failed "$name")" -eq 0 ] || failed "$(orders_failed "$name") requests failed"
    result "$*; $(orders_taken "$name") orders meanwhile, 0 failed"
}

# power_cut HOST: cuts the power of a host and waits until the shop has recovered. No other host may lose a container.
power_cut() {
    local others before tasks
    mapfile -t others < <(engines_but "$1")
    # Tasks that an earlier step has replaced may still be stopping.
    before=$(containers "${others[@]}" | grep -Ff <(ctl stack ps -q --no-trunc --filter desired-state=running shop </dev/null)) ||
        failed "the shop has no container on the other hosts"
    tasks=$(lab containers | sed -n "s/^$1 shop_\([a-z]*\).*/\1/p" | sort | xargs)
    began=${EPOCHREALTIME/./}
    run lab kill "$1"
    "${@:2}"
    within 60 shop_avoids "$1"
    result "its tasks (${tasks:-none}) are replaced and healthy on other hosts"
    within 30 orders_flow
    customers_begin "after-$name"
    lost "$before" "${others[@]}" >"$orders/output"
    [ ! -s "$orders/output" ] || failed "containers on other hosts were restarted"
    echo "   => $(orders_taken "$name") orders meanwhile, $(orders_failed "$name") failed; no other container was restarted"
    [ -n "$keep$options" ] || return 0 # The short story needs the host no more.
    quietly lab start "$1"
    within 30 all_ready $((managers + workers))
}

# orders_resume: ends the step's period of orders after a restart of the database, when the API has reconnected.
orders_resume() {
    customers_begin "$name-end"
    within 30 orders_flow
    customers_begin "after-$name"
}

db_host() { ctl volume ls --filter name=shop_data --format '{{.Node}}'; }
holder() { ctl info --format '{{range .Swarm.Cluster.FloatingAddresses}}{{.State}} {{.Node}}{{end}}' | sed -n 's/^held //p' | grep .; }
has_two_copies() { ctl volume ls --filter name=shop_data | grep 'two copies'; }
through() { lab exec client curl -sSf -m 30 --connect-to "::$1:" "${@:2}"; }
api_has_version() { through m1 -d '{"item": "honey"}' "$shop_url/orders" | grep "\"version\": \"$1\""; }

# ---- the steps --------------------------------------------------------------------------------------

step_cluster() {
    say "A cluster on this machine: $((managers + workers)) ${LAB_VM:+virtual }hosts, each with a Docker engine of its own, and a stand-in for Let's Encrypt"
    run lab up -m $managers -w $workers --acme
    # shellcheck disable=SC2046 # a host's name is one word
    run lab acme dns shop.example.com $(engines)
    result "Ready: $(nodes | awk '{ printf "%s%s%s", (NR > 1 ? ", " : ""), $1, ($3 == "Leader" ? " (leader)" : $3 ? " (manager)" : "") }')"
}

step_images() {
    say "Images of nginx, PostgreSQL, Redis and Python, made from Debian's packages"
    if [ -n "${LAB_VM:-}" ]; then
        quietly "$here/images/build.sh"
        LAB_VM_IMAGES=$(tail -n 1 "$orders/output") && export LAB_VM_IMAGES
        result "the virtual machines get them with their disks"
        return
    fi
    run lab debian-images
    result "every host has them"
}

step_deploy() {
    say "The shop of deploy/examples/shop: a plain Compose project, built from its source without a registry"
    quietly shop_copy
    quietly shop_enable_https
    show ctl compose up -d --scale front=2
    quietly shop_up
    quietly in_project ctl compose ps --all --format 'table {{.Name}}\t{{.Image}}\t{{.Node}}\t{{.Status}}\t{{.Ports}}'
    output
    [ "$(db_host)" != w1 ] || db_worker=w2 other_worker=w1
    result "the migration has run, and every other task runs and is healthy"
}

step_https() {
    local host
    say "HTTPS took one line of compose.yaml: $(in_project grep -o 'x-skep: {https.*' compose.yaml)"
    for host in $(engines); do within 30 through "$host" "$shop_url/health"; done
    run ctl route ls
    output
    [ "$(lab acme orders)" -eq 1 ] || failed "$(lab acme orders) certificates were ordered"
    result "every host serves $shop_url with one valid certificate"
}

step_order() {
    local id
    is_shipped() { through m2 "$shop_url/orders/$1" | grep '"shipped": true'; }
    say "An order through one node, its state through another"
    show curl -d '{"item": "honey"}' "$shop_url/orders"
    quietly through m1 -d '{"item": "honey"}' "$shop_url/orders"
    id=$(jq -r .id "$orders/output")
    show curl "$shop_url/orders/$id"
    within 20 is_shipped "$id"
    output
    result "stored, queued and shipped. From now on, customers keep ordering"
    [ $workers -eq 0 ] || via=("$db_worker" "$(followers | head -n 1)")
    customers_start "$name" "${via[@]}"
}

step_move() {
    say "The database stays with its volume on $(db_host). One command moves both"
    run ctl volume move shop_data "$db_worker"
    within 60 shop_is_complete
    [ "$(db_host)" = "$db_worker" ] || failed "the volume is not on $db_worker"
    orders_resume
    result "it runs on $(hosts_of shop_db); $(orders_taken "$name*") orders meanwhile, $(orders_failed "$name*") failed while it restarted"
}

step_rotation() {
    say "A new database password: the migration creates its role, then the API and the worker follow"
    quietly shop_set_login app_2
    echo "   ${dim}\$ echo \"app_2:\$(openssl rand -hex 16)\" >db-login.txt${off}"
    show ctl compose up -d --scale front=2
    quietly shop_up
    within 30 shop_logs_in_as app_2
    none_failed "every connection uses the new login"
}

step_plan() {
    local before
    before=$(tasks_of shop_api | grep .) || failed "the API has no tasks"
    say "What would an update do?"
    run ctl service update --dry-run --env-add SHOP_VERSION=2 shop_api
    output
    grep -q SHOP_VERSION "$orders/output" || failed "the plan does not name the change"
    [ "$(tasks_of shop_api)" = "$before" ] || failed "the plan has changed the tasks"
    result "nothing has changed yet"
}

step_update() {
    say "A rolling update: each new task is healthy before an old one stops"
    run ctl service update --env-add SHOP_VERSION=2 shop_api
    version=2
    quietly api_has_version $version
    none_failed "version 2 answers"
}

step_rollback() {
    local revision
    say "Two revisions back: the version and the password return together"
    run ctl stack history shop
    output
    revision=$(($(shop_revision) - 2))
    run ctl stack rollback --to $revision shop
    version=1
    quietly api_has_version $version
    within 30 shop_logs_in_as app_1
    none_failed "version 1 answers, with the first login"
}

step_scale() {
    say "More replicas of the API"
    run ctl service scale shop_api=4
    none_failed "they run on $(hosts_of shop_api | xargs)"
}

step_bad_update() {
    rolled_back() { ctl service inspect --format '{{.UpdateStatus.State}}' shop_api | grep -x rollback_completed; }
    say "A broken update: the new version cannot find its password and exits"
    run ctl service update --detach --env-add SHOP_VERSION=3 --env-add DB_LOGIN_FILE=/typo shop_api
    within 60 rolled_back
    within 30 shop_is_complete
    quietly api_has_version $version
    none_failed "Skep has rolled it back, and version $version still answers"
}

step_why() {
    explains() { ctl why reports | grep 'no node has label zone=b'; }
    say "A service that cannot be placed"
    run ctl service create --detach --no-resolve-image --name reports --constraint node.labels.zone==b busybox:latest sleep 1d
    within 20 explains
    show ctl why reports
    ctl why reports >"$orders/output" 2>&1
    output
    quietly ctl service rm reports
    result "the answer names the nearest fix"
}

step_worker_loss() {
    is_missed() { within 60 node_is "$other_worker" Down && result "$other_worker is Down"; }
    say "A worker loses power"
    power_cut "$other_worker" is_missed
}

step_host_loss() {
    local host
    is_missed() { within 60 node_is "$host" Down && result "$host is Down"; }
    # Of the hosts without the database, this one has the most tasks.
    host=$(ctl stack ps shop --filter desired-state=running --format '{{.Node}}' | grep -vx "$(db_host)" | sort | uniq -c |
        sort -nr | awk 'NR == 1 { print $2 }')
    customers_stop
    customers_start "$name" $(engines_but "$host")
    say "$host loses power. Losing the database's host, $(db_host), would need a mirror"
    power_cut "$host" is_missed
}

step_rebalance() {
    say "$other_worker is back, but runs nothing of the shop"
    run ctl service rebalance
    output
    ctl stack ps shop --filter desired-state=running --format '{{.Node}}' | grep -qx "$other_worker" ||
        failed "no task has moved to $other_worker"
    none_failed "$other_worker has its share again"
}

step_leader_loss() {
    local old
    is_replaced() { within 30 new_leader "$old" && result "$(leader) is the new leader"; }
    old=$(leader)
    # A customer cannot order through a host without power, and the leader may have changed since they began.
    customers_stop
    customers_start "$name" w1 w2
    say "The leading manager loses power"
    power_cut "$old" is_replaced
}

step_floating() {
    answers() { lab exec client curl -sS -m 0.5 --connect-to "::$entrance:" "$shop_url/health"; }
    has_moved() { within 30 answers && result "$entrance answers again, from $(within 10 holder && holder)"; }
    customers_stop
    customers_start "$name" "$db_worker" m1
    say "One address for all visitors, whose holder loses power"
    # A paused host comes last, and this step's subject is not the database.
    quietly ctl node update --availability pause "$db_worker"
    run ctl cluster update --floating-address $entrance
    within 20 holder
    quietly ctl node update --availability active "$db_worker"
    [ "$(holder)" = "$other_worker" ] || failed "$(holder) holds the address, not $other_worker"
    within 20 through $entrance "$shop_url/health"
    result "$other_worker holds it, and serves the shop"
    power_cut "$other_worker" has_moved
}

# The database's host is to hold the address, so that one power cut takes both. A paused host comes last.
step_entrance() {
    local host others
    say "One address for all visitors"
    others=$(engines_but "$(db_host)")
    for host in $others; do quietly ctl node update --availability pause "$host"; done
    run ctl cluster update --floating-address $entrance
    within 20 holder
    for host in $others; do quietly ctl node update --availability active "$host"; done
    within 20 through $entrance "$shop_url/health"
    via=("$entrance")
    result "$(holder) holds it, and serves the shop"
}

step_mirror() {
    quietly in_project sed -i 's/^# x-skep: {mirror/x-skep: {mirror/' compose.yaml
    say "The database would wait for its host, $(db_host). One line of compose.yaml ends that: $(in_project grep '^x-skep' compose.yaml)"
    show ctl compose up -d --wait --scale front=2
    quietly shop_up --wait
    within 60 has_two_copies
    run ctl volume ls --filter name=shop_data
    output
    orders_resume
    result "two hosts have every flushed write; $(orders_taken "$name*") orders meanwhile, $(orders_failed "$name*") failed while the database restarted"
}

step_mirror_loss() {
    local old
    has_left() {
        within 60 node_is "$old" Down
        within 30 through "$entrance" -d '{"item": "honey"}' "$shop_url/orders"
        result "orders succeed again, with the database on $(db_host) and the address on $(holder)"
    }
    old=$(db_host)
    [ "$(holder)" = "$old" ] || failed "$(holder) holds the address, not $old"
    say "$old has the database and the address, and loses power"
    power_cut "$old" has_left
    within 60 has_two_copies
    result "$old is back, and the mirror has two copies again"
}

step_drain() {
    is_empty() { [ "$(db_host)" != "$db_worker" ] && shop_avoids "$db_worker"; }
    customers_stop
    customers_start "$name" "$other_worker" m1
    say "The database's host is drained, and then loses power"
    run ctl node update --availability drain --wait "$db_worker"
    within 10 is_empty
    result "the volume was copied while the database ran, and both are now on $(db_host)"
    run lab kill "$db_worker"
    orders_resume
    result "$(orders_taken "$name*") orders meanwhile, $(orders_failed "$name*") failed while the database restarted"
    quietly lab start "$db_worker"
    quietly ctl node update --availability active "$db_worker"
    within 30 all_ready $((managers + workers))
}

step_books() {
    local host
    host=$(engines_but "$(db_host)" | head -n 1)
    say "The books, read with Docker's own client on another host"
    customers_stop
    within 30 shop_has_shipped_all
    quietly start_api "$host"
    show docker exec shop_db.1 psql -U shop -c 'SELECT count(*) AS placed, count(shipped_at) AS shipped FROM orders'
    quietly lab exec "$host" docker -H unix:///run/skep/docker.sock exec shop_db.1 psql -U shop -Ax -F ': ' -t \
        -c 'SELECT count(*) AS placed, count(shipped_at) AS shipped FROM orders'
    output
    orders_lost >"$orders/output"
    [ ! -s "$orders/output" ] || failed "acknowledged orders are lost"
    result "no acknowledged order is lost: the $(orders_taken) of the customers are all among them"
}

# ---- running them -----------------------------------------------------------------------------------

finish() {
    local rc=$? page
    trap - EXIT
    customers_stop
    rm -rf "$orders"
    echo
    if [ -n "$keep" ] && [ $rc -ne 0 ] && lab ps >/dev/null 2>&1; then
        echo "The lab is kept as the failure left it. Remove it with: $sudo$here/lab down"
    elif [ -n "$keep" ] && lab ps >/dev/null 2>&1; then
        cat <<TEXT
The lab is up. Try:
  alias lab='$sudo$here/lab'
  lab ctl status
  lab ctl stack ps shop
  lab exec client curl -s $shop_url/orders
  lab kill m3     # cuts its power, until: lab start m3
  lab help
and when done: lab down
TEXT
        page=$(lab ui m1 --write) && echo "Open ${bold}$page${off} in a browser. m1 serves this page; 'lab ui m2' starts another."
    else
        lab down || rc=1
        [ $rc -ne 0 ] || echo "The cluster is removed. To keep it, and get the address of its web page: ${sudo}make demo$options KEEP=1"
        [ $rc -ne 0 ] || [ -n "$options" ] || echo "For the whole tour, with moves, rollbacks and a drain: ${sudo}make demo FULL=1"
    fi
    [ $rc -ne 0 ] || echo "${bold}demo: done, all $step steps held ($SECONDS s)${off}"
    exit $rc
}

can_have_lab() {
    local obstacle
    obstacle=$(lab probe 2>&1) || { echo "demo: ${obstacle#lab: }" >&2 && return 1; }
}

# The images' packages are downloaded while the compiler works. If that fails, step_images tries again and says why.
prepare() {
    local images root=${here%/*/*} rc
    echo "${bold}Building Skep, and the shop's images meanwhile${off}"
    began=${EPOCHREALTIME/./}
    MAKEFLAGS='' make -s -C "$root" deps-demo && can_have_lab || return # The probe tries more with the new programs.
    env --default-signal=INT "$here/images/build.sh" >/dev/null 2>&1 &
    images=$!
    "$root/test/build.sh" lab-programs 3>&1
    rc=$?
    [ $rc -ne 0 ] || result "managerd, agentd and ctl are in build/release"
    ! kill -0 $images 2>/dev/null || echo "   waiting for the images' packages"
    wait $images
    return $rc
}

sudo=${SUDO_USER:+sudo }
can_have_lab || exit 1
if lab ps >/dev/null 2>&1; then
    echo "demo: a lab is up; end it first: $sudo$here/lab down" >&2
    exit 1
fi
[ -z "$build" ] || prepare || exit 1
orders=$(mktemp -d)
trap finish EXIT
trap 'exit 130' INT TERM HUP
for name in "${STEPS[@]}"; do
    [ ${#customers[@]} -eq 0 ] || customers_begin "$name"
    "step_$name"
done
