#!/bin/bash
# `make coverage`: prints the share of each folder's lines that the unit tests, the integration tests, the fuzzers' inputs and
# the simulations run, the least covered folder first. Cluster tests do not count, because they kill the daemons before
# these can write their counts.
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh
build=build/coverage
# With its own execve, gcc would write the counts from a child's sandbox, and complain on the child's standard error.
with=(B="$build" CC=gcc CFLAGS='-O0 --coverage -fno-builtin-execve')

# Prints "FILE LINES COVERED" for each source of the product. One that no test links has no counts, which gcov takes for 0.
count_files() {
    find $build/obj/{common,managerd,agentd,ctl} -name '*.gcno' -exec gcov --no-output {} + 2>/dev/null |
        awk -F "[':% ]" '/^File / { file = $3 }
            /^Lines executed/ && file ~ /\.c$/ && (getline line <file) > 0 { printf "%s\t%d\t%.0f\n", file, $NF, $3 * $NF / 100 }
            /^Lines executed/ { close(file); file = "" }' | sort
}

part build test/build.sh "${with[@]}" programs sim mix unit-plain-programs $build/fuzz-corpus 3>&1 || summary
find $build -name '*.gcda' -delete
UNIT_PROGRESS=1 part unit make -s "${with[@]}" unit-few 7>&1
part repository env UNIT_TIMES=$build/times.tsv test/run_unit.sh $build/unit/test_repository
part "fuzz corpus" env UNIT_TIMES=$build/times.tsv test/run_unit.sh $build/fuzz-corpus
part sim $build/sim --seeds 1..50
part mix $build/mix --seeds 1..200
count_files >$build/files.tsv
[ -s $build/files.tsv ] || { echo "gcov has counted nothing; it must have the same version as gcc" >&2 && exit 1; }
echo "covered   lines  folder"
awk '{ sub("/[^/]*$", "", $1); lines[$1] += $2; covered[$1] += $3 }
     END { for (f in lines) printf "%5.1f %% %7d  %s\n", 100 * covered[f] / lines[f], lines[f], f }' $build/files.tsv | sort -k 1,1n -k 3,3nr
awk '{ lines += $2; covered += $3 } END { printf "%5.1f %% %7d  in all\n", 100 * covered / lines, lines }' $build/files.tsv
echo "$build/files.tsv has each file. This shows the lines of one: gcov -t $build/obj/common/buf.o"
summary
