#!/bin/bash
# A hung engine, a frozen proxy and a cut link are healed. Ports closed everywhere, data with one copy and --heal-hosts=false move nothing.
# lab: -m 3 -w 0 --acme
# seconds: 240
# failover: yes
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/outages.sh"

layout() { holder && ctl service ps -q --filter desired-state=running front db | sort; }
nothing_has_moved() { all_fit && diff <(echo "$before") <(layout); }
is_undisturbed() { nothing_has_moved && site_serves && ctl status; }
has_no_fault() { [ "$(problems | grep -c '^node-unfit ')" -eq 0 ] && all_fit; }

check "a site whose address m2 holds, with its database on m3" site_up || finish
eventually 30 "the cluster is healthy" ctl status
database=$(containers m3)
before=$(layout)

for host in "${HOSTS[@]}"; do
    check "$host admits only the client, as it would a CDN" \
        drop "$host" 'iifname eth0 ip saddr != 10.77.0.200 tcp dport { 80, 443, 8080 }' prerouting
done
check "nothing moves, and the cluster stays healthy" keeps 18 is_undisturbed
for host in "${HOSTS[@]}"; do check "$host admits everyone again" undrop "$host"; done

check "healing is turned off" ctl cluster update --heal-hosts=false
check "m2's engine hangs, and its task dies" crash_unseen front m2 dockerd
eventually 30 "status names the engine and the setting" alarms_about '^node-unfit m2: .*engine.*heal-hosts'
check "nothing moves" keeps 3 nothing_has_moved
says_not "the holder never delays an answer to ARP" skep-floating-lease lab exec m2 nft list tables
check "healing is turned on" ctl cluster update --heal-hosts=true
eventually 20 "m2 is unfit for tasks" verdicts_are 'fit unfit-for-tasks fit' "${HOSTS[@]}"
eventually 20 "the dead task has a successor" only_on front m1 2
eventually 20 "visitors are served" site_serves
check "the engine goes on" signal_program m2 CONT dockerd
eventually 60 "m2 returns by itself" has_no_fault
eventually 20 "and serves" site_serves m2

frozen=$(holder)
check "the proxy of the holder, $frozen, freezes" signal_program "$frozen" STOP haproxy
eventually 30 "visitors are served" site_serves
eventually 30 "that proxy is restarted" site_serves "$frozen"
eventually 60 "all hosts are fit" has_no_fault

check "the database gets the default volume policy" ctl service update -d --no-resolve-image --volume-policy default db
check "the engine on its host hangs" signal_program m3 STOP dockerd
eventually 30 "m3 is unfit for tasks" verdicts_are 'fit fit unfit-for-tasks' "${HOSTS[@]}"
eventually 10 "the advice is a restart" alarms_about '^node-unfit m3: .*systemctl restart.*only copy of data'
eventually 20 "visitors are served" site_serves
check "and go on getting the data" keeps 5 site_serves
check "the database stays" only_on db m3 1
check "the engine goes on" signal_program m3 CONT dockerd
check "the database waits for its data again" ctl service update -d --no-resolve-image --volume-policy wait db
eventually 60 "m3 returns" has_no_fault

# Both tasks of the front are on m1, so visitors are served only if the leader itself gives way.
eventually 30 "m1 leads" give_lead m1
eventually 30 "and holds the address" give_address m1
check "the link between the leader and the database's host is cut" lab partition m1 m3
eventually 20 "visitors are served" site_serves || { ctl node ls; problems; finish; }
eventually 20 "m1 has given way" verdicts_are 'unfit-for-tasks fit fit' "${HOSTS[@]}"
eventually 20 "the database's host is Ready" node_is m3 Ready
check "the link is mended" lab heal
eventually 20 "m1 serves" site_serves m1
prints_nothing "the database has run throughout" lost "$database" m3
finish
