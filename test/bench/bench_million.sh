#!/bin/bash
# Starts a million tasks in 1 000 services on 5 000 agents, and prints the time and memory that it takes. AGENTS, SERVICES, TASKS
# and MANAGERS set another size. It ends after LIMIT seconds with what it has reached.
# Runs only when named: it needs all processors for minutes, and many gigabytes.
set -u
AGENTS=${AGENTS:-5000} SERVICES=${SERVICES:-1000} TASKS=${TASKS:-1000000} LIMIT=${LIMIT:-1200} PARTS=scale \
    exec "$(dirname "$0")/agents/run.sh"
