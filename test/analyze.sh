#!/bin/bash
# Runs the linters on what is new since BASE, by default the latest release. Older code gets no lint pass.
#   C       clang-tidy (bugprone, analyzer, performance) on new lines, in the product and in tests; and GCC 12 must still
#           parse the file (deploy/compiler.sh says why)
#   shell   shellcheck at every severity on new lines; `make tidy` checks all scripts for warnings and errors
#   Python  flake8 on new files, and mypy --strict on new files outside test/
#   YAML    yamllint on changed files of the playbook
#   JavaScript  eslint and tsc on the whole page of `ctl ui` (test/ui/lint.sh)
# A C file that had no finding is checked again only when what the compiler sees of it has changed (build/analyze).
# With CI=true every file is checked, which saves a fresh clone the comparison.
#   test/analyze.sh [FILE...]     only these files     BASE=COMMIT JOBS=N NODES=N
set -u
cd "$(dirname "$0")/.." || exit 2
. test/cluster/lib/releases.sh
base=${BASE:-$LATEST_RELEASE} jobs=${JOBS:-$(nproc)} clean=build/analyze
checks='-*,bugprone-*,clang-analyzer-*,performance-*'
checks+=',-bugprone-easily-swappable-parameters' # every function with two numbers
checks+=',-bugprone-reserved-identifier'         # _GNU_SOURCE and what the C library wants defined
checks+=',-performance-no-int-to-ptr'           # marks in pointers, on purpose
checks+=',-bugprone-assignment-in-if-condition,-bugprone-branch-clone' # as readable as the other way
checks+=',-bugprone-narrowing-conversions'       # char arithmetic, all of it
checks+=',-bugprone-implicit-widening-of-multiplication-result,-bugprone-sizeof-expression' # enums; arrays of pointers
checks+=',-clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling' # wants memcpy_s
checks+=',-clang-analyzer-optin.taint.*'         # does not know that strspn and the like stay inside a text that was read
checks+=',-clang-analyzer-optin.core.EnumCastOutOfRange' # a loop over an enum ends behind its last value
checks+=',-bugprone-multi-level-implicit-pointer-conversion' # wants a cast wherever an array of pointers is allocated or freed
checks+=',-bugprone-inc-dec-in-conditions'       # && and || fix the order, and the compiler warns where nothing does
source_flags=(-x c -I. -Ibuild/release/gen -D_GNU_SOURCE '-DSKEP_VERSION="0"')
flags=("${source_flags[@]}" -std=gnu23 -w)
flags+=(-D__builtin_c23_va_start=__builtin_va_start) # The analyzer does not know that C23's va_start fills the list.
# The steps that the analyzer explores per function. With clang's default of 225000, a large change takes half an hour.
flags+=(-Xclang -analyzer-config -Xclang "max-nodes=${NODES:-12000}")

for program in clang-22 clang-tidy-22 gcc-12 shellcheck flake8 mypy yamllint; do
    command -v $program >/dev/null || { echo "$program is missing (make deps)" && exit 1; }
done
if ! git rev-parse -q --verify "$base^{commit}" >/dev/null; then
    base=$(git rev-list --max-parents=0 HEAD 2>/dev/null | tail -n 1)
    [ -n "$base" ] && [ "$base" != "$(git rev-parse HEAD)" ] ||
        { echo "skipped: analyze: this copy has no history to compare with (a shallow clone?)" && echo "0 passed, 0 failed, 1 skipped" && exit 0; }
    echo "this copy does not reach back to the release: only what is new since $(git log -1 --format='%h %s' "$base")"
fi
mkdir -p $clean
# Files that moved are compared with what they were. A short header keeps less than half of its bytes when its includes
# and its guard change.
git diff -M30% -l0 --name-status --diff-filter=R "$base" | awk '{ print $3, $2 }' >$clean/moved

