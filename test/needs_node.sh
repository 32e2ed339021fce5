#!/bin/bash
# Fails, and says what to do, unless PATH has the Node.js that test/ui/package.json requires.
required=$(sed -n 's/.*"node": ">=\([0-9]*\)".*/\1/p' "$(dirname "$0")/ui/package.json")
found=$(node --version 2>/dev/null)
[[ $found =~ ^v([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$required" ] && exit
echo "This needs Node.js $required or later in PATH, which has ${found:-none}. Get it from nodejs.org, or conda-forge's package nodejs." >&2
exit 1
