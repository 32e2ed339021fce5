#!/bin/bash
# Copies the programs of a build on Debian 12 into a folder from which they also run on Debian 13. The libraries that
# differ between the releases go along. Runs on Debian 12.
#   test/platforms/bundle.sh BUILD FOLDER
set -euo pipefail
from=$1 to=$2
"$(dirname "$0")/../../deploy/deps.sh" patchelf
rm -rf "$to.new"
mkdir -p "$to.new/lib"
for tool in skep-gate wget udp_echo; do
    [ ! -e "$from/$tool" ] || cp "$from/$tool" "$to.new"
done
for program in managerd agentd ctl skep-api skep-tar; do
    ldd "$from/$program" | awk '$1 ~ /^lib(nng|mbed)/ { print $3 }' | xargs -r cp -L -t "$to.new/lib"
    # An RPATH, unlike a RUNPATH, also holds for the libraries that these libraries need.
    # shellcheck disable=SC2016
    patchelf --force-rpath --set-rpath '$ORIGIN/lib' --output "$to.new/$program" "$from/$program"
    chmod 0755 "$to.new/$program"
done
rm -rf "$to"
mv "$to.new" "$to"
