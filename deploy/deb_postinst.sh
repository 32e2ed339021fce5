#!/bin/sh
# Runs after a package is unpacked.
set -e
getent group skep >/dev/null || groupadd --system skep
sysctl -q -p /usr/lib/sysctl.d/60-skep.conf || :
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# An upgrade restarts what runs; containers and the proxy go on without their agent. The playbook restarts managers itself, one by one.
[ "$1" != configure ] || [ -z "$2" ] || [ -n "$SKEP_NO_RESTART" ] || systemctl try-restart skep-managerd skep-agentd \
    skep-api skep-api-read-only skep-api-tls skep-ui
