#!/bin/sh
# Entrypoint of the lab's WordPress image. As in the official image, the first start copies WordPress into the volume.
set -eu
if [ "$1" = apache2 ] && [ ! -e index.php ]; then
    cp -r /usr/src/wordpress/. .
    chown -R www-data:www-data .
fi
exec "$@"
