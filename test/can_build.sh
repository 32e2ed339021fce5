#!/bin/bash
# Names all that the build lacks, on any distribution, before the compiler fails at the first of them.
#   test/can_build.sh PROTOC 'PKG-CONFIG NAME...' COMPILER [FLAG...]
set -u
missing=()
for program in "$1" "$3" pkg-config perl; do
    command -v "$program" >/dev/null || missing+=("$program")
done
for library in $2; do
    pkg-config --exists "$library" 2>/dev/null || missing+=("$library")
done
# These have no file for pkg-config.
for header in nng/nng.h mbedtls/ssl.h uthash.h; do
    echo "#include <$header>" | "${@:3}" -E -x c - >/dev/null 2>&1 || missing+=("${header%%[/.]*}")
done
echo 'int main(void) { return 0; }' | "${@:3}" -fno-sanitize=all -static -x c -o /dev/null - 2>/dev/null || missing+=(libc.a)
[ -e /usr/share/zoneinfo/Europe/Berlin ] || missing+=(tzdata)
[ ${#missing[@]} -gt 0 ] || exit 0
echo "The build cannot find: ${missing[*]}" >&2
echo "Install them with their headers, and run this again." >&2
exit 1
