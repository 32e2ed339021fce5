#!/bin/bash
# The demo's full tour holds what it shows.
# lab: own
# seconds: 480
# failover: yes
FULL=1 PATIENCE=3 "$(dirname "$0")/demo.sh" && echo "1 passed, 0 failed"
