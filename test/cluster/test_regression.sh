#!/bin/bash
# A protected project asks at a terminal before it gets an older checkout or a rejected image. A script gets a warning.
# lab: -m 1 -w 0
# seconds: 150
. "$(dirname "$0")/lib/test.sh"
dir=/run/regression

# in_checkout NAME LINE
in_checkout() { lab exec m1 sh -c "cd $dir/$1 && $2"; }
commit='git add -A && git -c user.name=a -c user.email=a@example.com commit -qm'
up() { in_checkout "$1" "ctl compose up -d ${*:2} </dev/null"; }
# answering ANSWER CHECKOUT COMMAND...
answering() { in_checkout "$2" "echo $1 | script -qec 'ctl ${*:3}' /dev/null"; }
# release VERSION COMMAND
release() { in_checkout a "printf 'FROM busybox\nRUN echo $1 >/version\nCMD $2\n' >Dockerfile && $commit $1"; }
version() { in_checkout a 'ctl compose exec -T app cat /version </dev/null'; }
lacks_commit='site is protected: this checkout lacks commit'

lab exec m1 sh -c "mkdir -p $dir/a && cd $dir/a && git init -q && cat >compose.yaml" <<'YAML'
name: site
x-skep: {protect: true}
services:
  app: {build: ., image: site-app, restart: always, stop_signal: KILL, network_mode: none}
YAML
check "a first commit" release 1 'sleep 9999'
check "and a colleague's clone of it" in_checkout a 'git clone -q . ../b'
check "a second commit" release 2 'sleep 9999'
check "is deployed" up a --build
second=$(in_checkout a 'git rev-parse HEAD | cut -c1-8')

refuses "the colleague is asked, and says no" "$lacks_commit $second, on which revision 1 is based" answering n b compose up -d --build
check "a plain up" up a
same "shows that nothing was built" 2 "$(version)"
refuses "a stack asks too" "$lacks_commit" answering n b stack deploy -c compose.yaml site
says "a yes goes on" 'y/N' answering y b compose up -d
says_not "--yes answers" 'y/N' answering n b compose up -d --yes
says "a script gets a warning" "^Warning: $lacks_commit" up b
says_not "on standard error" "$lacks_commit" up b '2>/dev/null'
check "the colleague fetches, but does not merge" in_checkout b 'git fetch -q'
says "which is not enough" "$lacks_commit" up b
check "the colleague squashes it" in_checkout b "git -c user.name=a -c user.email=a@example.com merge -q --squash FETCH_HEAD && $commit squashed"
says_not "the same files count as that commit" "$lacks_commit" up b

check "a third commit crashes" release 3 false
check "a shallow clone of it, and a copy without git" in_checkout a "git clone -q --depth 1 file://$dir/a ../c && mkdir ../d && cp Dockerfile compose.yaml ../d"
says_not "the first cannot tell" "$lacks_commit" up c
says_not "nor can the second" "$lacks_commit" up d
other_build='last build is not what runs in site_app'
says_not "down has no warning while the last build runs" "$other_build" answering n a compose down --dry-run

refuses "the crash is taken back" 'taken back' up a --build
again='site_app gets the image of the failed revision 2 again'
refuses "a plain up asks, and advises a build" "$again; .*--build" answering n a compose up -d
refuses "the same build asks, without that advice" "$again"$'\r$' answering n a compose up -d --build
same "the former version stays" 2 "$(version)"
says "down warns, because no later up can" "$other_build" answering n a compose down --dry-run
says_not "but not a script" "$other_build" in_checkout a 'ctl compose down --dry-run 2>&1 >/dev/null </dev/null'
output=$(up a --build 2>&1)
says "a script gets a warning" "^Warning: .*$again\$" echo "$output"
says "and goes on" 'taken back' echo "$output"
says_not "nobody advises the option that it has" 'with --build' echo "$output"
says_not "a checkout need not have a commit that was taken back" "$lacks_commit" up b --dry-run
check "an older one" in_checkout b 'git reset -q --hard HEAD~'
says "still lacks what the rollback has brought back" "$lacks_commit $second" up b --dry-run
finish
