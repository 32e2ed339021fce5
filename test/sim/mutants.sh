#!/bin/bash
# Plants the bugs of test/sim/mutants.txt in a copy of the tree (build/mutants), one at a time, and counts the
# seeds that the simulator survives with each. Every bug must be found within SEEDS seeds, and the copy
# without any must pass. A bug named WRONG_* must lose no data until the gate for deleting is opened too.
# Arguments: the names to try, default all.
#   test/sim/mutants.sh [NAME…]       SEEDS=10000 EVENTS=5000 MONTHS=400 MIX_SEEDS=1000 JOBS=2
cd "$(dirname "$0")/../.." || exit 2
seeds=${SEEDS:-10000} events=${EVENTS:-5000} copy=build/mutants
plant="perl test/sim/plant.pl"

build() { make -s -C $copy -j"${JOBS:-2}" WARNINGS= "$1" >$copy/make.log 2>&1; }
# restore FILE...: the product's lines again; newer than what was built with the bug.
restore() { for f; do [ ! -f "$copy/$f.product" ] || { mv "$copy/$f.product" "$copy/$f" && touch "$copy/$f"; }; done; }
# mix [OPTION]: runs seeds until one fails, and reports that as the simulator does.
mix() {
    local first out last=${MIX_SEEDS:-1000}
    [ "$1" != --months ] || last=${MONTHS:-400}
    for ((first = 1; first <= last; first += 10)); do
        out=$($copy/build/release/mix "$@" --seeds "$first..$((first + 9))" -j"${JOBS:-2}") && continue
        sed -n 's/^  seed \([0-9]*\): /seed \1 failed: /p' <<<"$out"
        return 1
    done
}

# losses PROGRAM RANGE [OPTION]: prints the seeds that lose writes. A wrong decision may break other rules too.
losses() {
    "$1" "${@:3}" --seeds "$2" -j"${JOBS:-2}" 2>&1 |
        grep -v 'deletes its whole copy' | sed -nE 's/^  seed ([0-9]+): (V[1-4]|M1):/seed \1 failed: \2:/p'
}

# own_loss [OPTION]: prints the first seed that loses writes, but not with GATE_OPEN alone.
own_loss() {
    local seed loss
    for ((seed = 1; seed <= ${MIX_SEEDS:-1000}; seed++)); do
        loss=$(losses $copy/build/release/mix "$seed..$seed" "$@")
        [ -z "$loss" ] || [ -n "$(losses $copy/mix-open "$seed..$seed" "$@")" ] || { echo "$loss" && return; }
    done
}

program_of() { if [[ $1 =~ ^(BACKUP|FLOATING|LOSS|MIRROR|PROJECT|RELEASE|WRONG)_ ]]; then echo mix; else echo sim; fi; }

programs=()
[ $# -gt 0 ] || programs=(sim mix)
for name; do
    programs+=("$(program_of "$name")")
    $plant list | grep -q "^$name " || { echo "there is no bug $name" >&2 && exit 2; }
done
# The product as it was built, with the ages of its files: only what a bug touches is built again.
$plant check && make -s -j"${JOBS:-2}" "${programs[@]}" || exit 2
rm -rf $copy && mkdir -p $copy/build || exit 2
git ls-files -co --exclude-standard | while read -r f; do [ ! -f "$f" ] || echo "$f"; done |
    xargs -d '\n' cp -p --parents -t $copy
cp -a build/release $copy/build/
plant="perl $copy/test/sim/plant.pl" # the tree may change meanwhile
if [ $# -eq 0 ]; then
    $copy/build/release/sim --seeds 1..500 --events "$events" | tail -n 1
    [ "${PIPESTATUS[0]}" -eq 0 ] || { echo "seeds fail without a planted bug" && exit 1; }
    mix --months || { echo "months fail without a planted bug" && exit 1; }
    mix --mirrors || { echo "mirrors fail without a planted bug" && exit 1; }
    mix --releases || { echo "releases fail without a planted bug" && exit 1; }
fi

if [[ $# -eq 0 || " $*" == *" WRONG_"* ]]; then
    files=$($plant plant GATE_OPEN $copy) && build mix && cp $copy/build/release/mix $copy/mix-open || exit 2
    restore "$files"
fi

missed=0 found=0
while read -r name text; do
    [ $# -eq 0 ] || [[ " $* " == *" $name "* ]] || continue
    [ "$name" != GATE_OPEN ] || continue
    files=$($plant plant "$name" $copy) || exit 2
    build "$(program_of "$name")" || { echo "$name does not build:" && head -n 20 $copy/make.log && exit 2; }
    kind=()
    [[ $files != *managerd/host/core/membership* && $files != *managerd/consensus/replica/peer_addresses* ]] || kind=(--kind hosts) # no other seeds run that code
    [[ $name != SLOW_* ]] || kind=(--kind skep) # only those overload a converged cluster
    case $name in
    BACKUP_*) out=$(mix --months 2>&1) ;;
    WRONG_*)
        [[ $files != *mirror* ]] || kind=(--mirrors) # which leaves few volumes with standby copies
        out=$(losses $copy/build/release/mix "1..${MIX_SEEDS:-1000}" "${kind[@]}")
        [ -z "$out" ] || { echo "$name loses data: $out" && exit 1; }
        files+=" $($plant plant GATE_OPEN $copy)" && build mix || exit 2
        out=$(own_loss "${kind[@]}")
        ;;
    MIRROR_*) out=$(mix --mirrors 2>&1) ;;
    RELEASE_*) out=$(mix --releases 2>&1) ;;
    FLOATING_* | LOSS_* | PROJECT_*) out=$(mix 2>&1) ;;
    *) out=$($copy/build/release/sim --seeds "1..$seeds" "${kind[@]}" --events "$events" --until-failure 2>&1) ;;
    esac
    # shellcheck disable=SC2086
    restore $files
    line=$(grep -m 1 -E '^seed [0-9]+ failed|assertion|ASSERT' <<<"$out")
    if [ -z "$line" ]; then
        missed=$((missed + 1))
        echo "NOT FOUND: $name: $text"
        echo "failed: $name; run it alone with: test/sim/mutants.sh $name"
        continue
    fi
    found=$((found + 1))
    # An assertion ends the process, which says in which seed.
    seed=$(sed -n 's/^seed \([0-9]*\) failed.*/\1/p; s/^in seed \([0-9]*\) .*/\1/p' <<<"$out" | head -n 1)
    printf '%-19s seed %4s  %s\n' "$name" "$seed" "$(cut -c 1-90 <<<"${line#seed *: }")"
done < <($plant list)
echo "$found passed, $missed failed"
[ $missed -eq 0 ] && [ $found -gt 0 ]
