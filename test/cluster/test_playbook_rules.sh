#!/bin/bash
# The parts of the Ansible role that need no systemd: it checks options with the daemons, keeps settings made by hand,
# and compares the cluster with an inventory. test/cluster/slow/cluster_week.sh runs the whole playbook.
# lab: -m 1 -w 2
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
role=$(cd "$here/../../deploy/ansible/roles/skep" && pwd)
programs=${SKEP_BUILD:-$(cd "$here/../.." && pwd)/build/release}

module() { lab exec "$1" /usr/bin/python3 "$role/library/skep_daemon.py" <<<"{\"ANSIBLE_MODULE_ARGS\": $2}"; }
check_options() { module w1 "$(jq -n '{step: "check"} + $ARGS.named' --arg name "$1" --arg options "$2" --arg programs "$programs")"; }
# rule EXPRESSION: prints its value. It may use the role's functions, each host's survey, and the list of nodes.
rule() {
    PYTHONPATH=$role/library:$role/filter_plugins /usr/bin/python3 -B -c "
import sys
from skep_checks import *
from skep_inventory import *
if 'merge' in sys.argv[1]:
    from skep_daemon import merge
m1, w1, w2 = map(json.loads, sys.argv[2].splitlines())
nodes, empty = sys.argv[3].splitlines(), {'state': 'inactive'}
def host(ip, **changes):
    return dict(ip=ip, address=ip, new=True, manager=True, agent=True, system='debian12', arch='amd64', busy=[],
                promoted=False, clock_offset=0, swarm=False, installed=False, listen='', transfer_port='', init_options='') | changes
def faults(**changes):
    hosts = dict(a=host('10.0.0.1') | changes, b=host('10.0.0.2'))
    return problems(hosts, plan(hosts, {}, 'auto'), [])
def chosen(*surveys, **groups):
    hosts = dict(zip('abcd', surveys))
    return ''.join(sorted(choose_managers(hosts, dict(groups, skep=list(hosts)))))
print(eval(sys.argv[1]))" "$1" "$surveys" "$listing"
}
surveys=$(for host in m1 w1 w2; do module $host '{"step": "survey"}' | jq -c .node; done)
listing=$(ctl node ls --format json)

check "a list is accepted beside the running agent" check_options agentd '{"allow": ["host-pid", "host-ipc"], "keep-images": true}'
check "options are accepted beside the running manager" lab exec m1 managerd --check-config --raft-election 2s
refuses "a wrong value is refused with its place" 'agentd.conf:[0-9]+: .*warning.*log-level' check_options agentd '{"log-level": "warning"}'
refuses "so are options that contradict each other" 'managerd.conf:.*at least twice' check_options managerd '{"raft-election": "100ms"}'

same "lines by hand survive, and former options of the inventory go" "engine-calls none,allow a,allow b,allow c" \
    "$(rule 'merge("f", merge("f", "engine-calls none", {"pull": "missing"}) + "allow c", {"allow": ["a", "b"]})' | grep '^[a-z]' | paste -sd ,)"
same "the role adopts the lines that it wrote without markers" "deny gpus" \
    "$(rule 'merge("f", merge("f", "pull missing\ndeny gpus", {"pull": "missing"}), {})' | grep '^[a-z]')"
refuses "the inventory does not override a line by hand" 'different values' rule 'merge("f", "engine-calls = none", {"engine-calls": "all"})'

same "a new host may join" "[]" "$(rule 'obstacles(dict(m1=m1, w1=w1, w2=w2, w3=empty))')"
same "empty hosts may create a cluster" "[]" "$(rule 'obstacles(dict(m1=empty, w1=empty))')"
says "they may not beside a worker" 'managerd restore' rule 'obstacles(dict(m1=empty, w1=w1))'
says "or beside a host that does not answer" 'w1 may belong' rule 'obstacles(dict(m1=empty, w1={"state": "unknown"}))'
says "a clone is found" 'w1 and w3 are the same node' rule 'obstacles(dict(m1=m1, w1=w1, w3=w1))'
says "a second cluster is found" 'different clusters' rule 'obstacles(dict(m1=dict(m1, cluster="other"), w1=w1))'

