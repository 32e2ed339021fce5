# PostgreSQL on a worker with the volume pgdata, under the load of a client on m1. The test removes $work.
work=$(mktemp -d)

# The client runs pgbench, and beside it logs "number time" for each row whose commit the server has acknowledged.
# Its date is busybox's, which has only whole seconds.
# shellcheck disable=SC2016
CLIENT='while :; do pgbench -n -c 2 -R 20 -T 3600 >/dev/null 2>&1; sleep 0.5; done &
        n=0; while :; do
            n=$((n + 1))
            ! timeout 5 psql -qc "INSERT INTO acks VALUES ($n)" 2>/dev/null || echo "$n $(date +%s)" >>/tmp/acks
            sleep 0.3
        done'
BALANCED='SELECT (SELECT sum(abalance) FROM pgbench_accounts) = ALL (ARRAY[(SELECT sum(tbalance) FROM pgbench_tellers),
          (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)])'

volume() { ctl volume inspect --format "$1" pgdata; }
holder() { volume '{{.Node}}'; }
other() { if [ "$1" = w1 ]; then echo w2; else echo w1; fi; }
in_db() { in_task db "$(holder)" "$@"; }
sql() { in_db psql -U postgres -Atc "$1"; }
serves() { in_db pg_isready -h 127.0.0.1; }
acks() { in_task client m1 cat /tmp/acks; }
acks_beyond() { [ "$(acks | wc -l)" -gt "$1" ]; }
flows() { eventually 60 "the client commits" acks_beyond $(($(acks 2>/dev/null | wc -l) + 2)); }
rests() { [ "$(ctl volume ls --filter name=pgdata --format '{{.Status}}')" = claimed ]; }
owners() { for h in w1 w2; do ! lab docker "$h" volume inspect pgdata >/dev/null 2>&1 || echo "$h"; done; }
one_owner() { [ "$(owners)" = "$(holder)" ]; }
start_db() {
    ctl service create -d --no-resolve-image --name db --network pg --constraint node.role==worker --env POSTGRES_PASSWORD=secret \
        --restart-delay 1s --mount type=volume,src=pgdata,dst=/var/lib/postgresql/data "$@" postgres:lab
}

# unpaused COMMAND...: repeats it if it meets the pause for a standby copy, in which the engine executes nothing.
unpaused() {
    local said status
    for _ in {1..60}; do
        said=$("$@" 2>&1)
        status=$?
        [[ $said =~ (paused container|is paused) ]] || break
        sleep 0.5
    done
    echo "$said"
    return $status
}

# verify [TIME]: the database has all rows that were acknowledged, or all up to that time.
verify() {
    acks | awk -v until="${1:-1e12}" -v from="${since:-0}" '$2 + 1 <= until && $2 > from { print $1 }' | sort >"$work/acked"
    unpaused sql 'SELECT n FROM acks' | sort >"$work/stored"
    check "rows were acknowledged: $(wc -l <"$work/acked")" test -s "$work/acked"
    prints_nothing "none is lost" comm -23 "$work/acked" "$work/stored"
    same "pgbench's balances agree" t "$(unpaused sql "$BALANCED")"
    check "pg_amcheck is clean" unpaused in_db pg_amcheck -U postgres --install-missing --heapallindexed postgres
}

# start_db_and_client [OPTION...]: the options are for the database.
start_db_and_client() {
    check "images from Debian's packages" lab debian-images || finish
    check "a network" ctl network create -d overlay pg
    check "a database" start_db "$@"
    eventually 120 "it serves" serves || finish
    check "pgbench's tables" in_db pgbench -U postgres -q -i -s 2 postgres
    check "a table for acknowledged rows" sql 'CREATE TABLE acks (n int PRIMARY KEY)'
    check "a client" ctl service create -d --no-resolve-image --name client --network pg --constraint node.hostname==m1 \
        --env PGHOST=db --env PGUSER=postgres --env PGPASSWORD=secret --env PGCONNECT_TIMEOUT=2 postgres:lab sh -c "$CLIENT"
    flows || finish
}
