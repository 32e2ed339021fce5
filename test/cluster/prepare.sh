#!/bin/bash
# Builds the images and the latest release that cluster tests need. A test would otherwise build them itself, beside the
# labs of other tests.
set -u
here=$(cd "$(dirname "$0")" && pwd)
. "$here/lib/releases.sh"

"$here/images/build.sh" && build_latest_release
