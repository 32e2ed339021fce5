#!/bin/bash
# Random steps have the same results under `ctl compose` on three hosts as under Docker Compose on one.
# The sequences in test/compose/sequences/slow run first.
# SEED (1) and STEPS (25) choose them; see test/compose/README.md.
# lab: -m 1 -w 2 --standalone
# seconds: 330
. "$(dirname "$0")/../lib/test.sh"
. "$here/../compose/lib.sh"

need_compose
exec "$compose_tests/compare.py" "$compose_tests"/sequences/slow/*.txt --seed "${SEED:-1}" --steps "${STEPS:-25}"
