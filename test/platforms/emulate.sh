#!/bin/bash
# Runs a command while the kernel hands arm64 programs to qemu-user, so that they can start each other. Needs root.
#   test/platforms/emulate.sh COMMAND...
set -eu
[ "$(uname -m)" != aarch64 ] || exec "$@"
"$(dirname "$0")/../../deploy/deps.sh" qemu-user-static
table=$(mktemp -d)
name=skep-arm64-${table##*.}
mount -t binfmt_misc binfmt_misc "$table"
trap '[ ! -e "$table/$name" ] || echo -1 >"$table/$name"; umount "$table"; rmdir "$table"' EXIT
# Debian's own rule, under a name that no other run removes. Its flag F makes it work in other roots too.
sed -n "s/^:qemu-aarch64:/:$name:/p" /usr/lib/binfmt.d/qemu-aarch64.conf >"$table/register"
"$@"
