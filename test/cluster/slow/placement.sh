#!/bin/bash
# Follows docs/reference/placement.md with the shop on three hosts: tokens, strategies, affinities, limits, and `service why`.
# lab: own
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/shop.sh"
trap 'lab down' EXIT

client() { lab exec m1 docker -H unix:///run/skep/docker.sock "$@"; }
join() { lab exec "$1" ctl swarm join --token "$2" 10.77.0.11:2377; }
put() { lab exec m1 tee "$1" >/dev/null; }
sleeper() { ctl service create -d --no-resolve-image --stop-grace-period 0s --name "$@" busybox sleep 6000; }
remove() { ctl service rm "$@" >/dev/null; }
runs_on() { [ "$(running "$1" | sort | xargs)" = "$2" ]; }
rules() { ctl service inspect --pretty "$@" | matches -E '^ (Constraints|Soft Constraint|Strategy|Affinities):' | xargs; }
shop_rules() { rules shop_db shop_redis shop_worker shop_api shop_front shop_migrate; }
shop_tasks() { ctl stack ps -q --filter desired-state=running shop | sort; }
deploy() { ctl stack deploy -q --detach=false --wait-timeout 120s --resolve-image never -c /run/side.yml side; }
# why SERVICE STATUS TEXT...: `service why` exits with STATUS, and prints each text.
why() {
    local out status text
    out=$(ctl service why "$1")
    status=$?
    echo "$out"
    [ $status -eq "$2" ] || return 1
    for text in "${@:3}"; do grep -qE -- "$text" <<<"$out" || return 1; done
}
# unplaced VERDICT OPTION...: a service with these options gets this verdict.
unplaced() {
    sleeper stuck "${@:2}" >/dev/null
    eventually 30 "why: $1" why stuck "${exits:-2}" "^stuck .*$1"
    remove stuck
}

# ---- a cluster whose hosts get their labels from tokens ---------------------------------------------
check "three hosts" lab up -m 1 -w 2 || finish
check "images from Debian's packages" lab debian-images || finish
for host in w1 w2 m1; do check "$host leaves the lab's cluster" lab exec "$host" ctl swarm leave --force; done
refuses "an unknown strategy" "spread, binpack or random" lab exec m1 ctl swarm init --strategy pack
check "a cluster that packs" lab exec m1 ctl swarm init --advertise-addr 10.77.0.11 --strategy binpack || finish
token=$(ctl token create -q --label zone=a --label disk=ssd --uses 1)
check "w1 joins with labels" join w1 "$token"
refuses "the token admits no second host" "used up" join w2 "$token"
check "w2 joins with another" join w2 "$(ctl token create -q --label zone=b)"
eventually 60 "all are ready" all_ready 3 || finish
check "Docker's API on m1" start_api m1

# ---- strategies --------------------------------------------------------------------------------------
check "docker updates the cluster" client swarm update --task-history-limit 4
says "which keeps its strategy" "Strategy: binpack" ctl info
sleeper packed --replicas 3 >/dev/null
sleeper even --replicas 3 --strategy spread >/dev/null
eventually 60 "a service with its own strategy spreads" runs_on even "m1 w1 w2"
eventually 60 "the other runs" tasks_run packed 3
same "on one host" 1 "$(hosts_of packed | wc -l)"
check "the cluster spreads again" ctl swarm update --strategy spread
same "which moves no task" 1 "$(hosts_of packed | wc -l)"
check "a rebalancing" ctl service rebalance packed
eventually 60 "does" runs_on packed "m1 w1 w2"
remove packed even

# ---- the shop ----------------------------------------------------------------------------------------
shop_copy
put /run/shop/compose.override.yaml <<'YAML'
services:
  db:
    x-skep:
      constraints: ["node.labels.zone in (a,b)"]
      soft_constraints: ["10:node.labels.disk==ssd"]
  redis: {x-skep: {affinities: ["service!=db"]}}
  worker: {x-skep: {affinities: ["service==redis"]}}
  api: {x-skep: {strategy: spread, affinities: ["20:service==~db"]}}
  front: {x-skep: {strategy: binpack, affinities: ["service!=front"]}}
  migrate: {x-skep: {affinities: ["image==postgres"]}}
YAML
check "the shop is up" shop_up || finish
same "the database is on the host that it prefers" w1 "$(hosts_of shop_db)"
same "the API has followed its soft rule" w1 "$(hosts_of shop_api | xargs)"
same "the migration ran beside the database's image" w1 "$(ctl service ps --format '{{.Node}}' shop_migrate | sort -u)"
check "Redis avoids the database" none_on shop_redis w1 1
same "the worker is beside Redis" "$(hosts_of shop_redis)" "$(hosts_of shop_worker)"
same "the two proxies are apart" 2 "$(hosts_of shop_front | wc -l)"
same "inspect shows the rules" "Strategy: spread Affinities: [20:service==~shop_db]" "$(rules shop_api)"
wanted=$(shop_rules) tasks=$(shop_tasks)
for name in db redis worker api front; do
    check "docker updates $name" client service update -d --no-resolve-image --label-add a=b "shop_$name"
done
same "all rules are kept" "$wanted" "$(shop_rules)"
check "compose up again" shop_up
same "all rules are still there" "$wanted" "$(shop_rules)"
same "and no task was replaced" "$tasks" "$(shop_tasks)"
says "what-if keeps the worker with Redis" "shop_worker.1 from" ctl node what-if "$(hosts_of shop_redis)"
says "what-if names the database's data" "shop_data on w1" ctl node what-if w1
says "what-if knows that proxies stay apart" "shop_front.*different nodes" ctl node what-if w1 w2

# ---- names and ports ---------------------------------------------------------------------------------
eventually 30 "the shop's name and port answer" why shop_front 0 "Name +ok +shop_front resolves" "Connection +ok" \
    "connections succeed on 3"
host=$(hosts_of shop_redis)
pid=$(lab docker "$host" inspect -f '{{.State.Pid}}' "$(task_on shop_redis "$host")")
lab exec "$host" nsenter -t "$pid" -n nft 'add table ip fault; add chain ip fault in { type filter hook input priority 0; };
    add rule ip fault in iifname != lo tcp dport 6379 drop'
check "without connections, a firewall in Redis's task goes unnoticed" ctl service why --no-connect shop_redis
eventually 30 "with them it is found" why shop_redis 2 "Connection +failed .*:6379 in network shop_back .*no answer"
lab exec "$host" nsenter -t "$pid" -n nft delete table ip fault
eventually 60 "and Redis works without it" why shop_redis 0 "Connection +ok"

# ---- a stack file ------------------------------------------------------------------------------------
put /run/side.yml <<'YAML'
version: "3.8"
x-sleeper: &sleeper {image: "busybox:latest", command: sleep 6000, stop_grace_period: 0s}
services:
  apart: {<<: *sleeper, x-skep: {affinities: ["service!=zoned"], soft_constraints: ["node.labels.zone==b"]}}
  near: {<<: *sleeper, deploy: {replicas: 3}, x-skep: {affinities: ["5:service==~zoned"], strategy: random}}
  zoned: {<<: *sleeper, deploy: {placement: {constraints: [node.labels.zone==b]}}}
YAML
check "a stack whose rules name its last service" deploy
eventually 60 "the soft rule is followed" runs_on side_near "w2 w2 w2"
eventually 60 "the anti-affinity has left that service its only node" runs_on side_zoned w2
wanted=$(rules side_apart side_near)
check "docker deploys the same file" client stack deploy --resolve-image never -c /run/side.yml side
same "which keeps the rules" "$wanted" "$(rules side_apart side_near)"
says "removing a rule by the file's name warns" "no affinity service==zoned.*5:service==~side_zoned" \
    ctl service update -d --affinity-rm service==zoned side_near
check "the rule is removed" ctl service update -d --affinity-rm service==side_zoned --strategy default side_near
prints_nothing "and so is the strategy" rules side_near
check "ctl deploys the file" deploy
same "which restores them" "$wanted" "$(rules side_apart side_near)"
check "the stack is removed" ctl stack rm side

# ---- a cycle -----------------------------------------------------------------------------------------
sleeper x --affinity service==y >/dev/null
sleeper y --affinity service==z --constraint 'node.hostname in (m1,w2)' >/dev/null
eventually 30 "an incomplete cycle waits" why y 2 "there is no service z"
sleeper z --affinity service==x >/dev/null
eventually 60 "a complete one starts" tasks_run x 1
host=$(hosts_of x)
for name in y z; do eventually 60 "$name is on the same host" runs_on "$name" "$host"; done
check "that host is drained" ctl node update --availability drain --wait --wait-timeout 180s "$host"
other=$([ "$host" = m1 ] && echo w2 || echo m1)
for name in x y z; do eventually 60 "$name has moved with the others" runs_on "$name" "$other"; done
unplaced "$host would fit, but is drained" --constraint "node.hostname==$host"
check "it is active again" ctl node update --availability active "$host"
remove x y z

# ---- tasks without a place ---------------------------------------------------------------------------
unplaced "no node has label zone=c" --constraint node.labels.zone==c
# A global service only waits for such a node.
exits=3 unplaced "no node meets node.labels.zone in \(c,d\)" --mode global --constraint 'node.labels.zone in (c,d)'
unplaced "there is no service db; did you mean shop_db" --affinity service==db
unplaced "no node has a task with the image mysql" --affinity image==mysql
unplaced "w1 is excluded by image!=postgres" --affinity service==shop_db --affinity 'image!=postgres'
unplaced "w1 is .*iB of memory short" --affinity service==shop_db --reserve-memory 4000G
unplaced "3 nodes are 1 gpu short" --generic-resource gpu=1
unplaced "lacks the log plugin loki" --log-driver loki
unplaced "each task needs a node of its own" --replicas 4 --affinity 'service!=stuck'
unplaced "each task needs host port 9000" --replicas 4 --publish mode=host,target=80,published=9000
unplaced "m1 is at --replicas-max-per-node 1" --replicas 2 --replicas-max-per-node 1 --constraint node.role==manager
check "a limit of tasks" ctl node update --max-tasks 1 w1
check "docker updates the node" client node update --label-add a=b w1
sleeper stuck --constraint node.hostname==w1 >/dev/null
eventually 30 "why: the limit" why stuck 2 "w1 has [0-9]+ tasks and a limit of 1"
limit=$(ctl service why stuck | sed -n '1s/.*--max-tasks \([0-9]*\) w1.*/\1/p')
check "the advice is followed" ctl node update --max-tasks "$limit" w1
eventually 60 "and the task runs" runs_on stuck w1

# ---- bad input ---------------------------------------------------------------------------------------
refuses "a wrong operator" "column 8: expected == or !=" sleeper bad --affinity service=db
refuses "a weight on a hard rule" "only a soft rule has a weight" sleeper bad --affinity 5:service==db
refuses "two rules about one service" "keep one" sleeper bad --affinity service==a --affinity 'service!=a'
refuses "a strategy for a global service" "only for replicated" sleeper bad --mode global --strategy binpack
refuses "a weight that is too high" "from 1 to 100" sleeper bad --soft-constraint 200:node.role==worker
refuses "an option of create in an update" "did you mean --affinity-add" ctl service update --affinity service==a stuck
put /run/shop/compose.override.yaml <<<'services: {db: {x-skep: {affinity: [service==api]}}}'
refuses "a wrong key" 'did you mean "affinities"' in_project ctl compose up --dry-run --pull never
check "the shop is complete" shop_is_complete
finish
