#!/bin/bash
# Builds and packs a release, inside the system that dist.sh has entered.
# Usage: build.sh COMMIT ITS-TIME ARCH...
set -euo pipefail
umask 022
. deploy/dist/archive.sh
. deploy/dist/image.sh
commit=$1 arches=("${@:3}")
export SOURCE_DATE_EPOCH=$2
version=$(sed -n 's/^VERSION := //p' Makefile)
out=$PWD/build/dist
stage=$(mktemp -d) # In the checkout, folders could inherit a group's bit or ACLs.
trap 'rm -rf "$stage"' EXIT
OLDEST_GLIBC=2.34
export ac_cv_func_arc4random_buf=no # libarchive would use this function of glibc 2.36.
# The hosts' systems update these, and keep their names from release to release.
SHARED=(libc6-dev libarchive-dev libcurl4-openssl-dev libmicrohttpd-dev libmnl-dev libnftables-dev libsystemd-dev libxxhash-dev zlib1g-dev)
declare -A CPU=([amd64]=x86_64 [arm64]=aarch64)

# pack FOLDER NAME...: prints a tar archive whose bytes depend only on the files' names, contents and modes.
pack() { tar -c --format=gnu --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -C "$@"; }

# A system that was made months ago must build what a new one builds, so it is updated, and other tools discard the objects.
install_tools() {
    local arch tools=(autoconf automake cmake dpkg-dev gcc libtool pkg-config protobuf-c-compiler python3 qemu-user-static)
    for arch in "${!CPU[@]}"; do
        dpkg --add-architecture "$arch"
        tools+=("${SHARED[@]/%/:$arch}")
        [ "$arch" = "$(dpkg --print-architecture)" ] || tools+=("gcc-${CPU[$arch]/_/-}-linux-gnu")
    done
    apt-get -qq update --error-on=any
    DEBIAN_FRONTEND=noninteractive apt-get -qq dist-upgrade >/dev/null
    deploy/deps.sh "${tools[@]}"
    dpkg-query -W | cmp -s - build/tools || rm -rf build/{amd64,arm64}
    dpkg-query -W >build/tools
}

check_portable() {
    local program glibc others
    for program; do
        glibc=$(readelf -V "$program" | grep -oP 'GLIBC_\K[\w.]+' | sort -V | tail -n 1)
        others=$(readelf -d "$program" | awk '/NEEDED/ && !/\[(libc\.|libm\.|ld-linux)/ { print $NF }')
        [ -z "$others" ] && printf '%s\n' "$glibc" $OLDEST_GLIBC | sort -CV && continue
        echo "${program##*/} may need only glibc $OLDEST_GLIBC, but needs glibc $glibc $others" >&2
        return 1
    done
}

# describe PREFIX ARCH: prints the file LIBRARIES.
describe() {
    echo "Skep $version, commit $commit"
    printf '\n%s\n' "These libraries are linked into the programs. Each is built from Debian 13's source package of that version."
    cat "$1/list"
    printf '\n%s\n' "On hosts, skep-gate contains the C library of Debian 12."
    printf '%-14s %-20s %s\n' glibc "$(dpkg-query -W -f '${Version}' "libc6-dev:$2")" LGPL-2.1+
    printf '\n%s\n' "Hosts use their system's libarchive and libmicrohttpd, and the other libraries on which their package depends." \
        "The licences' texts are in share/doc/skep/licences."
}

# build_for ARCH: makes the hosts' package, and the client's files in $stage/ARCH.
build_for() (
    arch=$1 triplet=${CPU[$1]}-linux-gnu prefix=$PWD/build/$1/libraries client=$stage/$1/skep-$version
    export CC=$triplet-gcc AR=$triplet-ar RANLIB=$triplet-ranlib
    ARCHIVE_UPDATED=1 deploy/dist/libraries.sh "$prefix" "$triplet"
    export DIST_DOCS=$client/share/doc/skep PKG_CONFIG_PATH=$prefix/lib/pkgconfig
    export PKG_CONFIG_LIBDIR=/usr/lib/$triplet/pkgconfig:/usr/share/pkgconfig
    install -D -m 0644 -t "$DIST_DOCS/licences" "$prefix"/licences/*
    cat /usr/share/doc/libc6/copyright /usr/share/common-licenses/LGPL-2.1 >"$DIST_DOCS/licences/glibc"
    describe "$prefix" "$arch" >"$DIST_DOCS/LIBRARIES"
    cp "$DIST_DOCS/LIBRARIES" "$out"

    echo "building Skep for $arch"
    # An installed header can be older than an object, so the flags tell make that a library has changed.
    CPPFLAGS="-isystem $prefix/include -DLIBRARIES_$(cat "$prefix"/built/* | sha256sum | cut -c 1-16)"
    MAKEFLAGS="-j$(nproc) -- B=build/$arch/skep ARCH=$arch BUILD_ROOT=$SKEP_ROOT DEBUG_INFO=-g0 PRECOMPILE=1"
    export CPPFLAGS MAKEFLAGS
    LDFLAGS="-s -L$prefix/lib" make -s client >/dev/null
    install -D -t "$client/bin" "build/$arch/skep/ctl"
    install -D -t "$client/libexec/skep" "build/$arch/skep"/skep-{api,tar}
    check_portable "$client"/{bin,libexec/skep}/*

    # Backups need the system's libarchive, which has ACLs. Its libmicrohttpd has TLS with every kind of key.
    mkdir -p "$prefix/system"
    ln -sf "/usr/lib/$triplet"/lib{archive,microhttpd}.so "$prefix/system"
    LDFLAGS="-L$prefix/system -L$prefix/lib" deploy/make_deb.sh "$version+linux" "$arch" "build/$arch/skep" "$out" >/dev/null
)

pack_client() {
    local client=$stage/$1/skep-$version
    dpkg-deb --fsys-tarfile "$out/skep_$version+linux_$1.deb" |
        tar -x -C "$client" --strip-components=2 ./usr/share/{skep/ansible,skep/x-skep.schema.json,man/man1,bash-completion,zsh,fish}
    install -D -m 0644 -t "$client/share/skep/packages" "$out"/*.deb
    pack "$stage/$1" "skep-$version" | gzip -n >"$out/skep-client_${version}_linux_$1.tar.gz"
}

rm -rf "$out"
mkdir -p "$out"
install_tools
archive_update
for arch in "${arches[@]}"; do build_for "$arch"; done
for arch in "${arches[@]}"; do
    echo "packing the client and its image for $arch"
    pack_image "$arch" # before the client gains what only the cluster commands need
    pack_client "$arch"
done
cp build/tools "$out/BUILD-TOOLS"
(cd "$out" && sha256sum -- *) >"$stage/SHA256SUMS"
mv "$stage/SHA256SUMS" "$out"
