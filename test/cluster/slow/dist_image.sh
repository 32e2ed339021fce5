#!/bin/bash
# The client's image builds and deploys the shop with a deployer's credential, as docs/how-to/deploy-from-ci.md says.
#   DIST  a folder with the files of `make dist`; see lib/dist.sh
# lab: own
# seconds: 600
. "$(dirname "$0")/../lib/test.sh"
raise_session_priority
. "$here/lib/dist.sh"
. "$here/lib/manual.sh"
trap manual_down EXIT
checkout=$MACHINES/runner/root/srv/checkout

page() { commands docs/how-to/deploy-from-ci.md "$@"; }
order() { in_switch curl -fsS --noproxy '*' -m 20 -d '{"item": "honey"}' "http://$NET.1:8080/orders"; }

# job USER [COMMAND [OPTIONS]]: runs the page's job as that user of the runner, or the command in place of its script.
# The options are for docker run.
job() {
    local line
    line=$(page 'Write the job' 2)
    line="${line%sh deploy.sh}${2:-sh deploy.sh}"
    line=${line/docker run/docker run ${3:-}}
    on runner "cd /srv/checkout && SKEP_CREDENTIAL=$(on m1 cat ci/credential) runuser -u $1 -- sh -c ${line@Q}"
}

set_up_cluster() {
    cp "$DIST"/skep_*_amd64.deb "$MACHINES/m1/root/root" &&
        on m1 "dpkg -i skep_*.deb && mkdir -p /etc/skep && echo 'pull missing' >/etc/skep/agentd.conf &&
            systemctl start skep-managerd skep-agentd && ctl swarm init --advertise-addr $NET.1" &&
        on m1 docker load -q <"$("$here/images/build.sh")"
}

# The image knows no user with the ID 4711.
set_up_runner() {
    cp "$DIST"/skep-client-image_*_amd64.tar.gz "$MACHINES/runner/root/root" && cp -r "$SHOP" "$checkout" &&
        printf '%s\n' "${SHOP_IMAGES[@]}" >"$checkout/.env" && page 'Write the job' 1 >"$checkout/deploy.sh" &&
        on runner 'useradd -u 4711 -G docker job && chown -R job /srv/checkout && systemctl start docker'
}

needs_dist
machines_up m1 runner
report $? "two machines boot"
[ "$failed" -eq 0 ] || finish
for host in m1 runner; do on $host ': >/etc/resolv.conf'; done
check "one is a cluster" set_up_cluster || finish
check "the other has a checkout" set_up_runner || finish
check "an admin makes the credential" on m1 "$(page 'Make the credential' 1)"
check "the runner loads the image" on runner "$(page 'Load the image' 1)" || finish

check "a job under an unknown user ID deploys the shop" job job || finish
eventually 30 "the shop takes an order" order
echo '# second release' >>"$checkout/app/api.py"
check "a job as root deploys a change" job root
says "the new code runs" 'second release' job job 'ctl compose -p shop exec -T api tail -n 1 api.py'
says "a job copies a file out of a task" 'second release' job job 'sh -c "ctl cp shop_api.1:/app/api.py /tmp/copy && cat /tmp/copy"'
check "git runs" job job 'git init -q /tmp/repository'
check "a read-only container needs only /tmp" job job '' '--read-only --tmpfs /tmp'
refuses "it is only a deployer" deployer job job 'ctl token create'
says "the audit log names it" shop_api on m1 ctl audit --user ci
echo 'RUN false' >>"$checkout/app/Dockerfile"
refuses "a broken build fails the job" 'non-zero code' job job
check "the shop still takes orders" order
finish