# new_lines FILE: [[first,last],…] as clang-tidy's filter takes them, without comments, includes, guards and the heads of tests.
new_lines() {
    local before
    if [ -z "$(git ls-files -- "$1")" ]; then # git diff does not show a file that was never added
        echo "[1,$(($(wc -l <"$1") + 1))]"
        return
    fi
    before=$(awk -v file="$1" '$1 == file { print $2 }' "$clean/moved")
    # shellcheck disable=SC2086
    git diff -U0 -M30% "$base" -- $before "$1" | awk -v c="$([[ $1 != *.[ch] ]] || echo 1)" '
        function flush() { if (first) printf "%s[%d,%d]", (count++ ? "," : ""), first, last; first = 0 }
        /^@@/ { flush(); split($3, at, /[+,]/); line = at[2]; next }
        /^\+\+\+/ || !/^\+/ { next }
        c && /^\+[ \t]*($|\/\*|\* |\*\/|#include|#(ifndef|define) SKEP_[A-Z0-9_]+_H$|(TEST|TEST_LOOP|FIXTURE|FILE_FIXTURE)\()/ { flush(); line++; next }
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
# analyze_c FILE: prints what GCC 12 refuses, or what clang-tidy finds in the new lines.
analyze_c() {
    local lines key='' old out rc
    lines=$(new_lines "$1")
    [ -n "$lines" ] || return 0
    ! old=$(git show "$base:$1" 2>/dev/null) || [ "$(code <"$1")" != "$(code <<<"$old")" ] || return 0
    # It takes an unknown word of C23, such as auto or static_assert, for an old-style declaration, and only warns.
    gcc-12 "${source_flags[@]}" -std=gnu2x -fsyntax-only -Werror=implicit "$1" 2>&1 ||
        { echo "$1: GCC 12, which compiles the packages for Debian 12, refuses this" && return; }
    case $1 in
    common/err.[ch] | common/folder.[ch] | agentd/networks/linux/pairs.[ch] | test/analyze.h) ;; # these define what analyze.h replaces
    *) flags+=(-include test/analyze.h) ;;
    esac
    # A test that cannot get a socket or a file fails at its first use.
    [[ $1 != test/* ]] || checks+=',-clang-analyzer-unix.StdCLibraryFunctions,-clang-analyzer-unix.Stream'
    if [ "${CI:-}" != true ]; then
        key=$clean/$( (echo "$checks ${flags[*]} $lines" && clang-22 "${flags[@]}" -E "$1") 2>&1 | sha1sum | cut -c 1-40)
        [ ! -e "$key" ] || return 0
    fi
    # Huge pages for malloc save page faults, which are slow in virtual machines.
    out=$(GLIBC_TUNABLES=glibc.malloc.hugetlb=1 clang-tidy-22 --quiet -checks="$checks" \
        -line-filter="[{\"name\":\"$1\",\"lines\":[$lines]}]" "$1" -- "${flags[@]}" 2>/dev/null)
    rc=$?
    out=$(possible <<<"${out//$PWD\//}")
    if grep -qE '(warning|error): ' <<<"$out"; then
        echo "$out"
    elif [ $rc -ne 0 ]; then
        echo "$1: clang-tidy ended with status $rc"
    elif [ -n "$key" ]; then
        touch "$key"
    fi
}
# analyze_shell FILE: prints what shellcheck finds in the new lines. Left out, as in test/tidy.sh: sourced files,
# variables that another file sets or uses, and lists that are split on purpose. Also left out: functions that are
# called by name (SC2317, SC2329), and scripts in single quotes for another shell (SC2016).
analyze_shell() {
    shellcheck -x -s bash -f gcc -e SC1090,SC1091,SC2154,SC2034,SC2046,SC2317,SC2329,SC2016 "$1" 2>&1 |
        awk -F : -v lines="$(new_lines "$1")" '
            BEGIN { gsub(/[][]/, "", lines); n = split(lines, edge, ",") }
            $2 !~ /^[0-9]+$/ { print; next }
            { for (i = 1; i < n; i += 2) if ($2 + 0 >= edge[i] && $2 + 0 <= edge[i + 1]) print }'
}
# analyze_python FILE: prints what flake8 and mypy find in a new file.
analyze_python() {
    local out
    ! git cat-file -e "$base:$1" 2>/dev/null && ! grep -q "^$1 " "$clean/moved" || return 0
    flake8 --max-line-length 120 "$1" 2>&1
    [[ $1 == test/* ]] || out=$(mypy --strict --no-error-summary --cache-dir "$clean/mypy/$1" "$1" 2>&1) || echo "$out"
}
analyze_yaml() {
    yamllint -f parsable -d '{extends: default, rules: {document-start: disable, line-length: {max: 140},
        comments: {min-spaces-from-content: 1}}}' "$1" 2>&1
}
# language FILE: prints c, shell, python or yaml, or nothing for any other file.
language() {
    case $1 in
    *.[ch]) echo c ;;
    *.sh) echo shell ;;
    *.py) echo python ;;
    deploy/ansible/*.yml) echo yaml ;;
    *) head -c 64 "$1" | sed -nE '1{s,^#!.*[/ ](ba)?sh\b.*,shell,p; s,^#!.*python.*,python,p}' ;;
    esac
}
# analyze FILE: prints what is found and a line that names the file, or nothing for a file that is clean.
analyze() {
    local out
    out=$("analyze_$(language "$1")" "$1")
    [ -z "$out" ] || printf '%s\nFAILED %s\n' "$out" "$1"
}
export -f analyze analyze_c analyze_shell analyze_python analyze_yaml language new_lines code possible
export base clean checks

files=()
while IFS= read -r file; do
    [ ! -f "$file" ] || [ -z "$(language "$file")" ] || files+=("$file")
done < <(if [ $# -gt 0 ]; then printf '%s\n' "$@"; else
    git diff --name-only --diff-filter=d "$base" && git ls-files -o --exclude-standard
fi)
# An array is not exported: every process is given the flags anew.
printf '%s\n' "${files[@]}" | xargs -r -P "$jobs" -I '{}' bash -c "$(declare -p flags source_flags); analyze '{}'" | tee $clean/found
[ "${PIPESTATUS[1]}" -le 123 ] || echo "FAILED a linter was killed, or could not run" | tee -a $clean/found
if [ $# -eq 0 ] || [[ $* == *.js* ]]; then
    files+=(ctl/ui/page)
    { test/ui/lint.sh 2>&1 || echo "FAILED ctl/ui/page"; } | tee -a $clean/found
fi
bad=$(grep -ac '^FAILED ' $clean/found)
echo "$((${#files[@]} - bad)) passed, $bad failed"
[ "$bad" -eq 0 ]
