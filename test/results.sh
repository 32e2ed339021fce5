# Records which tests have passed on which source, so that a long run can continue where it stopped. Sourced.
# A record is a file that only grows. Its lines have a source, a name, and the numbers that passed, failed and were skipped.

# These variables change what a test tries, so a pass with one of them says nothing about a run without it.
RESULT_SETTINGS='(PROOF|LAB|UNIT|FUZZ|CHAOS|TORTURE)_[A-Z_]*|SKEP_(BUILD[_a-z0-9]*|PACKAGE|[A-Z_]*SEEDS?)|(DEMO_|UI_)?STEPS'
RESULT_SETTINGS+='|(MIX_)?SEEDS?|EVENTS|MONTHS|ROUNDS|FAULTS|BACKUPS|REFRESHES|PAGES|PROJECTS|FROM_RELEASE|CC|(C|CPP|LD)FLAGS'

# results_source: names the commit, with a digest of uncommitted changes. Fails if the current folder is not the top of a clone.
results_source() (
    set -o pipefail
    [ -e .git ] && commit=$(git rev-parse --short=8 HEAD) && changed=$(git status --porcelain -uall) || exit
    [ -n "$changed" ] || { echo "$commit" && exit; }
    digest=$({ git diff --binary --no-ext-diff HEAD && git ls-files -oz --exclude-standard | xargs -0r sha1sum --; } | sha1sum) &&
        echo "$commit with changes ${digest:0:8}"
) 2>/dev/null

# results_open FILE: sets `results`, unless the source has no name, and `tested`, which adds the settings to that name.
results_open() {
    results_tree=$PWD
    results_began=$(results_source) && mkdir -p "${1%/*}" && touch "$1" && results=$(realpath "$1") || return
    tested=$results_began$(env | grep -E "^($RESULT_SETTINGS)=." | sort | sed 's/^/, /' | tr -d '\n\t')
}

# results_passed NAME: prints how many tests passed, if its latest run on this source neither failed nor skipped any.
results_passed() {
    [ -n "${results:-}" ] && tested=$tested awk -F '\t' -v name="$1" '
        $1 "" == ENVIRON["tested"] "" && $2 == name { passed = $4 + $5 == 0 ? $3 : 0 }
        END { if (!passed) exit 1; print passed }' "$results"
}

# results_add NAME PASSED FAILED SKIPPED: a run during which the source has changed counts for neither version. That
# lasts until the next `resumable`, even if the change is undone, because the programs may have been built from it.
results_add() {
    [ -n "${results:-}" ] || return 0
    local on=$tested
    [ "$(cd "$results_tree" && results_source)" = "$results_began" ] || touch "$results.changed"
    [ ! -e "$results.changed" ] || on='a source that changed during the run'
    printf '%s\t%s\t%d\t%d\t%d\n' "$on" "$@" >>"$results"
}

# results_report [NAME...]: prints the latest result of each name, preferring this source, and the given names that have none.
# It also names what passed only after a failure on the same source, because that is a race to repair.
results_report() {
    [ -n "${results:-}" ] || return 0
    tested=$tested awk -F '\t' -v expected="$*" '
        function list(verdict, name) { names[verdict] = names[verdict] " " name; count[verdict]++ }
        !($2 in on) { order[++n] = $2 }
        on[$2] "" == ENVIRON["tested"] "" && $1 "" != on[$2] "" { next }
        $4 { has_failed[$1, $2] = 1 }
        { on[$2] = $1
          verdict_of[$2] = $4 ? "not passed" : !$3 ? "not run" : has_failed[$1, $2] ? "passed only at a later attempt" : $5 ? "passed with skips" : "passed" }
        END { for (i = 1; i <= n; i++) list(verdict_of[order[i]] " on " on[order[i]], order[i])
              wanted = split(expected, name, " ")
              for (i = 1; i <= wanted; i++) if (!(name[i] in on)) list("never run in this clone", name[i])
              for (v in names) print v " (" count[v] "):" names[v] }' "$results" | sort -r | fold -sw 140
}
