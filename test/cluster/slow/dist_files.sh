#!/bin/bash
# The client of `make dist` runs on Red Hat's glibc 2.34 with no other library, and its `ctl ui` serves HTTPS with the usual keys.
# In `make proofs`, this test pays for the files that the other tests of `make dist` use.
#   PROOF_REBUILD=1  also checks that another builder gets the same bytes, which takes as long again
# lab: -m 1 -w 0
# seconds: 1000
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/conda.sh"
. "$here/lib/dist.sh"
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT

oldest_glibc() {
    local system=$work/system client program
    need_from_conda glibc sysroot_linux-64=2.34
    mkdir -p "$system"/{lib64,"Ann's tools",site}
    cp -L "$clients"/glibc/*/sysroot/lib64/{ld-linux-x86-64.so.2,libc.so.6,libm.so.6} "$system/lib64"
    tar -xf "$DIST"/skep-client_*_amd64.tar.gz --strip-components=1 -C "$system/Ann's tools"
    echo 'services: {web: {image: "web:${TAG:-1}"}}' >"$system/site/compose.yaml"
    client="/Ann's tools"
    says "the system has glibc 2.34" 'version 2\.34' chroot "$system" /lib64/libc.so.6
    says "ctl reads a project there" 'image: web:1' chroot "$system" "$client/bin/ctl" compose -f /site/compose.yaml config
    for program in skep-api skep-tar; do
        says_not "$program finds all that it needs" 'not found' \
            chroot "$system" /lib64/ld-linux-x86-64.so.2 --list "$client/libexec/skep/$program"
    done
}

ask() { lab exec m1 curl -sSi --noproxy '*' -m 120 --cacert "/run/$1.pem" -H "Authorization: Bearer ${address##*=}" "${@:3}" "${address%%/\?*}$2"; }

# The archive's libmicrohttpd has no TLS.
page_serves_https() {
    local kind key address
    lab exec m1 sh -c 'mkdir /run/client && tar -xz --strip-components=1 -C /run/client' <"$(echo "$DIST"/skep-client_*_amd64.tar.gz)"
    for kind in rsa P-256 P-384 P-521; do
        key=(ec -pkeyopt "ec_paramgen_curve:$kind")
        [ "$kind" != rsa ] || key=(rsa:2048)
        check "$kind: a certificate is made" lab exec m1 openssl req -x509 -nodes -newkey "${key[@]}" -subj /CN=page \
            -addext subjectAltName=IP:127.0.0.1 -keyout "/run/$kind.key" -out "/run/$kind.pem"
        lab exec m1 sh -c "setsid /run/client/bin/ctl ui --listen 127.0.0.1:0 --tls-cert /run/$kind.pem --tls-key /run/$kind.key >/run/$kind.out 2>&1 </dev/null &"
        eventually 30 "$kind: the server prints its address" lab exec m1 grep -q ^https "/run/$kind.out"
        address=$(lab exec m1 grep ^https "/run/$kind.out")
        says "$kind: the page is served" '</html>' ask "$kind" /
        says "$kind: TLS 1.2 works" '^HTTP/1.1 200' ask "$kind" /api/health --tls-max 1.2
    done
    refuses "a cipher without AEAD is refused" 'handshake failure' ask P-384 / --tls-max 1.2 --ciphers ECDHE-ECDSA-AES128-SHA
    refuses "another certificate's key is refused" 'does not fit' lab exec m1 timeout 60 /run/client/bin/ctl ui --tls-cert /run/rsa.pem --tls-key /run/P-256.key
}

# The builder has another folder, Debian root, time zone, umask and flags.
build_again() (
    umask 077
    git clone -q "file://$(realpath "$here/../..")" "$work/other clone" &&
        git -C "$work/other clone" checkout -q "$(sed -n '1s/.*commit //p' "$DIST/LIBRARIES")" &&
        env -u MAKEFLAGS -u MAKELEVEL SKEP_ROOTS="$work/roots" TZ=Pacific/Auckland CFLAGS=-O1 make -C "$work/other clone" dist
)

needs_dist
oldest_glibc
page_serves_https
says "the list names mbedTLS 3.6 and its licence" '^mbedtls +3\.6\..* Apache-2\.0' cat "$DIST/LIBRARIES"
for package in "$DIST"/*.deb; do
    says "${package##*/} makes backups with the system's libarchive, which has ACLs" libarchive13 dpkg-deb -f "$package" Depends
done
[ -n "${PROOF_REBUILD:-}" ] || finish
check "the commit builds a second time" build_again || finish
check "every file has the same bytes" diff -r "$DIST" "$work/other clone/build/dist"
finish
