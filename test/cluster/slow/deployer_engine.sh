#!/bin/bash
# A deployer builds, runs, enters and copies in its own project, and is refused everywhere else.
# lab: -m 1 -w 1
# seconds: 400
. "$(dirname "$0")/../lib/test.sh"
dir=/run/shop

in_project() { lab exec m1 env -C $dir timeout 120 "$@"; }
as() { in_project ctl --identity "/run/$1" --host 10.77.0.11:2377 "${@:2}"; }
put() { in_project tee "$1" >/dev/null; }
# project BUILD_KEYS [SERVICE_KEYS]
project() {
    put compose.yaml <<YAML
services:
  web: {build: {context: ., $1}, command: sleep 10000, stop_signal: KILL, volumes: ["data:/data"], ${2:-}}
volumes: {data: {}}
YAML
}

lab exec m1 mkdir -p $dir
printf 'FROM busybox\nRUN echo one >/version\n' | put Dockerfile
project ''
check "a deployer" in_project ctl user create ci --role deployer --stack shop -o /run/ci || finish
check "a viewer" in_project ctl user create eye --role viewer -o /run/eye
check "the deployer builds and deploys" as ci compose up -d --build || finish
says "exec" one as ci compose exec web cat /version
check "cp into the container" as ci compose cp Dockerfile web:/data/file
check "cp out of it" as ci compose cp web:/data/file back
check "the file is unchanged" in_project cmp Dockerfile back
says "run" one as ci compose run --rm web cat /version
says "top" sleep as ci compose top
says "images" shop-web as ci compose images
says_not "ordinary work records no refusal" '[Rr]efused' lab ctl audit --user ci

check "an admin builds another project" in_project ctl compose -p blog up -d --build
refuses "a privileged exec" 'may not be privileged' as ci exec --privileged shop_web.1 true
refuses "another stack's container" 'No such container' as ci exec blog_web.1 true
says "which is recorded" 'blog_web' lab ctl audit --user ci
says "the viewer's top" sleep as eye top blog_web.1
refuses "the viewer's exec" 'viewer may not' as eye exec blog_web.1 true
project 'network: host'
refuses "a build on the host's network" networkmode as ci compose build
project 'tags: [busybox]'
refuses "a build with another tag" 'value of "t"' as ci compose build
project '' 'image: blog-web'
refuses "another stack's image name" 'not one of stack shop' as ci compose build
refuses "a push" 'deployer' as ci image push busybox
project ''
check "an admin adds a capability" lab ctl service update --cap-add NET_ADMIN shop_web
refuses "that closes the task" 'only an admin may change or enter' as ci exec shop_web.1 true
check "down removes the volume" as ci compose down -v
says_not "which is gone" shop_data lab ctl volume ls
finish
