#!/bin/bash
# Stands in for `ssh` and `ansible-playbook` when the team runs `ctl cluster patch`, because the lab's hosts have neither apt nor
# systemd. test_patch.sh runs the real playbook. Here every host needs a reboot, which the life carries out (steps.py):
# the playbook makes the folder $SEARCH_REBOOTS/TURN with the host's address, once for each turn, and waits for a file `back` there.
set -u
lab=$(dirname "$(realpath "$0")")/../cluster/lab

if [ "${0##*/}" = ssh ]; then
    while [ "$1" != -- ]; do shift; done
    exec "$lab" exec "$(basename "$(dirname "$(grep -lxF "$2" "$SKEP_LAB_DIR"/hosts/*/addr)")")" sh -c "${*:3}"
fi
[ "$1" != --version ] || exit 0
for word; do [[ $word != --extra-vars=*skep_patch* ]] || variables=${word#*=}; done
read -r host turn reboots < <(jq -r '.skep_patch | "\(.host) \(.turn) \(.reboots)"' <<<"$variables")
sleep 3
[ "$reboots" = true ] || exit 0
! mkdir "$SEARCH_REBOOTS/$turn" 2>/dev/null || touch "$SEARCH_REBOOTS/$turn/$host.due"
until [ -e "$SEARCH_REBOOTS/$turn/back" ]; do sleep 0.5; done
