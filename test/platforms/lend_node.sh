#!/bin/bash
# Copies this machine's Node.js into a system of debian_root.sh, whose own is too old for the tests. Only the C library is that system's.
#   test/platforms/lend_node.sh debian13|debian14
set -euo pipefail
cd "$(dirname "$0")/../.."
test/needs_node.sh
root=$(deploy/debian_root.sh "$1") node=$(node -p process.execPath) lent=/usr/local/lib/node
rm -rf "${root:?}$lent"
install -D "$node" "$root$lent/node"
ldd "$node" | awk '$3 ~ /^\// && $1 !~ /^lib(c|dl|m|pthread|rt)\.so/ { print $3 }' | xargs -r cp -L -t "$root$lent"
printf '#!/bin/sh\nLD_LIBRARY_PATH=%s exec %s/node "$@"\n' $lent $lent | install /dev/stdin "$root/usr/local/bin/node"
