#!/bin/sh
# Entrypoint of the lab's Redis image. As in the official image, the server runs as the user redis and accepts clients
# of other hosts without a password.
set -eu
[ "$1" = redis-server ] || exec "$@"
if [ "$(id -u)" -eq 0 ]; then
    chown -R redis:redis /data
    exec gosu redis "$0" "$@"
fi
exec "$@" --protected-mode no
