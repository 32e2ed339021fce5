#!/bin/bash
# `make quick`: builds, and runs the linters on the changed files, the unit tests closest to them, and some seeds of the
# simulator. It is for the time between two edits; `make check` is for a finished change.
#   BASE=COMMIT   what to compare with (default: where this branch left main; the previous commit if nothing differs)
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
UNIT_TESTS_MAX=16 # a change in common/ or in the store concerns nearly all of them
jobs=$(nproc)

changed_since() { git diff --name-only --diff-filter=d "$1" -- && git ls-files -o --exclude-standard; }

mapfile -t sources < <(find test/unit test/integration -name 'test_*.c' | sort)

# named PATTERN: prints the unit tests whose name, without test_ and .c, matches the regular expression.
named() { printf '%s\n' "${sources[@]}" | grep "/test_$1\.c$"; }

# including TEXT: prints the unit tests that include a header whose path starts with TEXT.
including() { grep -lF "#include \"$1" "${sources[@]}"; }

# related_tests DISTANCE FILE: prints the unit tests at that distance from a C file.
related_tests() {
    local folder=${2%/*} stem=${2%.[ch]} helper
    case $1 in
    0) [[ $2 != test/@(unit|integration)/*/test_*.c ]] || echo "$2" ;;
    1) named "${stem##*/}" || named ".*_${stem##*/}" ;;
    2) including "$stem.h" ;;
    3) [ -e "$stem.h" ] || named "${folder##*/}.*" ;;
    4) [ -e "$stem.h" ] || including "$folder/" ;;
    5) grep -lF -e "#include \"$stem.h" -e "#include \"$folder/${folder##*/}.h" test/{lib,sim}/*.[ch] |
        while read -r helper; do including "${helper%.[ch]}.h"; done ;;
    6) [[ $folder == common || $folder == test/* ]] || including "$folder/" ;;
    esac
}

base=${BASE:-$(git merge-base HEAD main 2>/dev/null || git merge-base HEAD origin/main 2>/dev/null || echo HEAD)}
[ -n "${BASE:-}" ] || [ -n "$(changed_since "$base")" ] || base=HEAD~1
files=$(changed_since "$base") || exit 2
mapfile -t changed < <(printf %s "$files")
mapfile -t tests < <(for distance in {0..6}; do
    for file in "${changed[@]}"; do
        [[ $file != *.[ch] ]] || related_tests "$distance" "$file"
    done
done | awk '!seen[$0]++' | sed 's,^.*/\(.*\)\.c$,build/asan/unit/\1,')
echo "${#changed[@]} files changed since $(git log -1 --format=%h "$base"); ${#tests[@]} unit tests are related to them"
if [ ${#tests[@]} -gt $UNIT_TESTS_MAX ]; then
    echo "only the closest $UNIT_TESTS_MAX run here; make unit runs all"
    tests=("${tests[@]:0:UNIT_TESTS_MAX}")
fi

part build make -s -j"$jobs" programs sim || summary
[ ${#changed[@]} -eq 0 ] || part tidy test/tidy.sh "${changed[@]}"
[ ${#changed[@]} -eq 0 ] || part analyze env BASE="$base" test/analyze.sh "${changed[@]}"
if [ ${#tests[@]} -gt 0 ]; then
    part "unit build" make -s -j"$jobs" SAN=address,undefined "${tests[@]}" && part unit test/run_unit.sh "${tests[@]}"
fi
part sim build/release/sim --seeds 1..500 -j"$jobs"
summary
