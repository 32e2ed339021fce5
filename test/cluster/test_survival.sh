#!/bin/bash
# `up` promises that a project survives only when it does: what it misses is added, and then the host is lost.
# lab: -m 3 -w 0
# failover: yes
# seconds: 60
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/project.sh"
at_terminal() { in_project script -qec "ctl compose up -d --wait" /dev/null </dev/null | tr -d '\r'; }
promises() { at_terminal | grep 'Project site survives the loss of any host'; }
project() { echo "{services: {web: {image: busybox, init: true, command: httpd -f -p 8080 -h /etc, $1}}, volumes: {data: {}}}" | put compose.yaml; }
dir=/run/survival/site

project 'volumes: ["data:/data"]'
says "the only copy is named" "web will be down; volume site_data will be out of reach" at_terminal
says "a release says what it gives up" "no further backups" ctl volume release site_data
says "the released volume still counts" "volume site_data will stay behind" at_terminal
check "a restart claims it" compose restart -t 0
says "the volume is claimed again" "site_data will be out of reach" at_terminal
check "the project is removed" compose down -v -t 0

project 'volumes: ["data:/data"], deploy: {mode: global}'
says "a global service's data counts" "volume site_data on that host will be out of reach" at_terminal
check "the global service is removed" compose down -v -t 0

project 'network_mode: host, deploy: {replicas: 2, placement: {max_replicas_per_node: 1}}'
says "the host's network is no entrance" "clients will fail unless they avoid its address" at_terminal
check "the project is removed again" compose down -t 0

project 'ports: ["8080:8080"]'
says "visitors need an entrance" "If m1 or m2 or m3 fails, visitors who use its address will fail" at_terminal
says_not "a script gets no promise either" "can lose any" compose up -d
check "the cluster is told of a load balancer" ctl cluster update --https-trusted-proxy 10.77.0.99
says "a script keeps its sentence" "^Project site can lose any one host" compose up -d
check "the cluster gets a floating address" ctl cluster update --floating-address 10.77.0.50
eventually 60 "up promises that the project survives" promises
check "the host of its task is lost" lab kill "$(node_of web)"
eventually 60 "visitors are served" lab exec client curl -fsm 2 --noproxy '*' http://10.77.0.50:8080/hostname
finish
