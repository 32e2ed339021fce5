#!/bin/bash
# The disks that 0.5.0 wrote open whole and serve, and the cluster goes on from where it stood (test/data/v5).
# lab: own
# seconds: 90
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v5.sh"

revisions() { ctl stack history shop --format '{{.Revision}}'; }
members_are_apart() { [ "$({ running ring_a && running ring_b; } | sort | xargs)" = 'm1 w1' ] && members_find_data; }

open_disks
route_serves
check "all $(stored_facts | wc -l) facts hold" facts_hold "$changing"
address_changes
before=$(revisions)
data_is_there 'sent early late'
same "the shop has no new revision" "$before" "$(revisions)"
expired_user_returns
says "the context lists the nodes" w1 laptop node ls
exported_state_opens

# A drain has put both members of ring on m1.
check "w1 becomes a place for ring" ctl node update --label-add ring=yes w1

check "an emptied volume is restored from the first backup" restore_first --volume notes
eventually 30 "with its data" notes_are_whole
check "the database is created anew" shop up --wait --force-recreate db
says_not "with another hostname" "$(stored_identity shop_db.1 | cut -d ' ' -f 1)" identity shop_db.1
check "the shop is restored" restore_first --stack shop
eventually 30 "with the earlier rows" prints $'sent\nearly' inside shop_db.1 cat /data/rows
same "and the manifest's hostname" "$(stored_identity shop_db.1)" "$(identity shop_db.1)"
takes_further_backup notes 2

eventually 60 "the displaced member has moved with its data" members_are_apart
for task in ring_{a,b}.1; do same "$task keeps its hostname and address" "$(stored_identity "$task")" "$(identity "$task")"; done
records_follow
finish
