#!/bin/bash
# Random steps have the same results under `ctl compose` on three hosts as under Docker Compose on one.
# SEED (1) and STEPS (300) choose them; see test/compose/README.md.
# lab: -m 1 -w 2 --standalone
# seconds: 1500
. "$(dirname "$0")/../lib/test.sh"
. "$here/../compose/lib.sh"

need_compose
exec "$compose_tests/compare.py" --seed "${SEED:-1}" --steps "${STEPS:-300}"
