#!/bin/bash
# Builds the client's libraries as static ones, from the source packages in pins.txt. Only what has changed is built again.
#   CC=… AR=… RANLIB=… [CFLAGS=…] deploy/dist/libraries.sh PREFIX TRIPLET
# PREFIX/list names each with its version and licence, and PREFIX/licences has the texts.
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/dist/archive.sh
prefix=$(realpath -m "$1") triplet=$2
work=$prefix/work
export CFLAGS="${CFLAGS:--O2 -D_FORTIFY_SOURCE=2} -fPIC -fstack-protector-strong -ffile-prefix-map=$work=." PKG_CONFIG_LIBDIR=/nonexistent
MAKEFLAGS=-j$(nproc)
export MAKEFLAGS
case $triplet in *-linux-*) system=Linux ;; *) system=Darwin ;; esac

# CMake 4 refuses a project that asks for a version below 3.5, as jansson does, unless it is given that minimum.
with_cmake() {
    cmake -B out -DCMAKE_SYSTEM_NAME=$system -DCMAKE_SYSTEM_PROCESSOR="${triplet%%-*}" -DCMAKE_AR="$(command -v "$AR")" \
        -DCMAKE_RANLIB="$(command -v "$RANLIB")" -DCMAKE_INSTALL_PREFIX="$prefix" -DCMAKE_INSTALL_LIBDIR=lib \
        -DCMAKE_BUILD_TYPE=None -DBUILD_SHARED_LIBS=OFF -DCMAKE_POLICY_VERSION_MINIMUM=3.5 "$@"
    make -C out install
}

# Debian's patches change the times of files, which must not make the build look for the authors' autotools.
with_configure() {
    find . -exec touch -h -r configure {} +
    ./configure --host="$triplet" --prefix="$prefix" --disable-shared --disable-dependency-tracking "$@"
    make install
}

build_jansson() { with_cmake -DJANSSON_BUILD_DOCS=OFF -DJANSSON_EXAMPLES=OFF -DJANSSON_WITHOUT_TESTS=ON; }
# Only a workstation uses it, to pack folders, which have no ACLs. A host makes backups with its system's libarchive.
build_libarchive() {
    # Encrypted ZIP files, which Skep does not read, would need headers that only Apple's own tools have.
    [ $system = Linux ] || sed -i '/define .*_USE_Apple_CommonCrypto/d' libarchive/archive_{cryptor,hmac}_private.h
    with_configure --disable-{acl,bsdcat,bsdcpio,bsdtar,bsdunzip} --without-{bz2lib,expat,libb2,lz4,lzma,openssl,xml2,zlib,zstd}
}
build_libmicrohttpd() { with_configure --disable-{curl,dauth,doc,epoll,examples,https,tools} --enable-poll; }
build_libyaml() { autoreconf -i && with_configure; }
build_mbedtls() {
    printf '#define MBEDTLS_THREADING_%s\n' C PTHREAD >>include/mbedtls/mbedtls_config.h
    with_cmake -DENABLE_PROGRAMS=OFF -DENABLE_TESTING=OFF -DMBEDTLS_FATAL_WARNINGS=OFF
}
build_nng() { with_cmake -DNNG_TESTS=OFF -DNNG_TOOLS=OFF -DNNG_ENABLE_NNGCAT=OFF -DNNG_HAVE_ARC4RANDOM=0; } # glibc 2.34 lacks that.
build_pcre2() { with_cmake -DPCRE2_BUILD_PCRE2GREP=OFF -DPCRE2_BUILD_TESTS=OFF; }
build_protobuf-c() { with_configure --disable-protoc; }
build_uthash() { install -D -m 0644 -t "$prefix/include" src/*.h; }

# build NAME DSC: pins.sh has checked the files.
build() {
    rm -rf "$work"
    dpkg-source --no-check --no-copy -x "$2" "$work"
    cd "$work"
    "build_$1"
    # Debian's file only refers to the common licences, and other systems lack those.
    grep -o '/usr/share/common-licenses/[A-Za-z0-9.-]*[A-Za-z0-9]' debian/copyright >common || :
    sort -u common | xargs cat debian/copyright >"$prefix/licences/$1"
    rm -rf "$work"
}

deploy/deps.sh autoconf automake cmake debian-archive-keyring dpkg-dev libtool pkg-config python3
[ -n "${ARCHIVE_UPDATED:-}" ] || archive_update
deploy/dist/pins.sh fetch
# A library that is no longer named here must not be linked unlisted.
for built in "$prefix"/built/*; do
    declare -F "build_${built##*/}" >/dev/null || rm -rf "${prefix:?}"/{built,include,lib,licences}
done
mkdir -p "$prefix"/{licences,built}
: >"$prefix/list"
for name in $(compgen -A function build_ | cut -d _ -f 2); do
    pins=$(grep "^$name " deploy/dist/pins.txt) built=$prefix/built/$name
    dsc=$downloads/$(awk '$3 ~ /\.dsc$/ { print $3 }' <<<"$pins")
    recipe=$({ echo "$pins" && declare -f build "build_$name" with_cmake with_configure && echo "$CFLAGS" && $CC --version; } | sha256sum)
    if [ "$recipe" != "$(cat "$built" 2>/dev/null)" ]; then
        echo "building $(basename "$dsc" .dsc) for $triplet"
        rm -f "$built"
        build "$name" "$dsc" >"$prefix/log" 2>&1 & # In a condition, the function would not end at its first error.
        wait $! || { tail -n 20 "$prefix/log" >&2 && echo "$name did not build" >&2 && exit 1; }
        echo "$recipe" >"$built"
    fi
    licence=$(awk -v RS= '/^Files: *\*\n/' "$prefix/licences/$name" | sed -n 's/^License: //p' | grep .)
    printf '%-14s %-20s %s\n' "$name" "$(sed -n '/^Version: /{s///p;q}' "$dsc")" "$licence" >>"$prefix/list"
done
