#!/bin/bash
# The shop takes orders while its database password is rotated, a broken image is deployed, and the stack is rolled back by two
# revisions. No request fails.
# lab: own
# seconds: 450
. "$(dirname "$0")/../lib/test.sh"
. "$here/lib/shop.sh"
orders=$(mktemp -d)
trap 'customers_stop; rm -rf "$orders"; lab down' EXIT

api() { ctl service inspect --format "$1" shop_api; }
api_image() { api '{{.Spec.TaskTemplate.ContainerSpec.Image}}'; }

check "a cluster" lab up -m 1 -w 2 || finish
check "images from Debian's packages" lab debian-images || finish
shop_copy
check "the shop is up" shop_up || finish
first_image=$(api_image) database=$(tasks_of shop_db)
customers_start opening m1 w1 w2
eventually 30 "it takes orders" orders_flow || finish

customers_begin rotation
shop_set_login app_2
says "the plan names the secret" db-login shop_up --dry-run
says_not "and not its content" app_2 shop_up --dry-run
check "up with a new login" shop_up || finish
eventually 30 "every connection uses it" shop_logs_in_as app_2
check "the old role is dropped" shop_sql 'DROP ROLE app_1'
period_holds rotation

customers_begin broken
in_project sed -i 's/^import json$/import no_such_module/' app/api.py
refuses "up with an API that cannot start" "shop_api|no_such_module" shop_up --build
eventually 60 "the API is rolled back" shop_is_complete
same "to its first image" "$first_image" "$(api_image)"
period_holds broken

customers_begin rollback
ctl stack history shop | sed 's/^/  /'
same "the two deployments and the automatic rollback are revisions" 4 "$(shop_revision)"
check "roll both deployments back" ctl stack rollback --to 1 shop
eventually 30 "every connection uses the first login again" shop_logs_in_as app_1
same "every service of the application has the first image" "$first_image" \
    "$(ctl service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}' shop_{api,worker,migrate} | sort -u)"
period_holds rollback

customers_stop
same "the database was never restarted" "$database" "$(tasks_of shop_db)"
prints_nothing "no request failed at all" orders_failures
prints_nothing "none of $(orders_taken) acknowledged orders is lost" orders_lost
finish
