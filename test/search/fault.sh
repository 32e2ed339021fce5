#!/bin/bash
# Causes or mends a fault of test/bench/outages on any host of the lab in SKEP_LAB_DIR.
#   fault.sh cause|mend NAME HOST PEER THIRD SERVICE NETWORK     the service and the network are the project's
#   fault.sh list
set -u
here=$(cd "$(dirname "$0")/../cluster" && pwd)
PATH=$here:$PATH
victim=${3:-} peer=${4:-} third=${5:-} server=${6:-} network=${7:-}
. "$here/lib/ask.sh"
. "$here/lib/outages.sh"
. "$here/../bench/outages/faults.sh"

# The benchmark runs these beside its watch.
meanwhile() { "$@"; }
repeat() { "${@:2}"; }

fault_manager_dead() { lab kill "$victim" managerd; }
fault_manager_paused() { lab pause "$victim" managerd; }
undo_manager_paused() { lab resume "$victim" managerd; }
fault_engine_dead() { lab kill "$victim" dockerd; }

case $1 in
# The faults that are left out concern only the benchmark's own shop.
list) compgen -A function fault_ | sed 's/^fault_//' | grep -vE '_db|^db_|third_fails|port_blocked' ;;
cause) "fault_$2" ;;
mend)
    ! declare -F "undo_$2" >/dev/null || "undo_$2"
    lab heal && lab start "$victim" && undrop "$victim" && undrop "$peer"
    ;;
esac
