#!/bin/bash
# The shop is backed up to S3 under load, and every host is destroyed. A rehearsal on one host leaves no trace outside it. The
# recovery on three new hosts has HTTPS, the built image, the secrets and every order up to the backup.
# lab: own
# seconds: 200
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/shop.sh"
. "$here/lib/backups.sh"
orders=$(mktemp -d)
trap 'customers_stop; lab down; rm -rf "$orders" "$outside"' EXIT
use_s3

# The lab's images stand for those of a registry. They do not include the one that the project builds.
new_hosts() { lab replace "$1" 0 && lab debian-images; }
orders_through() { lab exec client curl -fsS -m 10 -d '{"item": "wax"}' --connect-to "::$1:" "$shop_url/orders"; }
api_identity() { ctl exec shop_api.1 cat /run/secrets/db-login /app/edition.py; }
route_is_ready() { ctl route ls | grep -E "^$1 .* ready "; }

# shop_is_back HOST...
shop_is_back() {
    local host
    eventually 120 "every service runs" shop_is_complete || finish
    prints_nothing "none of the $(orders_taken) orders before the backup is lost" orders_lost
    check "pg_amcheck is clean" ctl exec shop_db.1 pg_amcheck -U shop --install-missing --heapallindexed shop
    same "the API has its secret and its image" "$identity" "$(api_identity)"
    for host; do eventually 30 "$host takes an order by HTTPS" orders_through "$host"; done
    eventually 30 "the worker ships" shop_has_shipped_all
    same "the certificate is the former one" 1 "$(lab acme orders)"
}

# A cluster that is not a rehearsal orders a certificate for this service, and sends a message about it.
add_broken_service() {
    check "a service with a new name that cannot run" create broken 1 --constraint node.labels.missing==1 --https new.example.com:80
}

check "a lab" lab up -m 1 -w 2 --acme || finish
check "images from Debian's packages" lab debian-images || finish
for name in shop new; do lab acme dns "$name.example.com" m1; done
s3_start || finish
receiver_start || finish
shop_copy && shop_enable_https && shop_set_login app_1
in_project sh -c "echo '# $(new_password)' >app/edition.py"
check "deploy the shop" shop_up --wait || finish
[ "$(node_of shop_data)" != m1 ] || check "the database moves to a host whose name will not return" ctl volume move shop_data w1
eventually 60 "it takes an order by HTTPS" orders_through m1 || finish
identity=$(api_identity)

echo "  ---- a backup under load"
customers_start before m1 w1
check "configure" ctl backup configure "${access[@]}" --schedule @yearly || finish
eventually 60 "orders flow" orders_flow
customers_begin backup
check "back up" ctl backup run || finish
period_holds backup
customers_stop
rm "$orders"/*backup.*.log # Only the orders before the backup are promised.

echo "  ---- a rehearsal"
check "one new host" new_hosts 1 || finish
forget_messages
writes=$(s3_writes)
check "rehearse" ctl backup restore "${access[@]}" --rehearsal || finish
add_broken_service
shop_is_back m1
check "add a receiver" ctl notify add --name added --after 2s "http://$CLIENT_ADDRESS:8080/inbox/token"
refuses "it tests no receiver" rehearsal ctl notify test added
refuses "it makes no backup" rehearsal ctl backup run
eventually 60 "status has a problem" fails_with broken ctl status --details
sleep 20 # A message or an order would follow in this time.
same "nothing was written to the repository" "$writes" "$(s3_writes)"
same "no certificate was ordered" 1 "$(lab acme orders)"
prints_nothing "no message was sent" cat "$outside/inbox"

echo "  ---- the recovery"
check "three new hosts" new_hosts 3 || finish
check "recover" ctl backup restore "${access[@]}" || finish
shop_is_back m1 m2 m3
add_broken_service
check "this cluster makes a backup" ctl backup run
check "which the server counts" test "$(s3_writes)" -gt "$writes"
eventually 60 "it orders a certificate" route_is_ready new.example.com
eventually 60 "it sends a message" got_message broken
check "the repository passes a check" ctl backup check
finish
