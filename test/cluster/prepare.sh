#!/bin/bash
# Builds the images, the latest release and the virtual machines' disk that cluster tests need. A test would otherwise build
# them itself, beside the labs of other tests.
set -u
here=$(cd "$(dirname "$0")" && pwd)
. "$here/lib/releases.sh"

"$here/images/build.sh" && build_latest_release || exit
[ "$(dpkg --print-architecture)" != amd64 ] || "$here/machines/vm_disk.sh" node
