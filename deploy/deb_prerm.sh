#!/bin/sh
# Runs before a package is removed. A removal stops no container, so it names those that go on without an agent.
set -e
[ "$1" = remove ] || exit 0
node=$(SKEP_CONTEXT=default ctl --timeout 5s info --format '{{.Swarm.NodeID}}' 2>/dev/null) || node=
filter=label=com.docker.swarm.node.id${node:+=$node}
tasks=$(timeout 10 docker ps --filter "$filter" --format 'skep:   {{.Names}}' 2>/dev/null) || tasks=
[ -z "$node" ] || echo "skep: This host is still the node $node. To remove it, use ctl node rm on a manager."
if [ -n "$tasks" ]; then
    printf 'skep: These containers keep running, with their secrets in /run/skep:\n%s\n' "$tasks"
    echo "skep: To stop them, run: docker stop \$(docker ps -q --filter $filter)"
fi
[ ! -d /run/systemd/system ] || systemctl disable --now skep-managerd skep-agentd skep-metrics.socket skep-ui \
    skep-api.socket skep-api-read-only.socket skep-api-tls.socket skep-api.service skep-api-read-only.service skep-api-tls.service
[ ! -d /run/systemd/system ] || systemctl stop skep-proxy.path skep-proxy.service
