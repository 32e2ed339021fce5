#!/bin/bash
# Builds the images nginx:lab, postgres:lab, redis:lab, python:lab and shop:lab (deploy/examples/shop) from the packages
# of this machine's Debian release, and prints the path of their archive. The packages come from apt's configured
# sources and are unpacked, not installed. The archive is cached in SKEP_LAB_CACHE until a file that it is made from
# changes; removing the cache brings newer packages. `build.sh FOLDER` builds the images of FOLDER/images.sh instead.
set -euo pipefail
shopt -s inherit_errexit
umask 022
here=$(cd "$(dirname "$0")" && pwd)
app=$here/../../../deploy/examples/shop/app
cache=${SKEP_LAB_CACHE:-/var/cache/skep-lab}
arch=$(dpkg --print-architecture)
EPOCH=1704067200 # of every file, so that equal packages give equal images
SYSTEM_PATH=/usr/local/bin:/usr/sbin:/usr/bin

BASE='busybox gosu libc-bin netbase openssl tzdata'
declare -A PACKAGES=(
    [nginx]=nginx
    [postgres]=postgresql
    [redis]=redis-server
    [python]='python3 gunicorn python3-psycopg python3-psycopg-pool python3-redis'
)
# Dependencies that only installation scripts, init systems and PostgreSQL's JIT compiler use: two thirds of the bytes.
UNUSED='perl.*|libperl.*|lib.*-perl|libllvm.*|libz3.*|dpkg|tar|debconf|ucf|usrmerge|adduser|passwd|login.defs|libpam-.*'
UNUSED+='|init-system-helpers|sysvinit-utils|locales|libc-l10n|iproute2|ssl-cert|postgresql(-client)?-common.*'

# ---- packages ------------------------------------------------------------------------------------

apt_options=(-qq -o Dir::State::status=/dev/null -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=
    -o APT::Sandbox::User=root -o Acquire::Retries=3)

# closure PACKAGE...: prints the packages and all that they depend on, as apt would install them on an empty system.
closure() {
    apt-get "${apt_options[@]}" -o "Dir::Cache::pkgcache=$work/apt.bin" --simulate --no-install-recommends install "$@" |
        awk '$1 == "Inst" { print $2 }' | grep -vxE "$UNUSED" | sort
}