same "an equal cluster has no differences" False \
    "$(rule 'any(compare(nodes, dict(m1=m1, w1=w1, w2=w2), ["m1"], ["w1", "w2"], True).values())')"
says "an unlisted node is reported" 'node w2 .* not in the inventory' rule 'compare(nodes, dict(m1=m1, w1=w1), ["m1"], [], True)["unlisted"]'
says "so are wrong roles" 'w1 is not a reachable manager.*ctl node demote' rule 'compare(nodes, dict(m1=m1, w1=w1), ["w1"], [], False)'

same "one to four empty hosts get one or three managers" "a a abc abc" "$(rule '" ".join(chosen(*[empty] * n) for n in (1, 2, 3, 4))')"
same "a third host makes three managers" abc "$(rule 'chosen(m1, w1, empty)')"
same "a complete cluster keeps its only manager" b "$(rule 'chosen(w1, m1, w2)')"
same "managers outside the run count" a "$(rule 'chosen(dict(m1, addresses=[1, 2, 3]), empty, empty)')"
same "listed roles stand" bcd "$(rule 'chosen(*[empty] * 4, workers=["a"], managers=["d"])')"
same "two managers get a third" ab "$(rule 'chosen(dict(m1, addresses=[1, 2]), w1, w2)')"
same "ctl leaves a host alone that is empty or another node, unless the user has named it" "[False, True, True, False]" \
    "$(rule '[is_stranger(h, n, dict(joiners=["new"], ids=dict(a=w1["id"]))) for h, n in ((w1, "a"), (w2, "a"), (empty, "a"), (empty, "new"))]')"

same "a new host is warned about only if nodes keep options that it needs and is not given" "[1, 0, 0, 0]" "$(rule '[len(missed_options(dict(
    a=host("", new=False, options=option_names(dict(agentd=old), dict(agentd=["pull"]))),
    b=host("", agent=agent, options=option_names(dict(agentd=new), {})))))
    for old, new, agent in (("keep", {}, True), ("keep", {"pull": "missing"}, True), ("keep", {}, False), ({}, {}, True))]')"

same "sound hosts pass the checks" "[]" "$(rule 'faults()')"
says "each fault is named" 'clock of a .* 400 seconds.*Docker swarm.*same address' \
    rule 'faults(clock_offset=-400, swarm=True, ip="10.0.0.2")'
same "a swarm may stay on its own ports" "[]" \
    "$(rule 'faults(swarm=True, busy=["2377/tcp"], init_options="--listen-addr 0.0.0.0:2387 --data-path-port 4790")')"
same "a node is not judged" "[]" "$(rule 'faults(new=False, swarm=True)')"
same "public addresses turn encryption on" "[False, False, False, True, True]" \
    "$(rule '[plan(dict(a=host(ip)), {}, "auto")["encrypted"] for ip in "10.0.0.1 100.64.0.1 fd00::1 203.0.113.1 2001:db8::1".split()]')"
same "an existing cluster gets a warning instead" "['a']" "$(rule 'plan(dict(a=host("203.0.113.1")), m1, "auto")["exposed"]')"
says "it is refused if encryption was asked for" 'does not encrypt' rule 'problems({}, plan({}, m1, True), [])'
says "encryption is refused over IPv6" 'need IPv4' rule 'faults(ip="2001:db8::1")'
says "a VPN on a tunnel's port gets a way out" '51820/udp.*--encryption-port' rule 'faults(ip="203.0.113.1", busy=["51820/udp"])'
same "it works" "[]" "$(rule 'problems(one := dict(a=host("203.0.113.1", busy=["51820/udp"])), plan(one, {}, "auto", 21820), [])')"
same "a cluster's own first port counts" 51820-51999/udp "$(rule 'plan({}, m1, "auto", 21820)["tunnel_rule"]')"
says "the path to a worker is probed before its promotion" 2377/tcp \
    rule 'paths(both := dict(a=host("10.0.0.1", new=False), b=host("10.0.0.2", new=False, promoted=True)), plan(both, m1, "auto"), "a")'
says "a stopped node is not called a worker" 'not known yet' \
    rule 'overview(dict(a=host("10.0.0.1", new=False, promoted=False, id="", hostname="a")), dict(encrypted=False))'
finish
