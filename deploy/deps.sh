#!/bin/sh
# Installs the Debian packages given as arguments, if any is missing. It uses sudo only when there is work.
missing=
for p in "$@"; do
    [ "$p" != docker.io ] || ! command -v dockerd >/dev/null || continue # Docker's own package would make way for it
    [ "$p" != docker-cli ] || ! command -v docker >/dev/null || continue
    [ "$p" != nodejs ] || ! command -v node >/dev/null || continue # Debian's packages conflict with those of other sources.
    [ "$p" != npm ] || ! command -v npm >/dev/null || continue
    dpkg-query -W -f '${Status}' "$p" 2>/dev/null | grep -q 'ok installed' || missing="$missing $p"
done
[ -z "$missing" ] && exit 0
if [ "$(id -u)" -ne 0 ]; then
    # shellcheck disable=SC2086 # a list of names
    command -v sudo >/dev/null && echo "This runs sudo to install:$missing" >&2 && sudo "$0" $missing && exit 0
    # Plain apt would start the packages' services, and could remove another engine.
    echo "missing packages; run as root: $0$missing" >&2
    exit 1
fi
# apt fails at once if another apt runs, and parts of `make check-all` install packages at the same time.
exec 9>/var/lib/apt/skep-deps.lock && flock 9
echo "installing:$missing"
# A package's service must not start here: policy-rc.d answers 101 = "not allowed" while we install.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
    printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy
    trap 'rm -f $policy' EXIT INT TERM HUP
fi
export DEBIAN_FRONTEND=noninteractive
# shellcheck disable=SC2086
{ apt-get update -q && apt-get install -q -y --no-remove --no-install-recommends $missing; } >/tmp/skep-deps.log 2>&1 9>&- || {
    tail -n 20 /tmp/skep-deps.log >&2
    echo "installing failed; the whole log is /tmp/skep-deps.log" >&2
    exit 1
}
