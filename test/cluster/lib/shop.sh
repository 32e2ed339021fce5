# Deploys the example shop (deploy/examples/shop) in a lab and places orders in it. Sourced by the demo and by
# test_shop.sh, after ask.sh. The caller sets `orders` to an empty folder, which records every answer.

SHOP=$(cd "$here/../../deploy/examples/shop" && pwd)
SHOP_IMAGES=(NGINX_IMAGE=nginx:lab POSTGRES_IMAGE=postgres:lab REDIS_IMAGE=redis:lab PYTHON_IMAGE=python:lab)
export "${SHOP_IMAGES[@]}"
# A health check takes an emulated processor some seconds, so the shop's own settings would leave it no time for anything else.
SHOP_RARE_CHECKS='s/interval: 3s/interval: 30s/; s/start_interval: 1s/start_interval: 15s/; s/timeout: 10s/timeout: 2m/; s/start_period: 60s/start_period: 10m/'
# Most tests would only wait for the verdict on each release. They enable the mirror's line as they need it.
SHOP_UNPROTECTED='s/^x-skep: .*/# x-skep: {mirror: 1G}/'
customers=()
shop_url=http://shop.example.com:8080 # Requests name their host with --connect-to.

# The project is deployed from a copy on m1, whose files a step may change.
shop_copy() {
    lab exec m1 cp -r --no-preserve=mode "$SHOP" /run/shop && in_project sed -i "$SHOP_UNPROTECTED" compose.yaml || return
    [ -n "${LAB_VM:-}" ] || return 0
    # A virtual machine does not inherit this shell's variables.
    printf '%s\n' "${SHOP_IMAGES[@]}" | in_project tee .env >/dev/null && in_project sed -i "$SHOP_RARE_CHECKS" compose.yaml
}
in_project() { lab exec m1 env -C /run/shop "$@"; }
shop_up() { in_project ctl compose up -d --pull never --wait-timeout $((100 * ${PATIENCE:-3})) --scale front=2 "$@"; }
shop_enable_https() { in_project sed -i 's/# x-skep: {https:/x-skep: {https:/' compose.yaml && shop_url=https://shop.example.com; }
shop_set_login() { in_project sh -c "echo $1:$(new_password) >db-login.txt"; }

tasks_of() { ctl service ps -q --filter desired-state=running "$1" | sort; }
new_password() { od -An -N16 -tx1 /dev/urandom | tr -d ' '; }
shop_sql() { ctl exec shop_db.1 psql -U shop -Atc "$1"; }
shop_has_shipped_all() { [ "$(shop_sql 'SELECT count(*) FROM orders WHERE shipped_at IS NULL')" = 0 ]; }
shop_revision() { ctl stack history --format '{{.Revision}}' shop | sort -n | tail -n 1; }

# shop_logs_in_as ROLE: the API and the worker are connected to the database with this role, and with no other.
shop_logs_in_as() { [ "$(shop_sql "SELECT DISTINCT usename FROM pg_stat_activity WHERE usename <> 'shop'")" = "$1" ]; }

# shop_is_complete: every service but the migration has all its tasks, and none is on a node that is down.
shop_is_complete() {
    local services
    services=$(ctl stack services shop --format '{{.Name}} {{.Replicas}}') && echo "$services" &&
        ! grep -qvE '^shop_migrate | ([0-9]+)/\1$' <<<"$services"
}

# shop_avoids HOST: the shop is complete without this host.
shop_avoids() {
    local hosts
    hosts=$(ctl stack ps shop --filter desired-state=running --format '{{.Node}}') &&
        ! grep -qx "$1" <<<"$hosts" && shop_is_complete
}

# ---- customers -----------------------------------------------------------------------------------
# Answers are filed under a period, which names what is being done to the cluster. Each request has a connection of its
# own and is never repeated.

# customer HOST: orders through this host, up to ten times a second, or once a second in virtual machines.
customer() {
    local period rate=10/s
    [ -z "${LAB_VM:-}" ] || rate=1/s
    while read -r period <"$orders/period"; do
        lab exec client curl --silent --max-time 30 --rate $rate --header 'Connection: close' --data '{"item": "honey"}' \
            --write-out "status %{http_code} through $1 after %{time_total} s %{errormsg}\n" \
            --connect-to "::$1:" "$shop_url/orders#[1-10]" >>"$orders/$period.$1.log"
    done 2>/dev/null
}

# customers_start PERIOD HOST...: starts one customer for each host.
customers_start() {
    local host
    echo "$1" >"$orders/period"
    customer_hosts=("${@:2}")
    for host in "${customer_hosts[@]}"; do
        customer "$host" &
        customers+=($!)
    done
}

# customers_begin PERIOD: returns when every request of the previous period has ended.
customers_begin() {
    local host
    echo "$1" >"$orders/next" && mv "$orders/next" "$orders/period"
    for host in "${customer_hosts[@]}"; do
        until [ -e "$orders/$1.$host.log" ]; do
            kill -0 "${customers[@]}" || return 1
            sleep 0.1
        done
    done
}

customers_stop() {
    rm -f "$orders/period"
    [ ${#customers[@]} -eq 0 ] || wait "${customers[@]}"
    customers=()
}

# These read the requests of the periods that match a pattern, or of all.
orders_log() { find "$orders" -name "${1:-*}.*.log" -exec cat {} +; }
orders_taken() { orders_log "$@" | grep -c '^status 201 '; }
orders_failed() { orders_failures "$@" | wc -l; }
orders_failures() { orders_log "$@" | grep '^status ' | matches -v '^status 201 '; }

# orders_flow: the last ten requests of every customer in this period were acknowledged.
orders_flow() {
    local host
    for host in "${customer_hosts[@]}"; do
        [ "$(grep '^status ' "$orders/$(<"$orders/period").$host.log" | tail -n 10 | grep -c '^status 201 ')" -eq 10 ] || return 1
    done
}

# orders_lost: prints the acknowledged orders that PostgreSQL does not have.
orders_lost() {
    grep -q '^{"id": "' "$orders"/*.log || echo "no order was acknowledged"
    comm -23 <(sed -n 's/^{"id": "\([^"]*\)".*/\1/p' "$orders"/*.log | sort) <(shop_sql 'SELECT id FROM orders' | sort)
}

# period_holds PERIOD: ends the period, in which orders must have been taken and none refused. It needs test.sh.
period_holds() {
    customers_begin "after-$1"
    check "orders were taken: $(orders_taken "$1")" test "$(orders_taken "$1")" -gt 0
    prints_nothing "no request failed" orders_failures "$1"
}
