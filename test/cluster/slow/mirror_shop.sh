#!/bin/bash
# The shop on a mirror sells through one HTTPS name, and loses no acknowledged order in an upgrade and in power cuts.
# Nothing is typed between an accident and the next order. Each loss of the active host prints its times beside their goal.
#   PROOF_PARTS         the names of part_ functions. If the first is `upgrade`, the shop opens on the latest release, protected. A long run is
#                       'in_turn partitions resync_target leader in_turn resync_source one_way replacement'
# lab: own
# vm: yes
# seconds: 2300
# shellcheck disable=SC2317,SC2016 # the parts are called by name, and the hosts expand their commands
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/mirror.sh"
. "$here/lib/releases.sh"
. "$here/lib/shop.sh"
HOSTS=(m1 m2 m3) ENTRANCE=10.77.0.50
mirror=shop cuts=0
work=$(mktemp -d -p /srv)
trap 'rm -f "$work"/*.on; lab down; wait; rm -rf "$work"' EXIT

now() { echo "${EPOCHREALTIME/./}"; }
up() { lab exec m1 env -C "$work/shop" ctl compose up -d --pull never --wait-timeout 900 "$@" </dev/null; }
in_task() { ctl exec "shop_$1.1" "${@:2}" </dev/null; }
sql() { in_task db psql -U shop -Atc "$1"; }
others() { printf '%s\n' "${HOSTS[@]}" | grep -vxF "$1"; }

# ---- clients -------------------------------------------------------------------------------------------

