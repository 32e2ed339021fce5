#!/bin/sh
# Entrypoint of the lab's PostgreSQL image. On an empty data directory it creates the database as the documentation of the
# official image describes: POSTGRES_USER, POSTGRES_DB, POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE, and *.sql files in
# /docker-entrypoint-initdb.d.
set -eu
[ "$1" = postgres ] || exec "$@"

# Root reads the file, because a secret may be readable by root only.
if [ -n "${POSTGRES_PASSWORD_FILE:-}" ]; then
    POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
    export POSTGRES_PASSWORD
    unset POSTGRES_PASSWORD_FILE
fi
if [ "$(id -u)" -eq 0 ]; then
    mkdir -p "$PGDATA"
    chown -R postgres:postgres "$PGDATA" /run/postgresql
    chmod 0700 "$PGDATA"
    exec gosu postgres "$0" "$@"
fi

if [ ! -s "$PGDATA/PG_VERSION" ]; then
    user=${POSTGRES_USER:-postgres}
    database=${POSTGRES_DB:-$user}
    echo "${POSTGRES_PASSWORD:?set POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE}" >/tmp/password
    initdb --username "$user" --pwfile /tmp/password --auth-local trust --auth-host scram-sha-256
    rm /tmp/password
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    # The temporary server has no TCP port, so that no client sees a database without its tables.
    pg_ctl --wait --options "-c listen_addresses=''" start
    [ "$database" = postgres ] || createdb --username "$user" "$database"
    for file in /docker-entrypoint-initdb.d/*.sql; do
        [ ! -e "$file" ] || psql --username "$user" --dbname "$database" --set ON_ERROR_STOP=1 --file "$file"
    done
    pg_ctl --wait --mode fast stop
fi
unset POSTGRES_PASSWORD
exec "$@"
