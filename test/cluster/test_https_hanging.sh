#!/bin/bash
# A site that hangs is a problem, which names the service behind it and its memory kills. Uploads that break off are none.
# lab: own
# seconds: 90
# shellcheck disable=SC2317 # the conditions are called by name
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/https.sh"
trap 'lab down' EXIT

site='
import http.server, time
class Site(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        if self.rfile.read(int(self.headers["Content-Length"])) == b"hang": time.sleep(600)
        self.send_response(204)
        self.end_headers()
http.server.ThreadingHTTPServer.request_queue_size = 100
http.server.ThreadingHTTPServer(("", 8000), Site).serve_forever()'
order() { request --fail --data x 'https://web.test/?[1-25]'; }
give_up() { fails_with 'timed out' request -m 8 --parallel --parallel-immediate "$@" 'https://web.test/?[1-6]'; }
kill_is_named() {
    lab docker m1 exec "$(lab docker m1 ps -q -f name=api)" dd if=/dev/zero of=/dev/null bs=200M count=1
    give_up --data hang && fails_with 'Possible cause: api' ctl status
}
is_cured() { order && ctl why api | grep 'api works'; }

check "a host and a certificate authority" lab up -m 1 -w 0 --acme || finish
lab acme dns web.test m1
check "a network" ctl network create --driver overlay back
check "a service" ctl service create --detach --no-resolve-image --name api --network back --limit-memory 32m busybox sleep 1d
check "and a site in front of it" ctl service create --detach --no-resolve-image --name web --network back --https web.test:8000 \
    --mount type=bind,src=/usr,dst=/usr,readonly busybox /usr/bin/python3 -c "$site"
eventually 90 "the site works" ctl why web || finish
eventually 30 "orders succeed" order

check "uploads break off" give_up --http1.1 --data x -H 'Content-Length: 9000'
check "visitors give up with HTTP/1.1" give_up --http1.1 --data hang
check "and with HTTP/2" give_up --http2 --data hang
eventually 40 "only the visitors count" reports web '12 times, the client gave up'
refuses "the problem admits that it knows no cause" 'not known.*api' ctl status --format json
says "the service behind is not said to work" 'api may have a problem' ctl why api
eventually 80 "a memory kill points at it" kill_is_named
refuses "and its verdict has the cause" 'lack of memory' ctl why api
eventually 60 "the problem ends when orders succeed" is_cured
finish