# client_start NAME PAUSE COMMAND: repeats it. $1 is the time, and what it prints is an acknowledgement. Each of those
# makes a line of NAME.log: when it was asked for, when it came, and its text.
# Each other request makes a line of NAME.failed: the times of day at which it was sent and failed, its status, and its errors.
client_start() {
    touch "$work/$1".{on,log,failed}
    lab exec client bash -c 'while [ -e "$0.on" ]; do
        sent=${EPOCHREALTIME/./}
        answer=$(no_proxy="*" timeout 25 bash -o pipefail -c "$2" - "$sent" 2>"$0.error")
        status=$?
        if [ $status -eq 0 ] && [ "$answer" ]; then
            echo "$sent ${EPOCHREALTIME/./} $answer" >>"$0.log"
        else
            echo "sent $(date -ud "@${sent::-6}.${sent: -6}" +%T.%3N), failed $(date -u +%T.%3N), exit $status: $(paste -s "$0.error")" >>"$0.failed"
        fi
        sleep "$1"
    done' "$work/$1" "$2" "$3" </dev/null >/dev/null 2>&1 &
}
orders_start() { client_start orders 2 "curl -fsS --connect-timeout 5 -d '{\"item\": \"honey\"}' https://shop.example.com/orders | cut -s -d '\"' -f 4"; }
clients() { basename -s .on "$work"/*.on; }

# wait_ms NAME SINCE: prints how long it took from then until a later request was acknowledged.
wait_ms() { awk -v since="$2" '$1 > since { printf "%d\n", ($2 - since) / 1000; found = 1; exit } END { exit !found }' "$work/$1.log"; }
all_go_on() {
    local name since=${1:-$(now)}
    for name in $(clients); do eventually 40 "$name: requests succeed" wait_ms "$name" "$since" || return; done
}

stored_orders() { sql 'SELECT id FROM orders'; }

# lost NAME: prints what was acknowledged and is not stored. Had two hosts acknowledged writes, one's would be missing.
lost() {
    cut -d ' ' -f 3 "$work/$1.log" | sort >"$work/wanted" && "stored_$1" >"$work/stored" && sort "$work/stored" | comm -23 "$work/wanted" -
}

all_are_ready() { [ "$(ctl node ls --format '{{.Status}} {{.ManagerStatus}}' | grep -cE '^Ready (Leader|Reachable)$')" -eq 3 ]; }

is_whole() {
    local name
    eventually 60 "the mirror has two copies" mirror_is 'two copies' && eventually 30 "all hosts are back" all_are_ready &&
        eventually 30 "the shop has all its tasks" shop_is_complete && all_go_on || return
    for name in $(clients); do
        eventually 5 "$name: none of $(wc -l <"$work/$name.log") acknowledged writes is lost" no_output lost "$name" || return
    done
}

database_is_sound() {
    prints_nothing "pg_amcheck is clean" in_task db env PGOPTIONS=--client-min-messages=warning \
        pg_amcheck -U shop --install-missing --heapallindexed --parent-check shop
}

# ---- accidents -----------------------------------------------------------------------------------------

roles() { echo "active: $(active), second: $(second), leader: $(leader)"; }
cut_now() { cuts=$((cuts + 1)) && check "cut $cuts: ${*:2} ($1)" lab kill "${@:2}" && lost_at=$(now); }
power_off() { cut_now "$(roles)" "$@"; }
boot() { check "$* boots" lab start "$@"; }
database_on() { lab docker "$1" ps -q --filter name=shop_db.1 </dev/null; }

# running_ms TASK HOST [STATE]: prints the time from the cut until it ran, or had that state. The lab's logs have this machine's time of day.
running_ms() {
    local at
    at=$(lab logs "$2" agentd | awk "/task=$1.* to=${3:-RUNNING}/ { print \$1; exit }") && [ "$at" ] &&
        echo $((($(date -ud "$at" +%s%3N) - lost_at / 1000 + 86400000) % 86400000))
}

# print_times EARLIER-TASKS: the stateless tasks that were lost with the database share its processors, so the last one counts.
# PostgreSQL's own recovery lasts from the start of its container until it accepts connections.
print_times() {
    local host id began ready orders stateless database
    stateless=$(stateless_tasks | grep -vxF "$1" | while read -r id host; do running_ms "$id" "$host"; done | sort -n | xargs)
    host=$(active) && id=$(database_on "$host") && [ "$stateless" ] || return 0
    began=$(lab docker "$host" inspect -f '{{.State.StartedAt}}' "$id" </dev/null)
    ready=$(lab docker "$host" logs -t "$id" </dev/null 2>&1 | awk '/ready to accept connections/ { print $1; exit }')
    database=$(($(date -d "$ready" +%s%3N) - $(date -d "$began" +%s%3N)))
    orders=$(wait_ms orders "$lost_at")
    echo "  time    ms until orders: $orders; stateless tasks: $stateless; the database's recovery: $database;" \
        "the rest: $((orders - ${stateless##* } - database)) (goal: 5000)"
}

# print_waiting EARLIER-TASKS: Skep waits until the database's new host hears of its task, and again from when both the
# database runs and a dependent is prepared until that one starts. In between, the hosts work.
print_waiting() {
    local id host told runs ready starts held=0
    read -r id host < <(tasks_named db) && told=$(running_ms "$id" "$host" '[A-Z]') && runs=$(running_ms "$id" "$host") || return 0
    while read -r id host; do
        ready=$(running_ms "$id" "$host" READY) && starts=$(running_ms "$id" "$host" STARTING) &&
            starts=$((starts - (ready > runs ? ready : runs))) && held=$((starts > held ? starts : held))
    done < <(tasks_named 'api|worker' | grep -vxF "$1")
    echo "  time    ms of Skep's own waiting: $((told + held)) (goal: 6000, without an election); the verdict and the failover: $told; dependents: $held"
}
stateless_tasks() { tasks_named 'front|api|worker|redis'; }
tasks_named() {
    ctl stack ps shop --filter desired-state=running --format '{{.Name}} {{.ID}} {{.Node}}' | sed -nE "s/^shop_($1)\S* //p"
}

# survives_cut HOST
survives_cut() {
    local tasks=''
    [ "$(active)" != "$1" ] || tasks=$(stateless_tasks)
    power_off "$1" && all_go_on "$lost_at" && eventually 30 "the shop is complete without $1" shop_avoids "$1" &&
        { [ -z "$tasks" ] || { print_times "$tasks" && print_waiting "$tasks"; }; } && boot "$1" && is_whole
}

part_in_turn() { local host && for host in "${HOSTS[@]}"; do survives_cut "$host" || return; done; }
part_active() { survives_cut "$(active)"; }
part_leader() { survives_cut "$(leader)"; }

# survives_partition HOST [--one-way]: if the host has the database, a client there asks it directly, so that nothing else stops the write.
survives_partition() {
    local host id since
    id=$(database_on "$1")
    [ "$(active)" != "$1" ] || check "$1 runs the database" test "$id" || return
    for host in $(others "$1"); do check "$1${id:+, which is active,} cannot reach $host ${2:-}" lab partition "$1" "$host" "${@:2}"; done
    since=$(now)
    [ -z "$id" ] || lab docker "$1" exec "$id" psql -U shop -qAt -F ' ' -c "SELECT 'connected'" \
        -c "INSERT INTO orders (item) VALUES ('cut off') RETURNING 0, 0, id" </dev/null >"$work/direct" 2>&1 &
    eventually 20 "$1 is down" is_down_for "$(others "$1" | head -n 1)" "$1" &&
        eventually 40 "the shop is complete without $1" avoids_from "$(others "$1" | head -n 1)" "$1" &&
        all_go_on && check "the links return after $((($(now) - since) / 1000000)) s" lab heal && is_whole || return
    [ -z "$id" ] || { says "a client on $1 had reached its database" ^connected cat "$work/direct" &&
        says_not "and its order was not acknowledged" '^0 0 ' cat "$work/direct"; }
}
is_down_for() { lab exec "$1" ctl node ls --format '{{.Hostname}} {{.Status}}' </dev/null | grep -x "$2 Down"; }
avoids_from() (asked=$1 && ctl() { lab exec "$asked" ctl "$@" </dev/null; } && shop_avoids "$2")
part_partitions() { local host && for host in "${HOSTS[@]}"; do survives_partition "$host" || return; done; }
part_one_way() { local host && for host in "${HOSTS[@]}"; do survives_partition "$host" --one-way || return; done; }

disks_of() { lab exec "$1" grep -o 'ds:[A-Za-z/]*' /proc/drbd </dev/null; }
# cut_in_resync SOURCE TARGET VICTIM: the target has missed writes, and has just begun to fetch them.
cut_in_resync() {
    local booting
    power_off "$2" && all_go_on "$lost_at" &&
        check "more data" in_task db dd if=/dev/zero of=/var/lib/postgresql/data/filler bs=1M count=200 conv=fsync || return
    lab start "$2" >/dev/null 2>&1 &
    booting=$!
    check "$2 boots and catches up" lab exec "$1" timeout 600 sh -c 'until grep -q SyncSource /proc/drbd; do sleep 1; done' </dev/null &&
        cut_now "during the resync from $1 to $2" "$3" || return
    kill $booting 2>/dev/null
    wait $booting
    says "the resync had not ended" Inconsistent disks_of "$(printf '%s\n' "$1" "$2" | grep -vxF "$3")"
}

part_resync_target() {
    local target
    target=$(second) && cut_in_resync "$(active)" "$target" "$target" && all_go_on "$lost_at" && boot "$target" && is_whole
}

# The only whole copy is on the host that is cut, so the shop must wait for it.
part_resync_source() {
    local source
    source=$(active) && cut_in_resync "$source" "$(second)" "$source" &&
        eventually 30 "status says that the data waits" fails_with mirror-unavailable ctl status --format json &&
        same "the half copy has not taken over" "$source" "$(active)" && boot "$source" && is_whole
}

part_replacement() {
    local host
    host=$(second)
    power_off "$host" && all_go_on "$lost_at" && eventually 150 "a third host has the second copy" mirror_is 'two copies' &&
        boot "$host" && eventually 30 "$host deletes its disk" no_output lab exec "$host" sh -c 'ls /var/lib/docker/skep-mirrors' &&
        is_whole && survives_cut "$(active)"
}

# ---- the upgrade ---------------------------------------------------------------------------------------

# Like dist_upgrade.sh, this needs Debian 12.
begin_with_release() {
    local root
    root=$(realpath "$here/../..")
    needs_release "$LATEST_RELEASE"
    check "the latest release's package" make -s -C "$old/../.." CFLAGS="$RELEASE_CFLAGS" deb &&
        check "this version's package" make -s -C "$root" deb || return
    SHOP=$old/../../deploy/examples/shop protect=true
    package=$(echo "$root"/build/packages/skep_*+debian12_amd64.deb)
    LAB_VM_PACKAGE=$(echo "$old"/../packages/skep_*_amd64.deb) && export LAB_VM_PACKAGE
}

level() { ctl info --format '{{.Swarm.Cluster.FeatureLevel}}'; }
level_is_newest() { grep "LEVEL_NEWEST = LEVEL_$(level)," "$here/../../common/model/level.h"; }
containers_and_mirror() { lab containers | sort && mirror_identity && active; }

# explain_orders SINCE: prints the logs along an order's way, without the orders that succeeded.
explain_orders() {
    local service
    for service in front api; do
        echo "  -- the log of $service"
        ctl service logs -t --since "$1" "shop_$service" 2>&1 | grep -vF '" 201 '
    done
    echo "  -- the log of the route"
    ctl route logs --since "$1" 2>&1 | grep -vF '/orders 201 '
}

# The active host is second, so that the mirror's two hosts differ in their versions for a while.
part_upgrade() {
    local host before began hosts=("$(second)" "$(active)")
    hosts+=("$(others "${hosts[0]}" | grep -vxF "${hosts[1]}")")
    before=$(containers_and_mirror) && began=$(date -u +%FT%TZ) && : >"$work/orders.failed" || return
    for host in "${hosts[@]}"; do
        check "$host is upgraded ($(roles))" lab exec "$host" dpkg -i "$package" </dev/null && is_whole || return
    done
    eventually 30 "the cluster has the newest feature level" level_is_newest && is_whole || return
    check "the new client deploys the same files" up --scale front=2 --no-build && is_whole || return
    same "the containers and the mirror are the same" "$before" "$(containers_and_mirror)"
    prints_nothing "no order has failed" cat "$work/orders.failed" || { explain_orders "$began"; return 1; }
}

# ---- the project ---------------------------------------------------------------------------------------

# A health check costs an emulated processor seconds, and its interval would be part of every time. So the shop has none here.
write_project() {
    cp -r "$SHOP" "$work/shop" && sed -i "$SHOP_UNPROTECTED" "$work/shop/compose.yaml" &&
        printf '%s\n' "${SHOP_IMAGES[@]}" >"$work/shop/.env" &&
        sed -i 's/# x-skep: {https:/x-skep: {https:/; s/service_healthy/service_started/' "$work/shop/compose.yaml" &&
        printf '%s\n' "x-skep: {mirror: 1G, protect: $protect}" services: '  '{front,api,redis,db}': {healthcheck: {disable: true}}' \
            >"$work/shop/compose.override.yaml"
}

parts=${PROOF_PARTS:-upgrade active resync_source} protect=false
LAB_VM_IMAGES=$("$here/images/build.sh") && export LAB_VM_IMAGES
[[ $parts != upgrade* ]] || begin_with_release || finish
{
    check "three virtual machines" lab up -m 3 -w 0 --acme && lab acme dns shop.example.com "$ENTRANCE" &&
        check "with one entrance" ctl cluster update --floating-address "$ENTRANCE" && write_project &&
        check "the database" up db && eventually 30 "is ready" in_task db pg_isready -h 127.0.0.1 && check "the shop" up --scale front=2 &&
        orders_start && is_whole
} || finish
for part in $parts; do
    echo "  -- $part"
    { "part_$part" && database_is_sound; } || { report 1 "the part $part runs to its end" && finish; }
done
finish
