#!/bin/bash
# The sequences in test/compose/sequences have the same results under `ctl compose` as under Docker Compose.
# lab: -m 1 -w 2 --standalone
# seconds: 120
. "$(dirname "$0")/lib/test.sh"
. "$here/../compose/lib.sh"

need_compose
exec "$compose_tests/compare.py" "$compose_tests"/sequences/*.txt
