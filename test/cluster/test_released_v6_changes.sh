#!/bin/bash
# A cluster on the disks of 0.6.0 goes on from where it stood: it restores, backs up, sends an edit and takes a bad release back.
# lab: own
# seconds: 60
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v6.sh"

notices_change() { ctl status --format json | jq -c '.Problems[] | select(.Code == "volume-data-changed")' | grep notes; }

open_disks
check "a volume is restored" ctl backup restore --volume shop_data --as copy@m1 --at "$(stored_facts | sed -n 's/^backup \([^ ]*\) ID .*/\1/p')"
same "with its earlier row and its link" $'early\ncaf\351' "$(cd "$disks/m1/docker/volumes/copy/_data" && cat rows && readlink link)"
takes_further_backup notes 1
eventually 30 "which notices that notes was emptied" notices_change

echo colour=green >"$outside/kept/shop/settings"
check "an edit of the stored file is deployed" shop up -d
eventually 30 "and reaches the task" prints colour=green inside shop_db.1 cat /settings
eventually 30 "the shop serves" shop_serves
to_shop request --rate 5/s 'https://shop.example.com/#[1-1900]' >/dev/null 2>&1 </dev/null &
sleep 10 # A release is judged against the requests before it.
answer_with 502
refuses "a bad release is taken back" 'was taken back' shop up -d
eventually 30 "to the stored revision" shop_serves
finish
