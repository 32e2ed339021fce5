#!/bin/sh
# Entrypoint of the lab's MariaDB image. On an empty data directory it creates the database as the documentation of the
# official image describes: MYSQL_ROOT_PASSWORD or MYSQL_ROOT_PASSWORD_FILE, MYSQL_DATABASE, MYSQL_USER and MYSQL_PASSWORD.
set -eu
case $1 in -*) set -- mariadbd "$@" ;; esac
[ "$1" = mariadbd ] || exec "$@"

if [ -n "${MYSQL_ROOT_PASSWORD_FILE:-}" ]; then
    MYSQL_ROOT_PASSWORD=$(cat "$MYSQL_ROOT_PASSWORD_FILE")
    export MYSQL_ROOT_PASSWORD
    unset MYSQL_ROOT_PASSWORD_FILE
fi
if [ "$(id -u)" -eq 0 ]; then
    chown -R mysql:mysql /var/lib/mysql
    exec gosu mysql "$0" "$@"
fi

if [ ! -d /var/lib/mysql/mysql ]; then
    : "${MYSQL_ROOT_PASSWORD:?set MYSQL_ROOT_PASSWORD or MYSQL_ROOT_PASSWORD_FILE}"
    mariadb-install-db --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve
    "$@" --skip-networking &
    until mariadb-admin -u root --silent ping; do
        kill -0 $!
        sleep 1
    done
    # The official image loads time zones here. A container that is killed meanwhile leaves a server without its users.
    sleep 10
    {
        echo "DELETE FROM mysql.global_priv WHERE User = 'root'; FLUSH PRIVILEGES;"
        echo "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$MYSQL_ROOT_PASSWORD' WITH GRANT OPTION;"
        [ -z "${MYSQL_DATABASE:-}" ] || echo "CREATE DATABASE $MYSQL_DATABASE;"
        [ -z "${MYSQL_USER:-}" ] || echo "GRANT ALL ON $MYSQL_DATABASE.* TO '$MYSQL_USER'@'%' IDENTIFIED BY '$MYSQL_PASSWORD';"
    } | mariadb -u root
    kill $!
    wait
fi
exec "$@"
