#!/bin/bash
# `make proofs`: the run before a release. It has the slow cluster tests, one at a time, some other tests on virtual
# machines, the simulator's planted bugs, and half an hour of the search. It must fit into eight hours on two cores:
# a new proof takes its `# seconds:` from another one.
# A test that cannot run here fails, so that a release does not rest on a test that never ran.
# A second run on the same source continues the first.
#   test/proofs.sh [slow/x.sh ...]     only these cluster tests, even if they have passed
set -u
cd "$(dirname "$0")/.." || exit 1
. test/parts.sh

slow=$(test/cluster/run.sh -l "${@:-slow}") || exit
resumable
mapfile -t expected_parts < <(basename -s .sh mutants search vm-{datagrams,firewall,testing,mirrors} test/cluster/slow/*.sh)
[ $# -eq 0 ] || part_always=1

part_always=1 part build make -s -j"$(nproc)" all torture || summary
if [ $# -eq 0 ]; then
    part mutants test/sim/mutants.sh
    part search make -s search MINUTES=27
    # `make check-all` runs these on this machine's kernel, which may have neither IPVS nor WireGuard.
    on_vm='env SKIPS_FAIL=1 LAB_VM=1'
    part_in "$on_vm LAB_ENCRYPT=1" "vm datagrams" test/cluster/run.sh test_datagrams.sh
    part_in "$on_vm" "vm firewall" test/cluster/run.sh test_closed_ports.sh
    part_in 'env LAB_VM_SYSTEM=debian14' "vm testing" test/vm/run.sh test_encrypt
    part_in "$on_vm LAB_VM_SYSTEM=debian13" "vm mirrors" test/cluster/run.sh test_kernel.sh
fi
# Each is a part of its own, so that a run of hours shows its progress.
while read -r -u 3 test _; do
    part "$(basename "$test" .sh)" env SKIPS_FAIL=1 test/cluster/run.sh "$test" 3<&-
done 3<<<"$slow"
summary
