#!/bin/sh
# alone.sh FOLDER: runs providers.py on loopback, and makes it the name server and the only trusted one.
# The caller must have a network namespace and a mount namespace of its own.
set -eu
ip link set lo up
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=providers -keyout "$1/key.pem" -out "$1/cert.pem" \
    -addext "subjectAltName=$(cat "$(dirname "$0")/names")" 2>/dev/null
echo nameserver 127.0.0.1 >"$1/resolv.conf"
mount --bind "$1/resolv.conf" /etc/resolv.conf
mount --bind "$1/cert.pem" /etc/ssl/certs/ca-certificates.crt
exec "$(dirname "$0")/providers.py" 127.0.0.1 "$1" "$1/cert.pem" "$1/key.pem"
