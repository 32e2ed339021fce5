#!/bin/bash
# An agent of 0.4.0 never serves a route without the options that it does not know.
# lab: own
# seconds: 40
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/https.sh"
. "$here/lib/releases.sh"
needs_release "$RELEASE_0_4"
trap 'lab down' EXIT

check "a new manager and an old worker" env SKEP_BUILD_w1="${old:?}" lab up -m 1 -w 1 --acme || finish
lab acme dns app.test m1
for path in plain api; do
    check "a route for /$path" python_service "$path" '' --label com.docker.stack.namespace=app \
        --constraint node.role==manager --https "app.test/$path:8000"
    eventually 60 "both hosts serve it" all_serve 'm1 w1' "https://app.test/$path" || finish
done
refuses "an option is refused" "upgrade or remove node w1" ctl service update -d --https-strip-prefix api

lab stop w1 agentd
check "the worker is upgraded" lab start w1 agentd
eventually 30 "and the option is accepted" ctl service update -d --https-strip-prefix api
eventually 30 "the route is ready" route_is app.test/api ready

lab stop w1 agentd
check "the old agent returns" env SKEP_BUILD_w1="$old" lab start w1 agentd
eventually 30 "its host closes the route" answers 503 --connect-to ::w1: https://app.test/api
eventually 30 "route ls says why" route_is app.test/api 'failed.*w1.*too old for --https-strip-prefix'
check "the other route is served" all_serve 'm1 w1' https://app.test/plain

lab stop w1 agentd
check "the worker is upgraded again" lab start w1 agentd
eventually 30 "and serves the route" all_serve 'm1 w1' https://app.test/api
eventually 30 "which is ready" route_is app.test/api ready
finish
