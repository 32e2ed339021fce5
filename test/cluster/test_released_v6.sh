#!/bin/bash
# The disks that 0.6.0 wrote open whole and serve (test/data/v6). What takes longer is in test_released_v6_changes.sh.
# lab: own
# seconds: 60
# gate: stored data
. "$(dirname "$0")/lib/test.sh"
. "$here/lib/released_v6.sh"

has_fitness() (facts() { ctl node inspect --stale w2 | flat node; } && facts_hold '^$' '^node w2 Fitness')
revisions() { ctl stack history shop --format '{{.Revision}}'; }

stored_disks
set_clock_back
start_on_disks
eventually 30 "w2 has its fault, which a new cluster forgets" has_fitness
form_cluster
eventually 60 "the route is ready" route_is shop.example.com ready
check "all $(stored_facts | wc -l) facts hold" facts_hold "$changing|^node w2 Fitness"
same "a deployer reads her kept standard output" 'v6 blog starts' "$(since_start as dora service logs --raw blog_app 2>/dev/null)"
refuses "but not that of another service" 'no such task or service' since_start as dora service logs hungry
same "and gets only her part of the timeline" blog "$(since_start as dora status --format json | jq -r '[.Timeline.Entries[].Stack] | unique[]')"
refuses "a deleted log stays gone" 'no such task or service' since_start ctl service logs leaky
check "the blog's deleted data comes back" ctl volume undelete blog
exported_state_opens

restart_at_true_time
check "the blog is deployed again" compose_as dora blog up -d
check "the stored DNS token works" ctl dns configure --take-over
data_is_there $'early\nlate'
before=$(revisions)
answer_with 500
says "the release that was taken back gets a warning" 'not passed' shop up -d --dry-run
answer_with 201
check "the same shop is deployed" shop up -d
same "which makes no revision" "$before" "$(revisions)"
records_follow
finish
