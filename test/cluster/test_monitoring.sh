#!/bin/bash
# deploy/monitoring with Debian's Prometheus: each alert fires once for its real cause and is silent without it, and
# every query of the dashboard returns data. Debian has no Grafana, so its service only shows which files it gets.
# lab: own
# failover: yes
# seconds: 250
# shellcheck disable=SC2016 # inner shells and jq expand these
. "$(dirname "$0")/lib/test.sh"
source=$here/../../deploy/monitoring raft=/var/lib/skep/raft prometheus=10.77.0.11
work=$(mktemp -d)
trap 'rm -rf "$work"; lab down 2>/dev/null' EXIT

# The package is only unpacked: installed, Prometheus would run on this machine.
make_image() (
    set -e
    cd "$work"
    apt-get -qq -o APT::Sandbox::User=root download prometheus
    dpkg-deb -x prometheus_*.deb package
    mkdir -p root/{bin,etc,prometheus}
    echo root:x:0:0::/:/bin/sh >root/etc/passwd
    mv package/usr/bin/prometheus root/bin/
    ldd root/bin/prometheus | grep -o '/[^ ]*' | xargs cp -L --parents -t root
)
# Only durations differ from the files that users get.
shortened_stack() {
    cp -r "$source" "$work/stack" && cd "$work/stack" || return 1
    sed -i -E 's/(_interval): [0-9]+s/\1: 2s/' prometheus.yml
    sed -i -E 's/for: [0-9]+[mh]$/for: 4s/; s/\[2m\]/[6s]/' alerts.yml
    sed -i -E '/skep_volume_backup/s/2 \* 86400/15/' alerts.yml
    cat >lab.yaml <<YAML
services:
  prometheus:
    ports: [{target: 9090, published: 9090, mode: host}]
    deploy: {placement: {constraints: [node.hostname == m1]}}
  grafana:
    command: [httpd, -f, -p, "3000"]
    deploy: {placement: {constraints: [node.hostname == m1]}}
YAML
    tar -c . | lab exec m1 sh -c 'mkdir /run/monitoring && tar -x -C /run/monitoring'
}
load_image() { tar -C "$work/root" -c . | lab docker "$1" import -c 'ENTRYPOINT ["/bin/prometheus"]' - prometheus:lab; }
deploy() {
    lab exec m1 env -C /run/monitoring PROMETHEUS_IMAGE=prometheus:lab GRAFANA_IMAGE=busybox:latest \
        timeout 120 ctl stack deploy --detach --resolve-image never -c compose.yaml -c lab.yaml monitoring
}
# What skep-metrics.socket does.
serve_metrics() {
    lab exec "$1" sh -c 'setsid systemd-socket-activate -l 4781 --inetd -a "$(command -v ctl)" --timeout 5s metrics --http \
        >/dev/null 2>&1 </dev/null &'
}
query() { lab exec m1 curl -sS -m 10 "http://$prometheus:9090/api/v1/query" --data-urlencode "query=$1"; }
has_data() { query "$1" | jq -e '[.data.result[].value[1] | select(. != "NaN")] | length > 0'; }
# firing NAME: the subjects of the alerts with that name, a word for each.
firing() {
    query "ALERTS{alertname=\"$1\",alertstate=\"firing\"}" |
        jq -r '[.data.result[].metric | .service // .volume // .node // .name // .instance // "cluster"] | sort | join(" ")'
}
firing_is() { local got && got=$(firing "$1") && echo "$got" && [ "$got" = "$2" ]; }
silent() { eventually 30 "$1 is silent" firing_is "$1" ""; }
fires() {
    eventually 60 "$1 fires once, for $2" firing_is "$1" "$2" || return 1
    says "and names a command" '[^{]Run `[a-z][^{<]*$' summary "$1"
    echo "$1" >>"$work/fired"
}
summary() {
    lab exec m1 curl -sS "http://$prometheus:9090/api/v1/alerts" |
        jq -r --arg name "$1" '.data.alerts[] | select(.labels.alertname == $name) | .annotations.summary'
}
alert_names() { sed -n 's/.*- alert: //p' "$source/alerts.yml" | sort; }
service() { ctl service create -d --no-resolve-image --stop-grace-period 0s --name "$@"; }
on_m1=(--constraint node.hostname==m1)
# small_disk HOST: moves the Raft log to a file system with too little room.
small_disk() {
    lab stop "$1" managerd && lab exec "$1" sh -c "mv $raft /var/tmp/full && mkdir -m 700 $raft &&
        mount -t tmpfs -o size=24m,mode=700 tmpfs $raft && rm -f /var/tmp/full/wal-reserve && cp -a /var/tmp/full/. $raft" &&
        lab start "$1" managerd
}
# A cluster of 400 days ago, whose root CA and certificates last 420 days. Files keep their real times, because a manager
# takes data with another time of creation for a copy.
old_cluster() {
    local program past=$work/past faketime
    faketime=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)
    mkdir "$past"
    for program in managerd agentd openssl; do
        cat >"$past/$program" <<END
