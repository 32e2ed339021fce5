# shellcheck shell=bash
# The faults of bench_outages.sh. fault_NAME causes one. Afterwards the benchmark mends the links, removes the foreign firewall
# and starts what has stopped; undo_NAME does whatever else is needed. A fault may set
#   least   the seconds for which it is watched at least, because its effect comes late
#   most    the seconds after which its watch ends
#   heals   to nothing, if no other host could serve, so that only a report is expected
# test/search/fault.sh sets these, to cause the faults on other hosts and in other projects.
: "${victim:=m2}" "${peer:=m3}" "${third:=m1}" "${server:=shop_api}" "${network:=shop_back}"

# victim_of NAME: the host that leads with --leader.
victim_of() { case $1 in agent_dead_db* | db_locked | small_mtu) echo m3 ;; *) echo m2 ;; esac; }

on_victim() { lab exec "$victim" sh -ec "$1"; }
address_of() { cat "$SKEP_LAB_DIR/hosts/$1/addr"; }
in_router() { lab exec "$victim" nsenter --net="/run/skep/netns/$(ctl network inspect --format '{{.Id}}' "$network")" "$@"; }
drop_in_switch() { nsenter -t "$(<"$SKEP_LAB_DIR/switch.pid")" -n nft "add rule bridge lab loss $1 drop"; }
# A client that keeps asking for the address stands for many visitors on the link.
forget_arp() { repeat 3 lab exec client ip neigh flush to "$FLOATING"; }

# ---- the host and its links ----
fault_power_cut() { lab kill "$victim"; }
fault_pair_cut() { lab partition "$victim" "$peer"; }
fault_holder_isolated() { least=30 && lab partition "$victim" "$third" && lab partition "$victim" "$peer" && forget_arp; }
fault_uplink_lost() { lab partition "$victim" client && on_victim 'ip route del default'; }
undo_uplink_lost() { on_victim 'ip route replace default via 10.77.0.1'; }
fault_packet_loss() {
    least=30
    drop_in_switch "iifname v-$victim numgen random mod 100 < 25" && drop_in_switch "oifname v-$victim numgen random mod 100 < 25"
}
fault_arp_silent() { drop_in_switch "iifname v-$victim arp saddr ip $FLOATING" && forget_arp; }

# ---- its firewall ----
fault_overlay_blocked() { drop "$victim" 'udp dport 4789'; }
# Only TCP inside the overlay is lost, as with a network card that computes wrong checksums.
fault_overlay_tcp_only() { drop "$victim" 'udp dport 4789 @th,224,16 0x0800 @th,312,8 6'; }
fault_https_blocked() { drop "$victim" 'iifname eth0 tcp dport { 80, 443 }'; }
fault_port_blocked() { drop "$victim" 'iifname eth0 tcp dport 8080' prerouting; }
fault_forward_dropped() { drop "$victim" '' forward; }
# This imitates a full table, because the whole machine shares the real limit.
fault_conntrack_full() { drop "$victim" 'ct state new'; }
fault_firewall_flushed() { on_victim 'nft flush ruleset'; }
undo_firewall_flushed() { lab kill "$victim"; } # The engine writes its own rules only when it starts.

# ---- its network's settings ----
fault_forwarding_off() { on_victim 'sysctl -w net.ipv4.ip_forward=0'; }
undo_forwarding_off() { on_victim 'sysctl -w net.ipv4.ip_forward=1'; }
fault_addresses_flushed() { on_victim "ip -4 addr flush dev eth0; sleep 1; ip addr add $(address_of "$victim")/24 dev eth0; ip route add default via 10.77.0.1"; }
fault_routes_lost() { on_victim 'cd /sys/class/net; for link in sk[0-9]*; do ip route flush dev "$link"; done; ip rule flush protocol 77'; }
fault_vxlan_deleted() { in_router ip link del vxlan0; }
fault_fdb_lost() { in_router sh -c 'bridge fdb del $(bridge fdb show dev vxlan0 | sed -n "s/ dst $0 .*//p") dev vxlan0 self' "$(address_of "$peer")"; }
fault_vxlan_down() { in_router ip link set vxlan0 down; }
fault_neighbours_lost() { in_router ip neigh flush dev vxlan0 nud permanent; }
# The tasks' queries no longer reach the host's name service.
fault_dns_rules_lost() {
    least=25 && on_victim 'for router in /run/skep/netns/*; do nsenter --net="$router" nft flush ruleset; done'
}

# ---- its programs ----
fault_proxy_killed() { signal_program "$victim" KILL haproxy; }
fault_proxy_frozen() { signal_program "$victim" STOP haproxy; }
undo_proxy_frozen() { signal_program "$victim" CONT haproxy; }
# The worker's own user lowers the limit, which needs no capability.
fault_proxy_no_files() {
    on_victim 'set -- $(ps -o pid=,uid=,gid= -p "$(pgrep -nx haproxy)"); setpriv --reuid "$2" --regid "$3" --clear-groups prlimit --pid "$1" --nofile=8:'
}
undo_proxy_no_files() { signal_program "$victim" KILL haproxy; }
fault_agent_dead() { least=30 && lab kill "$victim" agentd && forget_arp; }
fault_agent_paused() { least=30 && signal_program "$victim" STOP agentd && forget_arp; }
undo_agent_paused() { signal_program "$victim" CONT agentd; }
fault_agent_dead_db() { least=30 && lab kill m3 agentd; }
# The database's host has never heard of the task that replaces this one.
fault_agent_dead_db_new_task() {
    least=55 && lab kill m3 agentd && within 30 has_gone_down m3 && lab docker m2 rm -f "$(task_on shop_api m2)"
}
has_gone_down() { lab exec m1 ctl node inspect --format '{{.Status.State}}' "$1" | grep -x down; }
fault_engine_stopped() { least=25 && meanwhile lab stop "$victim" dockerd; }
fault_engine_hung() { crash_unseen "$server" "$victim" dockerd; }
undo_engine_hung() { signal_program "$victim" CONT dockerd; }
fault_runtime_hung() { crash_unseen "$server" "$victim" containerd; }
undo_runtime_hung() { signal_program "$victim" CONT containerd; }
fault_pruned() { lab docker "$victim" system prune -af && lab exec "$victim" kill -KILL $(task_pids "$server" "$victim"); }
# The service's own health check finds this one.
fault_replica_frozen() { most=100 && lab exec "$victim" kill -STOP $(task_pids "$server" "$victim"); }
undo_replica_frozen() { lab exec "$victim" kill -CONT $(task_pids "$server" "$victim"); }

# ---- faults that can only be reported ----
fault_small_mtu() { heals='' && drop "$peer" 'udp dport 4789 meta length > 1400'; }
fault_db_locked() { heals='' && lab docker m3 exec -d "$(task_on shop_db m3)" psql -U shop -c 'BEGIN; LOCK orders; SELECT pg_sleep(900)'; }
undo_db_locked() { sql "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'BEGIN; LOCK%'"; }
in_apis() { in_task shop_api m1 "$@" && in_task shop_api m2 "$@"; }
fault_third_fails() { heals='' && in_apis touch /dev/shm/bug; }
undo_third_fails() { in_apis rm -f /dev/shm/bug; }
