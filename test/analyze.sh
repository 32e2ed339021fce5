#!/bin/bash
# Runs clang-tidy (bugprone, analyzer, performance) on the lines of the product that are new since BASE, the first
# release whose data is kept. A file that had no finding is looked at again only when what the compiler sees of it
# has changed (build/analyze). Arguments: only these files.   test/analyze.sh [FILE…]     BASE=COMMIT JOBS=N
set -u
cd "$(dirname "$0")/.." || exit 2
base=${BASE:-d892eec} jobs=${JOBS:-$(nproc)} clean=build/analyze
checks='-*,bugprone-*,clang-analyzer-*,performance-*'
checks+=',-bugprone-easily-swappable-parameters' # every function with two numbers
checks+=',-bugprone-reserved-identifier'         # _GNU_SOURCE and what the C library wants defined
checks+=',-performance-no-int-to-ptr'           # marks in pointers, on purpose
checks+=',-bugprone-assignment-in-if-condition,-bugprone-branch-clone' # as readable as the other way
checks+=',-bugprone-narrowing-conversions'       # char arithmetic, all of it
checks+=',-bugprone-implicit-widening-of-multiplication-result,-bugprone-sizeof-expression' # enums; arrays of pointers
checks+=',-clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling' # wants memcpy_s
flags=(-std=gnu11 -I. -Ibuild/release/gen -D_GNU_SOURCE '-DSKEP_VERSION="0"' -w -include test/analyze.h)

command -v clang-tidy >/dev/null || { echo "clang-tidy is missing (make deps)" && exit 1; }
if ! git rev-parse -q --verify "$base^{commit}" >/dev/null; then
    base=$(git rev-list --max-parents=0 HEAD 2>/dev/null | tail -n 1)
    [ -n "$base" ] && [ "$base" != "$(git rev-parse HEAD)" ] ||
        { echo "skipped: this copy has no history to compare with (a shallow clone?)" && echo "0 passed, 0 failed" && exit 0; }
    echo "this copy does not reach back to the release: only what is new since $(git log -1 --format='%h %s' "$base")"
fi
mkdir -p $clean
# Files that moved are compared with what they were.
git diff -M --name-status --diff-filter=R "$base" | awk '{ print $3, $2 }' >$clean/moved

# new_lines FILE: [[first,last],…] as clang-tidy's filter takes them, without comments and includes.
new_lines() {
    local before
    before=$(awk -v file="$1" '$1 == file { print $2 }' "$clean/moved")
    # shellcheck disable=SC2086
    git diff -U0 -M "$base" -- $before "$1" | awk '
        function flush() { if (first) printf "%s[%d,%d]", (count++ ? "," : ""), first, last; first = 0 }
        /^@@/ { flush(); split($3, at, /[+,]/); line = at[2]; next }
        /^\+\+\+/ || !/^\+/ { next }
        /^\+[ \t]*($|\/\*|\* |\*\/|#include)/ { flush(); line++; next }
        { if (!first) first = line; last = line++ }
        END { flush() }'
}
# code: the C text on standard input without comments and blanks.
code() { gcc -w -fpreprocessed -dD -E -P -x c - | tr -d ' \n\\'; }
# possible: the findings on standard input but those for which rc would have to be positive. It is 0 or an error.
possible() {
    awk 'function flush() { if (!(unequal && positive)) printf "%s", finding; finding = ""; unequal = positive = 0 }
         /: (warning|error): / { flush() }
         { finding = finding $0 "\n" }
         /.rc. is not equal to 0/ { unequal = 1 }
         /.rc. is >= 0/ { positive = 1 }
         END { flush() }'
}
# analyze FILE: prints what is found, and nothing for a file that is clean.
analyze() {
    local lines key out
    lines=$(new_lines "$1")
    [ -n "$lines" ] && [ "$(code <"$1")" != "$(git show "$base:$1" 2>/dev/null | code)" ] || return 0
    key=$clean/$( (echo "$checks $lines" && clang "${flags[@]}" -E "$1") 2>&1 | sha1sum | cut -c 1-40)
    [ ! -e "$key" ] || return 0
    out=$(clang-tidy --quiet -checks="$checks" -line-filter="[{\"name\":\"$1\",\"lines\":[$lines]}]" "$1" -- \
        "${flags[@]}" 2>/dev/null | sed "s,^$PWD/,," | possible)
    if grep -qE '(warning|error): ' <<<"$out"; then echo "$out"; else touch "$key"; fi
}
export -f analyze new_lines code possible
export base clean checks

[ $# -gt 0 ] || mapfile -t files < <(git diff --name-only --diff-filter=d "$base" -- \
    'managerd/*.c' 'agentd/*.c' 'ctl/*.c' 'common/*.c' ':!common/err.c' ':!common/pairs.c') # which define what analyze.h is about
[ $# -eq 0 ] || files=("$@")
# An array is not exported: every process is given the flags anew.
printf '%s\n' "${files[@]}" | xargs -P "$jobs" -I '{}' bash -c "$(declare -p flags); analyze '{}'" | tee $clean/found
bad=$(grep -aE '^[^ ]+:[0-9]+:[0-9]+: (warning|error): ' $clean/found | cut -d: -f1 | sort -u | wc -l)
echo "$((${#files[@]} - bad)) passed, $bad failed"
[ "$bad" -eq 0 ]
