# Defines wordpress:lab and mariadb:lab, with the volumes, users and stop signals of the official images.
# Sourced by test/cluster/images/build.sh.
blog=$(dirname "${BASH_SOURCE[0]}")
PACKAGES=(
    [mariadb]='mariadb-server-core mariadb-client'
    [php]='apache2-bin media-types libapache2-mod-php php-mysql php-xml'
    [wordpress]=wordpress
)
UNUSED+='|.*-dev|fonts-.*'

# add_user NAME ID: a layer replaces whole files, so it repeats the users of the base.
add_user() {
    { cat "$work/base/etc/passwd" && echo "$1:x:$2:$2::/:/bin/false"; } >etc/passwd
    { cat "$work/base/etc/group" && echo "$1:x:$2:"; } >etc/group
}

set_up_mariadb() {
    add_user mysql 997
    install -D -m 0755 "$blog/mariadb-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
    install -d -o 997 -g 997 run/mysqld var/lib/mysql
    ln -sf mariadb-admin usr/bin/mysqladmin
    printf '%s\n' '[mariadbd]' skip-name-resolve datadir=/var/lib/mysql >etc/mysql/my.cnf
}

set_up_php() {
    local settings=(etc/php/*/apache2)
    add_user www-data 33
    install -D -m 0644 "$blog/apache2.conf" etc/apache2/apache2.conf
    install -d -m 1777 -o 33 -g 33 var/www/html
    ln -sr usr/lib/apache2/modules/libphp?*.so usr/lib/apache2/modules/libphp.so
    { echo zend_extension=opcache && printf 'extension=%s\n' ctype fileinfo mysqlnd mysqli xml dom; } >"${settings[0]}/php.ini"
}

# The layer lies on PHP's, and keeps only WordPress with the files that it links to.
set_up_wordpress() {
    find usr/share/wordpress \( -lname '/*' -o -xtype l \) -delete
    cp -rL usr/share/wordpress .wordpress
    rm -r ./*
    install -D -m 0755 "$blog/wordpress-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
    mkdir usr/src
    mv .wordpress usr/src/wordpress
    cp "$blog/wp-config.php" usr/src/wordpress/
}

images() {
    image mariadb 'base mariadb' '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["mariadbd"],
        "Volumes": {"/var/lib/mysql": {}}, "ExposedPorts": {"3306/tcp": {}}}'
    image wordpress 'base php wordpress' '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["apache2", "-DFOREGROUND"],
        "StopSignal": "SIGWINCH", "WorkingDir": "/var/www/html", "Volumes": {"/var/www/html": {}}, "ExposedPorts": {"80/tcp": {}}}'
}