# download: writes the list of packages of each layer, and fetches them all. Has no `set -e`: its caller tests it.
download() {
    local name
    rm -f "$work/apt.bin"
    # shellcheck disable=SC2086
    closure $BASE >"$work/base.list" || return 1
    for name in "${!PACKAGES[@]}"; do
        # shellcheck disable=SC2086
        closure $BASE ${PACKAGES[$name]} | comm -23 - "$work/base.list" >"$work/$name.list" || return 1
    done
    mkdir -p "$work/debs"
    (cd "$work/debs" && sort -u "$work"/*.list | xargs apt-get "${apt_options[@]}" -o "Dir::Cache::pkgcache=$work/apt.bin" download)
}

# The machine's package lists may be missing, or name versions that the mirror has dropped. Fresh ones go into the
# work folder, which leaves the machine as it was.
download_with_fresh_lists() {
    mkdir -p "$work/lists/partial"
    apt_options+=(-o "Dir::State::lists=$work/lists")
    apt-get "${apt_options[@]}" update || true # a source that fails may not be needed
    download
}

# unpack LAYER: unpacks its packages into $work/LAYER. Debian 12 has files in both /lib and /usr/lib, hence the links.
unpack() {
    local root=$work/$1 dir package
    for dir in bin sbin lib lib64; do
        mkdir -p "$root/usr/$dir"
        ln -s "usr/$dir" "$root/$dir"
    done
    while read -r package; do
        dpkg-deb --fsys-tarfile "$work/debs/${package}_"*.deb |
            tar -x -C "$root" --keep-directory-symlink --exclude=./usr/share/{doc,man,info,locale,lintian} \
                --exclude=./usr/share/zoneinfo/{posix,right} --exclude='./usr/lib/*/gconv' \
                --exclude='./usr/lib/postgresql/*/lib/'{bitcode,'llvmjit*'}
    done <"$work/$1.list"
}

# ---- layers: what installation scripts and the official images would set up ----------------------

set_up_base() {
    local applet
    mkdir -p dev proc sys run root var/log usr/local/bin
    mkdir -m 1777 -p tmp
    ln -s ../run var/run
    ln -s /usr/share/zoneinfo/Etc/UTC etc/localtime
    for applet in $(chroot . /usr/bin/busybox --list); do
        [ -e "usr/bin/$applet" ] || [ -e "usr/sbin/$applet" ] || ln -s busybox "usr/bin/$applet"
    done
    printf '%s\n' root:x:0:0::/root:/bin/sh nginx:x:101:101::/:/bin/false redis:x:998:998::/data:/bin/false \
        postgres:x:999:999::/var/lib/postgresql:/bin/sh nobody:x:65534:65534::/:/bin/false >etc/passwd
    printf '%s\n' root:x:0: nginx:x:101: redis:x:998: postgres:x:999: nogroup:x:65534: >etc/group
    echo 'hosts: files dns' >etc/nsswitch.conf
}

set_up_nginx() {
    cp "$here/nginx.conf" etc/nginx/nginx.conf
    echo 'server { listen 80; root /usr/share/nginx/html; }' >etc/nginx/conf.d/default.conf
    ln -s /dev/stdout var/log/nginx/access.log
    ln -s /dev/stderr var/log/nginx/error.log
}

set_up_postgres() {
    local program
    install -D -m 0755 "$here/postgres-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
    for program in usr/lib/postgresql/*/bin/*; do ln -s "/$program" usr/local/bin/; done
    mkdir -p run/postgresql var/lib/postgresql/data docker-entrypoint-initdb.d
}

set_up_redis() {
    install -D -m 0755 "$here/redis-entrypoint.sh" usr/local/bin/docker-entrypoint.sh
    mkdir data
}

# Psycopg finds libpq through the linker's cache. Python would compile its modules at each start of a container, so
# those in use are compiled here, after the sources have got the time that the compiled files record. Both need the base
# layer's files, which are linked in for that time.
set_up_python() {
    cp -aln "$work/base/." . || [ -e usr/bin/busybox ] # some versions of cp fail for files that they skip
    ln -s python3 usr/bin/python
    find . -name '*.py' -exec touch -h -d "@$EPOCH" {} +
    : >dev/null # Python opens it to run ldconfig
    env -i PATH=$SYSTEM_PATH "$(command -v chroot)" . /bin/sh -ec 'ldconfig; rm -rf /var/cache/ldconfig
        python3 -c "import gunicorn.app.wsgiapp, gunicorn.glogging, gunicorn.workers.gthread, psycopg_pool, redis, wsgiref.types, encodings.idna"'
    rm dev/null
    find . -type f -links +1 -exec sh -c 'for f; do [ ! "$f" -ef "$0/$f" ] || rm "$f"; done' "$work/base" {} +
}

# pack LAYER: writes $work/LAYER.layer.
pack() {
    tar -C "$work/$1" --sort=name --mtime="@$EPOCH" --numeric-owner -cf "$work/$1.layer" .
    sha256sum <"$work/$1.layer" | cut -d ' ' -f 1 >"$work/$1.sha256"
}

layer() {
    unpack "$1"
    (cd "$work/$1" && "set_up_$1")
    pack "$1"
}

# ---- images --------------------------------------------------------------------------------------

# image NAME 'LAYER...' CONFIG: writes its configuration and its entry of the manifest. CONFIG is JSON, as in `docker image inspect`.
image() {
    local name=$1 layer files=() ids=()
    for layer in $2; do
        files+=("$layer.layer")
        ids+=("sha256:$(<"$work/$layer.sha256")")
    done
    jq -n --arg arch "$arch" --arg path "PATH=$SYSTEM_PATH" --argjson config "$3" \
        '{architecture: $arch, os: "linux", created: "2024-01-01T00:00:00Z",
          config: ($config | .Env += [$path, "LANG=C.UTF-8"]), rootfs: {type: "layers", diff_ids: $ARGS.positional}}' \
        --args "${ids[@]}" >"$work/$name.json"
    jq -n --arg name "$name" '{Config: "\($name).json", RepoTags: ["\($name):lab"], Layers: $ARGS.positional}' \
        --args "${files[@]}" >"$work/$name.manifest"
}

redis_image() {
    image redis 'base redis' '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["redis-server"], "WorkingDir": "/data",
        "Volumes": {"/data": {}}, "ExposedPorts": {"6379/tcp": {}}}'
}

common_images() {
    image nginx 'base nginx' '{"Cmd": ["nginx", "-g", "daemon off;"], "StopSignal": "SIGQUIT", "ExposedPorts": {"80/tcp": {}}}'
    image postgres 'base postgres' '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["postgres"], "StopSignal": "SIGINT",
        "Env": ["PGDATA=/var/lib/postgresql/data"], "Volumes": {"/var/lib/postgresql/data": {}}, "ExposedPorts": {"5432/tcp": {}}}'
    redis_image
    image python 'base python' '{"Cmd": ["python3"]}'
}

images() {
    local command
    common_images
    install -D -m 0644 -t "$work/shop/app" "$app"/*.py
    pack shop
    command=$(sed -n 's/^CMD //p' "$app/Dockerfile")
    image shop 'base python shop' '{"Cmd": '"$command"', "WorkingDir": "/app", "User": "nobody", "Env": ["PYTHONUNBUFFERED=1"]}'
}

build() {
    local name jobs=() job
    download 2>"$work/apt.log" || download_with_fresh_lists
    layer base
    for name in "${!PACKAGES[@]}"; do
        layer "$name" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job"; done
    images
    jq -s . "$work"/*.manifest >"$work/manifest.json"
    (cd "$work" && tar -cf images.tar ./*.json ./*.layer --transform 's|^\./||')
}

inputs=("$here"/*.* "$app/Dockerfile" "$app"/*.py)
if [ $# -gt 0 ]; then
    inputs=("$here"/*.* "$here/$1"/*.*)
    # shellcheck source=/dev/null
    . "$here/$1/images.sh"
    cache+=/${1##*/} # has its own lock, so that no lab waits for this longer build
fi
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$ID-${VERSION_CODENAME:-unknown}")
archive=$cache/$release-$arch-$(cat "${inputs[@]}" | sha256sum | cut -c 1-16).tar
mkdir -p "$cache"
# Labs that start together wait for one build. An archive appears by a rename, so it is never seen in part.
exec 9>"$cache/lock"
flock 9
if [ ! -e "$archive" ]; then
    rm -rf "$cache"/work.* # of builds that were killed
    find "$cache" -maxdepth 1 -name '*.tar' -mtime +7 -delete
    work=$(mktemp -d "$cache/work.XXXXXX")
    trap 'wait; rm -rf "$work"' EXIT
    build >&2
    mv "$work/images.tar" "$archive"
fi
touch "$archive" # archives are removed a week after their last use
echo "$archive"
