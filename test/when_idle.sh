#!/bin/bash
# Runs a command on the processor time that everything else leaves, so that it cannot starve a cluster test.
#   test/when_idle.sh COMMAND...
# The kernel may share the processors out by session, so the command gets one of its own, with the smallest share.
# shellcheck disable=SC2016
setsid sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"' sh "$@" &
trap 'kill -- -$!; exit 130' INT TERM HUP
wait $!
