# Defines wordpress:lab and mariadb:lab. Sourced by test/cluster/images/build.sh.
. "$here/projects/images.sh"
inputs+=("$here"/projects/*)
PACKAGES=([mariadb]=${PACKAGES[mariadb]} [php]=${PACKAGES[php]} [wordpress]=${PACKAGES[wordpress]})

images() {
    mariadb_image
    wordpress_image
}
