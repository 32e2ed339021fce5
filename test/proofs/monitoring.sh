#!/bin/bash
# deploy/monitoring with Debian's Prometheus: each alert is silent at first and then fires once for its real cause, and
# every query of the dashboard returns data. Debian has no Grafana, so its service only shows which files it gets.
# lab: own
# seconds: 900
# shellcheck disable=SC2016 # inner shells and jq expand these
. "$(dirname "$0")/../cluster/lib/test.sh"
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
# Only durations and thresholds differ from the files that users get.
shortened_stack() {
    cp -r "$source" "$work/stack" && cd "$work/stack" || return 1
    sed -i -E 's/(_interval): [0-9]+s/\1: 2s/' prometheus.yml
    sed -i -E 's/for: [0-9]+[mh]$/for: 4s/; s/\[2m\]/[6s]/; s/> 0\.85$/> 0.003/' alerts.yml
    sed -i -E '/skep_volume_backup/s/2 \* 86400/15/; s/30 \* 86400/400 * 86400/' alerts.yml # a new root must last a year
    cat >lab.yaml <<YAML
services:
  prometheus:
    ports: [{target: 9090, published: 9090, mode: host}]
    deploy: {placement: {constraints: [node.hostname == m1]}}
  grafana:
    command: [sleep, "3600"]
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
        jq -r '[.data.result[].metric | .service // .volume // .node // .instance // "cluster"] | sort | join(" ")'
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
short_root() {
    lab exec m1 sh -c 'cd /run/monitoring && openssl ecparam -name prime256v1 -genkey -noout -out ca.key &&
        openssl req -x509 -new -key ca.key -days 380 -subj /CN=short -out ca.pem &&
        timeout 60 ctl swarm ca --rotate --detach --ca-cert ca.pem --ca-key ca.key --cert-expiry 2160h'
}
rejoin() {
    lab exec "$1" timeout 60 ctl swarm leave && ctl node rm --force "$1" &&
        lab exec "$1" timeout 60 ctl swarm join --token "$(ctl swarm join-token -q worker)" 10.77.0.11:2377
}

check "Debian's Prometheus" make_image || finish
check "promtool accepts the files" "$work/package/usr/bin/promtool" check config "$source/prometheus.yml"
check "a cluster" lab up -m 3 -w 1 || finish
check "an image" load_image m1 || finish
check "the stack's files" shortened_stack || finish
check "Docker's API on m1" start_api m1
for host in m1 m2 m3; do check "metrics on $host" serve_metrics $host; done
refuses "there is no default password" grafana-password deploy
check "a password" lab exec m1 sh -c 'openssl rand -hex 16 | ctl secret create grafana-password -'
check "the stack is deployed" deploy || finish

check "a service that asks to be scraped" service app --replicas 2 "${on_m1[@]}" --network monitoring -p 8081:80 -p 8082:81 \
    --label prometheus.io/port=8000 --label prometheus.io/path=/m.txt busybox:latest \
    sh -c 'echo app_orders 7 >/tmp/m.txt && exec httpd -f -p 8000 -h /tmp'
check "a job" service job --mode replicated-job busybox:latest true
check "a service that exits" service once --restart no busybox:latest true
check "a service with a canary" service canary --replicas 2 "${on_m1[@]}" --update-canary 1 --update-monitor 1s busybox:latest sleep 3600
check "a service to stop" service idle "${on_m1[@]}" busybox:latest sleep 3600
check "a service to break" service web "${on_m1[@]}" busybox:latest sleep 3600
check "a volume with a standby copy" service db --constraint node.hostname!=m2 --constraint node.hostname!=m3 \
    --mount src=data,dst=/data --volume-standby 10s busybox:latest sleep 3600
eventually 60 "three managers are found" has_data 'sum(up{job="skep"}) == 3' || { ctl service logs monitoring_prometheus; finish; }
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

# The volume's two nodes are m1 and w1, so its standby copy has nowhere to go.
check "w1 dies" lab kill w1
fires SkepNodeDown w1
fires SkepStandbyTooOld data
check "w1 is drained" ctl node update --availability drain w1
silent SkepNodeDown
check "w1 returns" lab start w1

silent SkepCertificateNotRenewed
check "certificates last an hour" ctl swarm update --cert-expiry 1h
check "w1 joins again and gets such a certificate" rejoin w1
fires SkepCertificateNotRenewed w1
silent SkepRootCAExpiring
check "a root CA that lasts 380 days" short_root
fires SkepRootCAExpiring cluster

silent SkepManagerDiskFull
check "m3's disk is too small" small_disk m3
fires SkepManagerDiskFull m3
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
