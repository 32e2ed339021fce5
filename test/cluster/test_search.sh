#!/bin/bash
# The scripts in test/search/scripts break no rule of the search, other than its known failures.
# lab: own
# seconds: 600
# failover: yes
. "$(dirname "$0")/lib/test.sh"

for script in "$here"/../search/scripts/*.txt; do
    check "${script##*/}" "$here/../search/search.py" --shorten 0 "$script"
done
finish
