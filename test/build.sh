#!/bin/bash
# Builds on every core, and reports its progress on descriptor 3 instead of naming each file.
#   test/build.sh TARGET... [VARIABLE=VALUE...]
set -u -o pipefail
cd "$(dirname "$0")/.." || exit 1
{ : >&3; } 2>/dev/null || exec 3>&1
REPORT_S=10
. test/owner.sh
trap return_build_folder EXIT

progress() {
    local line count=0 next=$REPORT_S
    while IFS= read -r line; do
        case $line in
        '  CC '*) count=$((count + 1)) ;;
        '  LINK '*) continue ;;
        *) echo "$line" && continue ;;
        esac
        [ $SECONDS -ge $next ] || continue
        echo "   compiled $count of at most $total files ($SECONDS s)" >&3
        next=$((SECONDS + REPORT_S))
    done
}

# A calling make does not pass its job server on, so its number of jobs is repeated here.
jobs=$(nproc)
[[ ! " ${MAKEFLAGS:-}" =~ \ -j([0-9]+) ]] || jobs=${BASH_REMATCH[1]}
total=$(make -Bn "$@" 2>/dev/null | grep -c '  CC ')
MAKEFLAGS=$(sed -E 's/ (-j[0-9]*|--jobserver-[^ ]*)//g' <<<"${MAKEFLAGS:-}") make --no-print-directory -j"$jobs" "$@" 3>&- |
    { grep --line-buffered -vE 'is up to date\.$|Nothing to be done' || :; } | progress
