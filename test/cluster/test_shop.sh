#!/bin/bash
# The example shop takes orders through an upgrade of every daemon, and through updates of the services that the demo
# does not update. No acknowledged order is lost, and only the database's restart may fail a request.
# FROM_RELEASE names the commit of another release than the latest.
# lab: own
# seconds: 450
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/releases.sh"
. "$here/lib/shop.sh"
new=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}
orders=$(mktemp -d)
export SHOP_IMAGE=shop:lab
trap 'customers_stop; rm -rf "$orders"; lab down' EXIT
needs_release "${FROM_RELEASE:-$LATEST_RELEASE}"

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
    before=$(tasks_of "$1") && update "${@:2}" "$1" && lacks "$before" tasks_of "$1"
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
prints_nothing "no container was restarted" lost "$before" m1 w1 w2

# ---- updates -----------------------------------------------------------------------------------------
customers_begin front
check "another config for nginx" ctl config create nginx-2 - <"$SHOP/nginx.conf"
check "update front to it" replaces shop_front --config-rm shop_nginx --config-add source=nginx-2,target=/etc/nginx/conf.d/default.conf
period_holds front
customers_begin redis
check "update redis" replaces shop_redis --env-add TZ=UTC
period_holds redis
customers_begin db
check "update db" replaces shop_db --env-add TZ=UTC
period_recovers db

# ---- the books ---------------------------------------------------------------------------------------
customers_stop
prints_nothing "no request failed between these events" orders_failures 'after-*'
prints_nothing "none of $(orders_taken) acknowledged orders is lost" orders_lost
eventually 30 "the worker has shipped them all" shop_has_shipped_all
refuses "PostgreSQL wants the secret's password" "password authentication failed" \
    ctl exec -e PGPASSWORD=wrong shop_db.1 psql -h db -U shop -c 'SELECT 1'
finish