#!/bin/sh
export FAKETIME=-400d FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 ASAN_OPTIONS=verify_asan_link_order=0
PATH=\${PATH#$past:} LD_PRELOAD=$faketime exec $program "\$@"
END
        chmod +x "$past/$program"
    done
    openssl ecparam -name prime256v1 -genkey -noout -out "$work/ca.key" &&
        "$past/openssl" req -x509 -new -key "$work/ca.key" -days 420 -subj /CN=old -out "$work/ca.pem" &&
        SKEP_BUILD_m1=$past SKEP_BUILD_m2=$past SKEP_BUILD_m3=$past SKEP_BUILD_w1=$past lab up -m 3 -w 1 &&
        lab exec m1 timeout 180 ctl swarm ca --rotate --quiet --ca-cert "$work/ca.pem" --ca-key "$work/ca.key" --cert-expiry $((420 * 24))h &&
        ctl swarm update --cert-expiry 2160h
}
# daemons start|stop HOST...
daemons() {
    local host
    for host in "${@:2}"; do
        lab "$1" "$host" managerd && lab "$1" "$host" agentd || return 1
    done
}

check "Debian's Prometheus" make_image || finish
check "promtool accepts the files" "$work/package/usr/bin/promtool" check config "$source/prometheus.yml"
check "a cluster of 400 days ago" old_cluster || finish
check "it stops" daemons stop w1 m1 m2 m3
check "its managers start today, and w1's agent does not" daemons start m1 m2 m3
eventually 60 "they have a leader" has_leader || finish
check "an image" load_image m1 || finish
check "the stack's files" shortened_stack || finish
check "Docker's API on m1" start_api m1
for host in m1 m2 m3; do check "metrics on $host" serve_metrics $host; done
refuses "there is no default password" grafana-password deploy
check "a password" lab exec m1 sh -c 'openssl rand -hex 16 | ctl secret create grafana-password -'
check "the stack is deployed" deploy || finish
eventually 60 "three managers are found" has_data 'sum(up{job="skep"}) == 3' || { ctl service logs monitoring_prometheus; finish; }

fires SkepCertificateNotRenewed w1
fires SkepRootCAExpiring cluster
check "w1's agent starts" daemons start w1
silent SkepCertificateNotRenewed
check "the root CA is rotated" lab exec m1 timeout 180 ctl swarm ca --rotate --quiet
silent SkepRootCAExpiring
check "an update of w1 waits for a reboot" lab exec w1 touch /run/reboot-required
fires SkepNeedsAttentionSoon w1
check "it no longer does" lab exec w1 rm /run/reboot-required
silent SkepNeedsAttentionSoon

check "a service that asks to be scraped" service app --replicas 2 "${on_m1[@]}" --network monitoring -p 8081:8000 -p 8082:8000 \
    --label prometheus.io/port=8000 --label prometheus.io/path=/m.txt busybox:latest \
    sh -c 'echo app_orders 7 >/tmp/m.txt && exec httpd -f -p 8000 -h /tmp'
check "a job" service job --mode replicated-job busybox:latest true
check "a service that exits" service once --restart no busybox:latest true
check "a service with a canary" service canary --replicas 2 "${on_m1[@]}" --update-canary 1 --update-monitor 1s busybox:latest sleep 3600
check "a service to stop" service idle "${on_m1[@]}" busybox:latest sleep 3600
check "a service to break" service web "${on_m1[@]}" busybox:latest sleep 3600
check "a volume with a standby copy" service db --constraint node.hostname!=m2 --constraint node.hostname!=m3 \
    --mount src=data,dst=/data --volume-standby 10s busybox:latest sleep 3600
