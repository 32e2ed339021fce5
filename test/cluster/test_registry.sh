#!/bin/bash
# Images come from a registry, with and without a password, and a digest pins them.
# lab: own
# seconds: 150
. "$(dirname "$0")/lib/test.sh"
trap 'lab down 2>/dev/null' EXIT
open=10.77.0.250:5000 closed=10.77.0.250:5001

# push HOST REPOSITORY: the test image under that name; the host itself forgets the name again.
push() {
    lab docker "$1" tag busybox:latest "$2" && lab docker "$1" push "$2" && lab docker "$1" rmi "$2"
}
login() { lab exec m1 sh -c "echo lab | docker login -u lab --password-stdin $closed"; }
on_worker="--constraint node.hostname==w1"

check "a cluster with a registry" lab up -m 1 -w 1 --registry
check "push to the open one" push m1 $open/app:1
# shellcheck disable=SC2086
check "a service of that image, where nobody has it" \
    ctl service create --detach --name app $on_worker $open/app:1 sleep 600
eventually 30 "runs" engines_run app 1
image_of() { ctl service inspect "$1" --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}'; }
first=$(image_of app)
says "its spec names the content, not just the tag" "^$open/app:1@sha256:" echo "$first"
push_again() {
    local container
    container=$(lab docker m1 create busybox:latest true) && lab docker m1 commit -m again "$container" $open/app:1 &&
        lab docker m1 push $open/app:1 && lab docker m1 rm "$container" && lab docker m1 rmi $open/app:1
}
check "push something else under that name" push_again
check "update to the same name" ctl service update --detach --image $open/app:1 app
says_not "is a change" "^$first\$" image_of app
eventually 30 "that its task gets" engines_run app 1
digest=${first#*@}
# shellcheck disable=SC2086
check "by digest" ctl service create --detach --name pinned $on_worker "$open/app@$digest" sleep 600
eventually 30 "runs" engines_run pinned 1

check "log in to the closed one" login
check "push to it" push m1 $closed/secret:1
# shellcheck disable=SC2086
check "a service without credentials" \
    ctl service create --detach --name outside --restart-condition none $on_worker $closed/secret:1 sleep 600
rejected() { ctl service ps "$1" --no-trunc --format '{{.CurrentState}} {{.Error}}' | grep -qi "rejected.*$2"; }
advice="no basic auth credentials; run ctl registry login, or deploy with --with-registry-auth"
eventually 30 "is rejected and says why" rejected outside "$advice"
# shellcheck disable=SC2086
check "one whose image has a name of 200 characters" ctl service create --detach --name long --restart-condition none \
    $on_worker "$closed/$(printf 'department/%.0s' {1..16})app:1" sleep 600
eventually 30 "gets the same advice" rejected long "$advice"
# shellcheck disable=SC2086
check "a service with them" \
    lab exec m1 ctl service create --detach --with-registry-auth --name inside $on_worker $closed/secret:1 sleep 600
eventually 30 "runs" engines_run inside 1
says "ctl run pulls with them, too" "^hi$" lab exec m1 ctl run $closed/secret:1 echo hi
says "and says why a pull fails" "manifest unknown|secret:2: not found" lab exec m1 sh -c "! ctl run $closed/secret:2 true 2>&1"
says_not "and nobody can read them back" "bGFi" lab exec m1 ctl service inspect inside

# The cluster's login. Each service has a repository of its own, so that the worker has to pull.
keep() { lab exec m1 sh -c "echo $1 | ctl registry login -u lab --password-stdin ${2:-} $closed"; }
private() {
    ctl service create --detach --name "$1" --constraint node.hostname==w1 --restart-delay 1s --stop-grace-period 0s \
        "${@:2}" "$closed/$1:1" sleep 600
}
push_private() { push m1 $closed/waiting:1 && push m1 $closed/resolved:1 && push m1 $closed/expired:1 && push m1 $closed/late:1; }
check "more private images" push_private
check "docker's login can be copied to the cluster" lab exec m1 ctl registry login --from-docker $closed
check "and removed" ctl registry logout $closed
check "docker logs out" lab docker m1 logout $closed
check "a service waits for a login" private waiting
eventually 30 "and is rejected" rejected waiting "$advice"
refuses "a wrong password is refused" "not stored" keep wrong
says_not "and not stored" "5001" ctl registry ls
check "a saved file's final space does no harm" keep "'lab '"
check "the cluster logs in" keep lab
says "ls shows the login" "^$closed +lab " ctl registry ls
eventually 60 "the service recovers" engines_run waiting 1
check "the failed one without restarts is started by hand" ctl service start --detach outside
eventually 30 "and runs" engines_run outside 1
check "a new service" private resolved
says "gets a digest with the cluster's login" "^$closed/resolved:1@sha256:" image_of resolved
check "a service whose own credentials are wrong" lab exec m1 \
    env "DOCKER_AUTH_CONFIG={\"auths\":{\"$closed\":{\"auth\":\"$(printf lab:old | base64)\"}}}" ctl service create --detach \
    --with-registry-auth --no-resolve-image --name expired --constraint node.hostname==w1 --stop-grace-period 0s \
    $closed/expired:1 sleep 600
eventually 30 "pulls with the cluster's login" engines_run expired 1
encoded=$(printf '{"username":"lab","password":"lab"' | base64 | cut -c1-40)
not_in_files() { no_output files_with "$encoded" "$1" /var/lib/skep /run/skep /etc/skep; }
check "the manager's files do not show the login" not_in_files m1
check "nor do the worker's" not_in_files w1

helper=/etc/skep/credential-helpers/docker-credential-lab
install_helper() { lab exec m1 sh -c "umask 077; mkdir -p ${helper%/*}; cat >$helper.new; chmod +x $helper.new; mv $helper.new $helper"; }
login_shows() { ctl registry ls --format '{{.Username}}/{{.Error}}' | grep -x "$1"; }
check "a wrong password can be forced" keep wrong --no-verify
refuses "a helper must be installed" "install it on every manager" ctl registry login --helper lab $closed
check "install it" install_helper <<<$'#!/bin/sh\necho \'{"Username":"first","Secret":"x"}\''
check "log in with it" ctl registry login --helper lab --renew-every 5s $closed
check "its credentials are stored" login_shows first/
check "its token changes" install_helper <<<$'#!/bin/sh\necho \'{"Username":"lab","Secret":"lab"}\''
eventually 30 "the leader renews the login" login_shows lab/
check "the helper breaks" install_helper <<<$'#!/bin/sh\necho no network >&2; exit 1'
eventually 30 "ls shows why" login_shows "lab/the helper exited with status 1: no network"

check "remove those services" ctl service rm app pinned outside long inside waiting resolved expired
check "the worker leaves" lab exec w1 ctl swarm leave
check "and is removed" ctl node rm --force w1
check "a service waits for a node" private late --no-resolve-image
check "the worker joins as a new node" lab exec w1 ctl swarm join --token "$(ctl swarm join-token -q worker)" 10.77.0.11:2377
eventually 60 "and pulls with the last good login" engines_run late 1
check "remove the last service" ctl service rm late
eventually 30 "no container is left" no_containers
finish
