# shellcheck shell=bash
# Times and medians, for the benchmarks that compare two ways in alternating rounds.
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
median() { xargs -n 1 <<<"$1" | sort -n | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }
# show_medians WHAT TIMES_A TIMES_B: each list is one word, in ms.
show_medians() {
    awk -v what="$1" -v a="$(median "$2")" -v b="$(median "$3")" \
        'BEGIN { printf "%s: %d ms, %d ms, ratio %.2f\n", what, a, b, a / b }'
}