eventually 30 "both tasks are scraped, once each" has_data 'sum(app_orders{service="app",node="m1"}) == 14'
check "and no others" has_data 'count(up{job="services"}) == 2'
check "Grafana's task has its files" lab exec m1 ctl exec monitoring_grafana.1 cat /run/secrets/grafana-password \
    /etc/grafana/dashboards/skep.json /etc/grafana/provisioning/{datasources,dashboards}/skep.yml

fires SkepClusterBackupTooOld cluster # a new cluster has none
check "a backup" lab exec m2 ctl cluster backup /run/skep.backup
check "a service stops" ctl service stop idle
check "a canary starts" ctl service update -d --env-add A=1 canary
eventually 30 "and awaits promotion" has_data 'skep_service_update{service="canary",state="awaiting_promotion"}'
eventually 60 "no alert is firing or pending" has_data 'absent(ALERTS) and on () sum(service:skep_replicas_missing:bool) == 0'

check "a job that fails" service broken --mode replicated-job --restart-condition none busybox:latest false
fires SkepProblem broken
check "it is removed" ctl service rm broken
silent SkepProblem

check "a volume's backup" lab exec m1 timeout 60 ctl volume backup data /run/data.tar
check "an update that fails" ctl service update -d --args false web
check "w1 runs out of inodes" lab exec w1 mount -t tmpfs -o size=1m,nr_inodes=1 full /var/lib/docker/tmp
fires SkepUpdatePaused web
fires SkepReplicasMissing web
fires SkepNodeDiskFull w1
fires SkepVolumeBackupTooOld data
while read -r expression; do
    eventually 10 "data for $expression" has_data "$expression"
done < <(jq -r '.panels[].targets[]?.expr' "$source/grafana/skep.json")
check "w1 has room again" lab exec w1 umount /var/lib/docker/tmp
check "a rollback" ctl service rollback -d web
for name in SkepUpdatePaused SkepReplicasMissing SkepNodeDiskFull SkepStandbyTooOld SkepNodeDown; do silent $name; done

check "a backup repository" ctl backup configure --repository "$work/repository"
silent SkepVolumeBackupTooOld
check "a service whose backup fails" service unsaved --backup-before false --mount src=unsaved,dst=/data busybox:latest sleep 1d
eventually 60 "it runs" tasks_run unsaved 1
refuses "the backup fails" unsaved ctl backup run unsaved
fires SkepBackupMissed unsaved
check "the repository is removed" ctl backup configure --remove

# The volume's two nodes are m1 and w1, so its standby copy has nowhere to go.
check "w1 dies" lab kill w1
fires SkepNodeDown w1
fires SkepStandbyTooOld data
check "w1 is drained" ctl node update --availability drain w1
silent SkepNodeDown
check "w1 returns" lab start w1
check "and may have tasks again" ctl node update --availability active w1

silent SkepManagerDiskFull
check "m3's disk is too small" small_disk m3
fires SkepManagerDiskFull m3
eventually 60 "the leader lists it too" has_data 'skep_problem{code="manager-disk-full",name="m3"}'
silent SkepManagerReserveUsedUp
check "changes use up its reserve" lab exec m1 sh -c "for i in \$(seq 34); do
    head -c 450000 /dev/urandom | ctl config create filler\$i - || exit; done"
fires SkepManagerReserveUsedUp m3
silent SkepManagerUnreachable
check "m3's manager dies" lab kill m3 managerd
fires SkepManagerUnreachable m3
silent SkepNoLeader
check "m2's manager dies" lab kill m2 managerd
fires SkepNoLeader cluster
check "m2's manager returns" lab start m2 managerd
silent SkepNoLeader

silent SkepNoManagersDiscovered
check "the image on w1" load_image w1
check "Docker's API on w1" start_api w1
check "Prometheus moves to a worker, whose API lists no nodes" ctl service update -d --no-resolve-image \
    --constraint-rm 'node.role == manager' --constraint-rm 'node.hostname == m1' --constraint-add node.hostname==w1 monitoring_prometheus
prometheus=10.77.0.101
fires SkepNoManagersDiscovered cluster
same "every alert has fired" "$(alert_names)" "$(sort "$work/fired")"
finish
