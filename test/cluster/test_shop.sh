#!/bin/bash
# The example shop takes orders through an upgrade of every daemon, an update of every service and the loss of a worker.
# No acknowledged order is lost, and only the database's restart and the lost worker may fail a request.
# lab: own
# seconds: 450
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/releases.sh"
. "$here/lib/shop.sh"
new=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}
orders=$(mktemp -d)
export SHOP_IMAGE=shop:lab
trap 'customers_stop; rm -rf "$orders"; lab down' EXIT
if ! old=$(release_build "$LATEST_RELEASE" 2>"$orders/build"); then
    echo "  $LATEST_RELEASE cannot be built here, so the daemons are replaced by the same version: $(tail -n 1 "$orders/build")"
    old=$new
fi

# shop_prepare HOST: gives the database its node and its password.
shop_prepare() {
    local password
    password=$(new_password)
    ctl node update --label-add shop.db=true "$1" && ctl secret create shop-db-password - <<<"$password" &&
        ctl secret create shop-db-login - <<<"shop:$password"
}

# shop_deploy FILE: returns when every task is healthy.
shop_deploy() { ctl stack deploy --quiet --detach=false --wait-timeout 240s --resolve-image never -c "$1" shop; }

# period_recovers PERIOD: ends a period in which requests may fail. From then on none may.
period_recovers() {
    customers_begin "recovery-$1"
    eventually 30 "orders are taken again" orders_flow
    echo "  failed meanwhile: $(($(orders_failed "$1") + $(orders_failed "recovery-$1")))"
    customers_begin "after-$1"
}
update() { ctl service update --quiet --wait-timeout 180s --no-resolve-image "$@"; }
# replaces SERVICE FLAG...: an update after which none of the former tasks runs.
replaces() {
    local before
    before=$(tasks_of "$1") && update "${@:2}" "$1" && [ -z "$(comm -12 <(echo "$before") <(tasks_of "$1"))" ]
}

# ---- the shop on the last release --------------------------------------------------------------------
check "a cluster of the last release" env SKEP_BUILD="$old" lab up -m 1 -w 2 || finish
check "images from Debian's packages" lab debian-images || finish
check "a node and a password for the database" shop_prepare w1
shop_copy
lab exec m1 cp "$here/../data/shop/stack.yml" /run/shop
check "deploy the shop" shop_deploy /run/shop/stack.yml || finish
customers_start opening m1 w1
eventually 30 "it takes orders" orders_flow || finish

# ---- an upgrade of every daemon ----------------------------------------------------------------------
upgrade() { lab stop "$1" "$2" && SKEP_BUILD=$new lab start "$1" "$2"; }
before=$(containers m1 w1 w2)
customers_begin upgrade
for daemon in "m1 managerd" "m1 agentd" "w1 agentd" "w2 agentd"; do
    # shellcheck disable=SC2086
    check "upgrade $daemon" upgrade $daemon
    eventually 30 "all nodes have their networks" ctl network check
done
period_holds upgrade
same "no container was restarted" "" "$(lost "$before" m1 w1 w2)"

# ---- an update of every service ----------------------------------------------------------------------
customers_begin front
check "another config for nginx" ctl config create nginx-2 - <"$SHOP/nginx.conf"
check "update front to it" replaces shop_front --config-rm shop_nginx --config-add source=nginx-2,target=/etc/nginx/conf.d/default.conf
period_holds front
# While the other nodes are paused, new tasks go to w2, which shall have much to lose afterwards.
for host in m1 w1; do ctl node update --availability pause $host >/dev/null; done
for service in api worker redis; do
    customers_begin "$service"
    check "update $service" replaces "shop_$service" --env-add SHOP_VERSION=2
    period_holds "$service"
done
for host in m1 w1; do ctl node update --availability active $host >/dev/null; done
says "the new API answers" '"version": "2"' tail -n 4 "$orders/redis.m1.log"
customers_begin db
check "update db" replaces shop_db --env-add TZ=UTC
period_recovers db

# ---- a worker loses power ----------------------------------------------------------------------------
check "w2 has the API and Redis" eval 'only_on shop_api w2 2 && only_on shop_redis w2 1'
customers_begin loss
check "w2 loses power" lab kill w2
eventually 60 "its tasks run elsewhere" shop_avoids w2
period_recovers loss

# ---- the books ---------------------------------------------------------------------------------------
customers_stop
same "no request failed between these events" "" "$(orders_failures 'after-*' | head)"
same "none of $(orders_taken) acknowledged orders is lost" "" "$(orders_lost | head)"
eventually 30 "the worker has shipped them all" shop_has_shipped_all
refuses "PostgreSQL wants the secret's password" "password authentication failed" \
    ctl exec -e PGPASSWORD=wrong shop_db.1 psql -h db -U shop -c 'SELECT 1'
finish
