#!/bin/bash
# The shop takes orders while each host without its database is drained, and while its tasks are rebalanced. No request fails.
# lab: own
# seconds: 450
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/shop.sh"
orders=$(mktemp -d)
trap 'customers_stop; rm -rf "$orders"; lab down' EXIT

check "a cluster" lab up -m 1 -w 2 || finish
check "images from Debian's packages" lab debian-images || finish
shop_copy
check "the shop is up" shop_up --scale api=3 || finish
database=$(tasks_of shop_db) db_host=$(hosts_of shop_db)
customers_start opening m1 w1 w2
eventually 30 "it takes orders" orders_flow || finish

for host in m1 w1 w2; do
    [ "$host" != "$db_host" ] || continue
    customers_begin "drain-$host"
    check "drain $host" ctl node update --availability drain --wait "$host"
    check "the shop is complete without it" shop_avoids "$host"
    period_holds "drain-$host"

    customers_begin "rebalance-$host"
    check "it is active again" ctl node update --availability active "$host"
    check "rebalance" ctl service rebalance
    same "each host has one task of the API" "m1 w1 w2" "$(hosts_of shop_api | sort | xargs)"
    before=$(ctl stack ps -q --filter desired-state=running shop | sort)
    check "rebalance again" ctl service rebalance
    same "which moves nothing" "$before" "$(ctl stack ps -q --filter desired-state=running shop | sort)"
    period_holds "rebalance-$host"
done

customers_stop
same "the database was never restarted" "$database" "$(tasks_of shop_db)"
prints_nothing "no request failed at all" orders_failures
prints_nothing "none of $(orders_taken) acknowledged orders is lost" orders_lost
finish
