#!/bin/sh
# Decides whether a compiler may build Skep. Prints its option for C23, or fails and says what to do.
# Usage: compiler.sh COMPILER...
#
# The build requires GCC 16, or a clang that knows C23. Packages are the one exception, because a host has only its own
# system's compiler: `make deb` (SKEP_PACKAGING) and all work in a system of debian_root.sh (SKEP_ROOT) accept GCC 12.
REQUIRED_GCC=16
oldest=$REQUIRED_GCC
[ -z "${SKEP_PACKAGING:-}${SKEP_ROOT:-}" ] || oldest=12

# holds CONDITION COMPILER...: asks the preprocessor.
holds() {
    condition=$1 && shift
    printf '#if !(%s)\n#error\n#endif\n' "$condition" | "$@" -E -x c - >/dev/null 2>&1
}

if holds "defined __clang__ || __GNUC__ >= $oldest" "$@" -std=gnu23; then
    echo -std=gnu23
elif holds "!defined __clang__ && __GNUC__ >= $oldest" "$@" -std=gnu2x; then
    echo -std=gnu2x # GCC 12 and 13 know only the draft's name.
else
    found=$("$@" --version 2>/dev/null | head -n 1)
    cat >&2 <<END
Skep needs GCC $oldest or later, or a clang that knows C23, but '$*' is ${found:-not installed}.
Name another compiler, as in: make CC=gcc-$REQUIRED_GCC
Debian 12 and 13 have no GCC $REQUIRED_GCC. "The compiler" in docs/reference/install.md shows how to get it from conda-forge.
'make deb' and 'make dist' work with Debian's own compiler.
END
    exit 1
fi
