#!/bin/bash
# Times `make`, `make demo` and `make check`, each in a new clone of HEAD without cached images, beside `make` of 0.5.0.
set -u
cd "$(dirname "$0")/../.." || exit 1
. test/cluster/lib/releases.sh
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset MAKEFLAGS SKEP_BUILD

# seconds_of COMMIT ARGUMENT: prints how long make takes.
seconds_of() {
    rm -rf "$work"/{clone,cache} && git clone -qn . "$work/clone" && git -C "$work/clone" checkout -q "$1" || return
    local began=$SECONDS
    SKEP_LAB_CACHE=$work/cache env -C "$work/clone" make "$2" >"$work/log" 2>&1 || { tail -n 40 "$work/log" >&2 && return 1; }
    echo $((SECONDS - began))
}

head=$(git rev-parse HEAD) && make -s deps-demo deps-check || exit
base=$(MAKEFLAGS=WARNINGS=-Wall seconds_of "$RELEASE_0_5" -j"$(nproc)") || exit # without its -Werror
echo "make -j$(nproc) of 0.5.0: $base s"
for row in "-j$(nproc):0.7" demo:1.3 check:2; do
    took=$(seconds_of "$head" "${row%:*}") || exit
    printf 'make %s: %d s, %d.%02d times that (goal %s)\n' "${row%:*}" "$took" $((took / base)) $((100 * took / base % 100)) "${row#*:}"
done
