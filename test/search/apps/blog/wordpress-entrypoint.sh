#!/bin/sh
# Entrypoint of the lab's WordPress image. As in the official image, the first start copies WordPress into the volume.
set -eu
if [ "$1" = apache2 ] && [ ! -e index.php ]; then
    # A project may have mounted its own files below this folder, read-only.
    cp -r /usr/src/wordpress/. .
    find . -path ./wp-content/mu-plugins -prune -o -exec chown www-data:www-data {} +
fi
exec "$@"
