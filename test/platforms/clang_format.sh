#!/bin/bash
# Runs clang-format 14, which defines the format of the sources: later versions lay out macros and initializers
# differently. Debian 13 does not have it, so there it runs in a Debian 12 root, which needs root.
cd "$(dirname "$0")/../.." || exit 1
for program in clang-format-14 clang-format; do
    [[ $("$program" --version 2>/dev/null) != *' version 14.'* ]] || exec "$program" "$@"
done
exec deploy/debian_root.sh debian12 sh -c 'deploy/deps.sh clang-format-14 >&2 && exec clang-format-14 "$@"' - "$@"
