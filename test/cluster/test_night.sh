#!/bin/bash
# After a night with a bad release, a kill for memory, a power cut of the leader and a drain, `status --since` names each
# cause, and the command that it prints shows the last lines. With NIGHT_PAUSE=70, the four are separate incidents.
# lab: -m 3 -w 0 --acme
# seconds: 240
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/shop.sh"
. "$here/lib/page.sh"
orders=$(mktemp -d)
# shellcheck disable=SC2034 # page.sh uses it
printed=$orders/printed
trap 'customers_stop; rm -rf "$orders"' EXIT

run() { lab exec "$1" sh -c "$2"; }
# status OPTION...: succeeds with open problems too.
status() { ctl status "$@" || [ $? -ne 1 ]; }
tells() { status --since 12h | tee /dev/stderr | grep -E "$1"; }
entries() { status --since 12h --format json | jq -c ".Timeline.Entries[] | select($1)"; }
after_pause() { sleep "${NIGHT_PAUSE:-2}" && date +%s; }
# pasted SINCE UNTIL: runs the commands that the story of this time gives.
pasted() {
    local command
    command=$(status --since "$1" --until "$2" | grep -o 'ctl service logs --since .*') &&
        run m1 "$command"
}
is_rolled_back() { ctl service inspect --format '{{.UpdateStatus.State}}' shop_api | grep -x rollback_completed; }

# ---- the evening -------------------------------------------------------------------------------------
check "images from Debian's packages" lab debian-images || finish
lab acme dns shop.example.com m1 m2 m3
shop_copy && shop_enable_https
# On a signal, the worker starts a child that exceeds the limit.
in_project sed -i '/^  worker:/a\    mem_limit: 100m\n    memswap_limit: 100m' compose.yaml
in_project sed -i '/^import redis/r /dev/stdin' app/worker.py <<'END'
import os
signal.signal(signal.SIGUSR1, lambda *_: os.system("echo building the report; python3 -c 'bytes(1) * 2**29'"))
END
check "deploy the shop" shop_up || finish
first_leader=$(leader)
customers_start night "$(followers | head -n 1)"
eventually 30 "it takes orders" orders_flow || finish
prints_nothing "the ordinary start is no problem" entries '.Type == "problem" or .Type == "crash"'
[ "$(hosts_of shop_db)" = "$first_leader" ] || check "the leader gets the database" ctl volume move shop_data "$first_leader"

# ---- the night ---------------------------------------------------------------------------------------
after_pause >/dev/null
check "a bad release" ctl service update --detach --env-add DB_LOGIN_FILE=/typo shop_api
eventually 60 "it is rolled back" is_rolled_back

after_pause >/dev/null
check "the worker starts its child" ctl exec shop_worker.1 sh -c 'kill -USR1 1'
eventually 30 "the kill is noticed" tells 'shop_worker .*memory'

cut=$(after_pause)
lab kill "$first_leader"
eventually 60 "the leader is down" node_is "$first_leader" Down
eventually 30 "that is noticed" tells "node $first_leader is down"
eventually 60 "the story has the failed requests" tells 'shop_front .*requests'
check "its power returns" lab start "$first_leader"
eventually 60 "all nodes are ready" all_ready 3
eventually 60 "the shop is complete" shop_is_complete
eventually 30 "it takes orders again" orders_flow

drain=$(after_pause)
drained=$(hosts_of shop_db)
check "drain the database's host" ctl node update --availability drain --wait "$drained"
eventually 60 "the shop has left it" shop_avoids "$drained"

# ---- the morning -------------------------------------------------------------------------------------
customers_stop
status --since 12h
for cause in 'shop_api .*rolled back' 'shop_worker .*memory' "node $first_leader was down" "node $drained .*drain" 'reached no proxy'; do
    check "the story has: $cause" tells "$cause"
done
says "the bad release's last lines" "No such file.*/typo" pasted 12h 0s
says "the worker's last lines" "building the report" pasted 12h 0s
says "the database's lines before the power cut" "ready to accept" pasted "$cut" $((drain - 1))
says "its lines before the drain" "database system" pasted "$drain" 0s
says_not "without a time there is no timeline" Timeline status --format json
refuses "the times must be in order" 'after --until' ctl status --since 1h --until 2h
follow how-to/last-night.md
finish
