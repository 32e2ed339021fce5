# Defines the images for test/cluster/slow/compose_projects.sh: mariadb:lab, php:lab, wordpress:lab, node:lab and flask:lab, beside
# nginx, PostgreSQL, Redis and Python. Their volumes, users and stop signals are those of the official images.
# Sourced by ../build.sh.

PACKAGES+=(
    [curl]=curl
    [flask]='python3-flask python3-pymysql'
    [mariadb]='mariadb-server-core mariadb-client'
    [node]='nodejs npm node-express node-mysql node-redis'
    [php]='apache2-bin media-types libapache2-mod-php php-mysql php-xml'
    [wordpress]=wordpress
)
UNUSED+='|.*-dev|fonts-.*'
APACHE='"Cmd": ["apache2", "-DFOREGROUND"], "StopSignal": "SIGWINCH", "WorkingDir": "/var/www/html", "ExposedPorts": {"80/tcp": {}}'

# add_user NAME ID: a layer replaces whole files, so it repeats the users of the base.
add_user() {
    { cat "$work/base/etc/passwd" && echo "$1:x:$2:$2::/:/bin/false"; } >etc/passwd
    { cat "$work/base/etc/group" && echo "$1:x:$2:"; } >etc/group
}

set_up_curl() { :; }

# The layer lies on Python's, which has the rest.
set_up_flask() {
    mv usr/lib/python3/dist-packages .modules
    rm -r ./*
    mkdir -p usr/lib/python3
    mv .modules usr/lib/python3/dist-packages
}

set_up_mariadb() {
    add_user mysql 997
    install -D -m 0755 "$here/projects/mariadb-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
    install -d -o 997 -g 997 run/mysqld var/lib/mysql
    ln -sf mariadb-admin usr/bin/mysqladmin
    printf '%s\n' '[mariadbd]' skip-name-resolve datadir=/var/lib/mysql >etc/mysql/my.cnf
}

set_up_node() { add_user node 1000; }

set_up_php() {
    local settings=(etc/php/*/apache2)
    add_user www-data 33
    install -D -m 0644 "$here/projects/apache2.conf" etc/apache2/apache2.conf
    install -d -m 1777 -o 33 -g 33 var/www/html
    ln -sr usr/lib/apache2/modules/libphp?*.so usr/lib/apache2/modules/libphp.so
    { echo zend_extension=opcache && printf 'extension=%s\n' ctype fileinfo mysqlnd mysqli xml dom; } >"${settings[0]}/php.ini"
}

# The layer lies on PHP's, and keeps only WordPress with the files that it links to.
set_up_wordpress() {
    find usr/share/wordpress \( -lname '/*' -o -xtype l \) -delete
    cp -rL usr/share/wordpress .wordpress
    rm -r ./*
    install -D -m 0755 "$here/projects/wordpress-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
    mkdir usr/src
    mv .wordpress usr/src/wordpress
    cp "$here/projects/wp-config.php" usr/src/wordpress/
}

mariadb_image() {
    image mariadb 'base mariadb' '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["mariadbd"],
        "Volumes": {"/var/lib/mysql": {}}, "ExposedPorts": {"3306/tcp": {}}}'
}

wordpress_image() {
    image wordpress 'base php wordpress' '{'"$APACHE"', "Entrypoint": ["docker-entrypoint.sh"], "Volumes": {"/var/www/html": {}}}'
}

images() {
    # With `user: postgres`, the entrypoint cannot change the owner itself.
    chown -R 999:999 "$work"/postgres/{run,var/lib}/postgresql
    pack postgres
    common_images
    image nginx-curl 'base nginx curl' "$(jq '.config | del(.Env)' "$work/nginx.json")"
    image flask 'base python flask curl' '{"Cmd": ["python3"]}'
    image node 'base node' '{"Cmd": ["node"], "Env": ["NODE_PATH=/usr/share/nodejs", "NPM_CONFIG_UPDATE_NOTIFIER=false"]}'
    mariadb_image
    image php 'base php' "{$APACHE}"
    wordpress_image
}
