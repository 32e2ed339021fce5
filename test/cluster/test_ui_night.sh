#!/bin/bash
# The page tells what has happened: the timeline, past logs, and a project's backups, certificates and mirror.
# The browser's steps are in test/ui/night.py. UI_SHOTS names a folder for screenshots.
# lab: -m 1 -w 1 --acme
# seconds: 240
. "$(dirname "$0")/lib/test.sh"

raise_session_priority
while read -r result statement; do
    [ "$result" = ok ]
    report $? "$statement"
done < <("$here/../ui/night.py" || echo "FAILED the browser runs")
finish
