#!/bin/bash
# The build honours the caller's compiler and flags, and says what it lacks. It compiles a few files, in a copy of the source.
. "$(dirname "$0")/cluster/lib/test.sh"
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cp -r "$here"/../../{Makefile,agentd,common,ctl,deploy,managerd,proto,test} "$tree" && cd "$tree" || exit 1
unset MAKEFLAGS CC CFLAGS CPPFLAGS LDFLAGS LDLIBS DEBUG_INFO WERROR SKEP_ROOT
object=build/release/obj/common/probe.o gate=build/release/skep-gate
cat >common/probe.c <<'END'
#include "common/mem.h"
#ifdef WORD
const char word[] = WORD;
#endif
#if defined __OPTIMIZE__ && defined __SSP_STRONG__ && _FORTIFY_SOURCE >= 2
const char mode[] = "is hardened";
#endif
#ifdef WARN
static int unused;
#endif
END
built_with() { make -s "$@" $object && strings $object; }
built_in_environment() { env "$@" make -s $object && strings $object; }

for built in built_with built_in_environment; do
    says "$built CC" 'clang version' $built CC=clang-22
    says "$built CPPFLAGS" 'two words' $built CPPFLAGS="-DWORD='\"two words\"'"
    says "$built CFLAGS, the hardening stays" 'is hardened' $built CFLAGS=-O1
    says_not "$built CFLAGS, which override Skep's" 'is hardened' $built CFLAGS=-O0 WERROR=1
done
check "a distribution's own level of _FORTIFY_SOURCE is no conflict" built_with CPPFLAGS=-D_FORTIFY_SOURCE=3 WERROR=1
refuses "a warning stops the gate" unused built_with CFLAGS=-DWARN WERROR=1
says "it does not stop a user" 'warning: .*unused' built_with CFLAGS=-DWARN
says_not "the same flags build nothing again" ' CC ' make CFLAGS=-DWARN $object
says_not "nor does a command without flags" ' CC ' make $object
touch proto/specs.proto
says "a change below the precompiled header builds again" ' CC ' make CFLAGS=-DWARN $object

mkdir old && ln -s "$(command -v gcc-12)" old/gcc
with_old() { PATH=$tree/old:$PATH "$@"; }
refuses "an old compiler is refused" "needs GCC 16 .* but 'gcc' is .* 12\\." with_old make -s $object
same "only once" 1 "$(with_old make -sk -j2 programs 2>&1 | grep -c 'needs GCC')"
refuses "so is a missing one" "'no-gcc' is not installed" make -s CC=no-gcc $object
check "what compiles nothing needs none" with_old make -s help
says "a system of debian_root.sh uses its own, and builds again" 'GCC: .* 12\.' with_old built_in_environment SKEP_ROOT=debian12
echo '#!/bin/sh' >deploy/make_deb.sh # It would run even with -n.
says "so does make deb" 'std=gnu2x' with_old make -n deb
refuses "a folder that it has built does not excuse it later" 'needs GCC 16' with_old make -s $object
refuses "make install adds no objects of another compiler" 'built with another compiler' make -s install DESTDIR="$tree/none"
says_not "any other target builds again" 'GCC: .* 12\.' built_with

umask 077
check "the static program builds with flags for dynamic ones" make -s CFLAGS=-fPIE LDFLAGS='-pie -lsystemd -Wl,--build-id=0x0123abcd' $gate
same "every user can run it" 755 "$(stat -c %a $gate)"
says "it has got LDFLAGS" 0123abcd readelf -n $gate
refuses "it is still static" 'not a dynamic' ldd $gate
same "the other five programs get LDFLAGS beside the hardening" 5 "$(make -n LDFLAGS=-Lmine programs | grep -c -e '-z,now -Lmine')"

check "a compilation database" make -s compile_commands.json
mapfile -t command < <(jq -r '.[] | select(.file == "managerd/main.c") | .arguments[]' compile_commands.json)
check "its command compiles a file that needs the generated headers" "${command[@]}" -fsyntax-only

mkdir bin && ln -s /usr/bin/* bin && rm bin/dpkg* && ln -sf "$(command -v gcc)" bin
prints_nothing "make check needs no dpkg" env PATH="$tree/bin" make -s deps-check
refuses "there it names a missing library" 'cannot find:.* jansson' env PATH="$tree/bin" PKG_CONFIG_LIBDIR=/none make -s deps-check
finish
