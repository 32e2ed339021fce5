# Skep's one Makefile. `make help` lists the targets; output goes to build/<variant>/.
#   SAN=address,undefined | thread   sanitizers (variant asan, tsan)
#   FAILPOINTS=1                     compiles the named failure points in (variant failpoints)
#   CC, CFLAGS, CPPFLAGS, LDFLAGS    from the environment or as arguments; the flags follow Skep's own, and so override them
#   DEBUG_INFO=-g                    variables for a debugger too: the same code, which takes a fifth longer to build
#   WERROR=1                         a warning is an error, as in .ci/run
#   PRECOMPILE=                      uses no precompiled header, as ccache prefers
#   V=1                              shows the commands
# Adding a file or a folder needs no edit here: every folder, at any depth, is one static library of its *.c files.

VERSION := 0.7.0
PREFIX ?= /usr/local
DESTDIR ?=
ifeq ($(origin CC),default)
  CC := gcc
endif
SAN ?=
SAN_OPTIMIZE ?= -Og
FAILPOINTS ?=
DEBUG_INFO ?= -g1
WERROR ?=
V ?=
Q := $(if $(V),,@)
MAKEFLAGS += --no-builtin-rules

ifeq ($(SAN),)
  VARIANT := $(if $(FAILPOINTS),failpoints,release)
else ifeq ($(SAN),thread)
  VARIANT := tsan
else
  VARIANT := asan
endif
B := build/$(VARIANT)

PROGRAMS := $(patsubst %/main.c,%,$(wildcard managerd/main.c agentd/main.c ctl/main.c))
FOLDERS := $(filter-out agentd/tasks/gate test/sim/link,\
             $(sort $(patsubst %/,%,$(dir $(shell find common $(PROGRAMS) test/lib test/sim -name '*.c' 2>/dev/null)))))
GATE := $(B)/skep-gate
API := $(B)/skep-api
TAR := $(B)/skep-tar
FLOATING := $(B)/skep-floating
CLIENT := $(B)/ctl $(API) $(TAR)
CLIENT_PACKAGES := libprotobuf-c jansson yaml-0.1 libmicrohttpd libarchive libpcre2-8
DAEMON_PACKAGES := libmnl libnftables libcurl libsystemd libxxhash zlib
PACKAGES := $(CLIENT_PACKAGES) $(DAEMON_PACKAGES)
# pkg-config prints nothing if one package is missing, as those of the daemons are on a workstation.
PKG_CONFIG ?= pkg-config
PKG_CFLAGS := $(shell $(PKG_CONFIG) --cflags $(PACKAGES) 2>/dev/null || $(PKG_CONFIG) --cflags $(CLIENT_PACKAGES) 2>/dev/null)
PKG_LIBS = $(shell $(PKG_CONFIG) --libs $(if $(filter $(CLIENT),$@),$(CLIENT_PACKAGES),$(PACKAGES)))
MACOS := $(shell $(CC) -dumpmachine 2>/dev/null | grep -E 'darwin|macos')

WARNINGS := -Wall -Wextra $(if $(filter-out 0,$(WERROR)),-Werror) -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wundef -Wvla \
            -Wformat=2 -Wimplicit-fallthrough -Wswitch-enum -Wpointer-arith -Wwrite-strings
SKEP_CPPFLAGS := -I. -I$(B)/gen -D_GNU_SOURCE -DSKEP_VERSION='"$(VERSION)"' -MMD -MP $(if $(FAILPOINTS),-DFAILPOINTS)
SKEP_CFLAGS := -pipe $(DEBUG_INFO) $(WARNINGS) $(PKG_CFLAGS)
SKEP_LDLIBS = -lnng -lmbedtls -lmbedx509 -lmbedcrypto $(PKG_LIBS) -lpthread -lm
ifeq ($(SAN),)
  SKEP_CFLAGS += -O2 -fstack-protector-strong $(if $(MACOS),,-fPIE -fno-plt)
  # Distributions choose their own level, and none works without optimization.
  SKEP_CPPFLAGS += $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS))$(filter -O0,$(CFLAGS)),,-D_FORTIFY_SOURCE=2)
  SKEP_LDFLAGS := -pie -Wl,-z,relro,-z,now
else
  SKEP_CFLAGS += $(SAN_OPTIMIZE) -fsanitize=$(SAN) -fno-omit-frame-pointer -fno-sanitize-recover=all
  SKEP_LDFLAGS := -fuse-ld=gold# links in half the time
endif
# UBSan's checks of pointers take two fifths of the compiler's time. ASan sees the accesses that the first two would
# announce, and the tests' own code needs none of them. The fuzzers' build keeps all.
build/asan/obj/%.o: SKEP_CFLAGS += -fno-sanitize=pointer-overflow,object-size
build/asan/obj/test/%.o: SKEP_CFLAGS += -fno-sanitize=null,alignment
COMPILE = $(CC) $(SKEP_CPPFLAGS) $(STANDARD) $(SKEP_CFLAGS) $(CPPFLAGS) $(CFLAGS)

PROTOS := $(wildcard proto/*.proto)
GEN_C := $(PROTOS:%.proto=$(B)/gen/%.pb-c.c)
GEN_H := $(GEN_C:.c=.h)
lib_of = $(B)/lib/$(subst /,-,$(1)).a
sources_of = $(filter-out %/main.c,$(wildcard $(1)/*.c))
# The client has common/posix in place of the folders that need Linux. test/tidy.pl knows them too.
LIBS := $(foreach f,$(filter-out common/posix,$(FOLDERS)),$(if $(call sources_of,$(f)),$(call lib_of,$(f)))) $(B)/lib/proto.a
CLIENT_LIBS := $(filter-out %-linux.a %/common-identity.a %/common-restic.a,$(LIBS)) $(B)/lib/common-posix.a
BENCHES := $(patsubst test/bench/%.c,$(B)/bench/%,$(wildcard test/bench/bench_*.c))
SIM := $(if $(wildcard test/sim/main.c),$(B)/sim)

.PHONY: all programs client demo check check-all quick sim cluster fuzz vm bench benches tidy analyze format install deps help clean
.PHONY: FORCE
.DELETE_ON_ERROR:
.SECONDARY:

all: programs

# What is installed; tests need more packages.
programs: $(PROGRAMS:%=$(B)/%) $(GATE) $(API) $(TAR) $(FLOATING)
client: $(CLIENT)

# ---- building ------------------------------------------------------------------------------------

$(B)/gen/%.pb-c.c $(B)/gen/%.pb-c.h: %.proto
	@mkdir -p $(dir $@)
	@command -v $(PROTOC) >/dev/null || { echo "$(PROTOC) is missing; this installs or names what the build needs: make deps-build" >&2; exit 1; }
	$(Q)$(PROTOC) --proto_path=. --c_out=$(B)/gen $<

$(B)/obj/gen/%.o: $(B)/gen/%.c $(GEN_H) $(B)/compile-flags
	@mkdir -p $(dir $@)
	$(Q)$(COMPILE) -w -c -o $@ $<

# Most files include these headers, and parsing them once saves an eighth of the time. The build with sanitizers does without,
# and so finds a missing #include. A precompiled header fits only one level of optimization, so the unit tests have their own.
PRECOMPILE ?= $(if $(SAN)$(MACOS)$(filter-out gcc,$(CC)),,1)
PRECOMPILED := errno.h inttypes.h stdbool.h stdio.h stdlib.h string.h unistd.h $(patsubst %,proto/%.pb-c.h,control dispatcher objects rpc)
precompiled_in = $(if $(PRECOMPILE),$(B)/obj/$(1)/precompiled.h.gch)
$(B)/obj/%/precompiled.h.gch: $(B)/compile-flags | $(GEN_H)
	@mkdir -p $(dir $@) && printf '#include <%s>\n' $(PRECOMPILED) >$(basename $@)
	$(Q)$(COMPILE) -x c-header -c -o $@ $(basename $@)

define compile_source
@mkdir -p $(dir $@)$(if $(V),,$(info $()  CC $<))
$(Q)$(COMPILE) $(patsubst %.gch,-include %,$(filter %.gch,$^)) -c -o $@ $<
endef
$(B)/obj/%.o: %.c $(B)/compile-flags $(call precompiled_in,common) | $(GEN_H)
	$(compile_source)

# Every program links this library, so other flags link them all again.
$(B)/lib/proto.a: $(GEN_C:$(B)/%.c=$(B)/obj/%.o) $(B)/link-flags
	@mkdir -p $(dir $@); rm -f $@
	$(Q)$(AR) rcs $@ $(filter %.o,$^)

define library
$(call lib_of,$(1)): $(patsubst %.c,$(B)/obj/%.o,$(call sources_of,$(1))) $(B)/sources
	@mkdir -p $$(dir $$@); rm -f $$@
	$$(Q)$$(AR) rcs $$@ $$(filter %.o,$$^)
endef
$(foreach f,$(FOLDERS),$(eval $(call library,$(f))))

# The files of `ctl ui` are compiled into skep-api.
UI_FILES := $(sort $(wildcard ctl/ui/page/*.* ctl/ui/page/*/*.*))
$(B)/gen/ui_files.c: ctl/ui/embed.sh $(UI_FILES) $(B)/ui-files
	@mkdir -p $(dir $@)
	$(Q)ctl/ui/embed.sh ctl/ui/page $(UI_FILES) >$@
$(call lib_of,ctl/ui): $(B)/obj/gen/ui_files.o

# What no file's age tells: another version or compiler, other flags, or a source file that is gone. Rewritten only when they change.
$(B)/version: now = $(VERSION)
$(B)/sources: now = $(foreach f,$(FOLDERS),$(call sources_of,$(f)))
$(B)/ui-files: now = $(UI_FILES)
$(B)/unit-files: now = $(UNIT_SHARED)
$(B)/compile-flags: now = $(strip $(CC_VERSION) $(CC) $(DEBUG_INFO) $(CPPFLAGS) $(CFLAGS))
$(B)/link-flags: now = $(strip $(LDFLAGS) $(LDLIBS))
$(B)/version $(B)/sources $(B)/ui-files $(B)/unit-files: FORCE
# A command without any flags, such as `sudo make install`, keeps what was built with them.
FLAGS_GIVEN := $(filter command environment,$(foreach v,CC CFLAGS CPPFLAGS LDFLAGS LDLIBS DEBUG_INFO,$(origin $(v))))
$(B)/compile-flags $(B)/link-flags: $(if $(FLAGS_GIVEN),FORCE)
$(addprefix $(B)/,version sources ui-files unit-files compile-flags link-flags):
	@$(if $(STANDARD),,$(if $(filter %/compile-flags,$@),deploy/compiler.sh $(CC)))
	@mkdir -p $(dir $@)
	@now='$(subst ','\'',$(now))'; echo "$$now" | cmp -s - $@ || echo "$$now" >$@
$(patsubst %.c,$(B)/obj/%.o,$(shell grep -rls --include='*.c' SKEP_VERSION $(PROGRAMS) common test/unit test/integration)): $(B)/version

ifneq ($(MACOS),) # Its linker searches all archives again by itself, and hardens by default.
LINK = $(Q)$(CC) $(SKEP_CFLAGS) $(CFLAGS) $(LDFLAGS) -o $@ $(filter %.o %.a,$^) -Wl,-dead_strip_dylibs $(SKEP_LDLIBS) $(LDLIBS)
else
LINK = $(Q)$(CC) $(SKEP_CFLAGS) $(CFLAGS) $(SKEP_LDFLAGS) $(LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) \
       -Wl,--end-group -Wl,--as-needed $(SKEP_LDLIBS) $(LDLIBS)
endif

# Its own folders, common/ and proto/: nothing of another program.
libs_of_program = $(filter $(B)/lib/$(1)%.a $(B)/lib/common%.a $(B)/lib/proto.a,\
                    $(filter-out $(B)/lib/ctl-api% $(B)/lib/ctl-ui.a,$(if $(filter ctl,$(1)),$(CLIENT_LIBS),$(LIBS))))
define program
$(B)/$(1): $(B)/obj/$(1)/main.o $(call libs_of_program,$(1))
	@$(if $(V),,echo "  LINK $$@")
	$$(LINK)
endef
$(foreach p,$(PROGRAMS),$(eval $(call program,$(p))))

# The server that `ctl api` executes. It is linked without the command line's folders.
API_LIBS := $(addprefix $(B)/lib/,ctl-api%.a ctl-ui.a ctl-ops.a ctl-watch.a ctl-client.a ctl-json.a ctl-model.a ctl-parse.a common%.a proto.a)
$(API): $(B)/obj/ctl/api/main.o $(filter $(API_LIBS),$(CLIENT_LIBS))
	@$(if $(V),,echo "  LINK $@")
	$(LINK)

# Packs and unpacks the backups of volumes. As a program of its own, it keeps libarchive out of agentd.
$(TAR): $(B)/obj/agentd/volumes/tar/main.o $(B)/lib/agentd-volumes-tar.a $(B)/obj/agentd/volumes/disk_room.o \
        $(B)/lib/common.a $(B)/lib/common-posix.a $(B)/lib/common-model.a $(B)/lib/proto.a
	@$(if $(V),,echo "  LINK $@")
	$(LINK)

# Runs in every kind of image, so it brings all of itself; never sanitized: those need the C library's
# shared objects.
$(GATE): agentd/tasks/gate/gate.c agentd/tasks/core/gate.h $(B)/compile-flags $(B)/link-flags
	@mkdir -p $(dir $@)
	@$(if $(V),,echo "  LINK $@")
	$(Q)$(CC) -I. -D_GNU_SOURCE $(STANDARD) -Os $(WARNINGS) -fstack-protector-strong \
	    $(filter-out -fsanitize% --coverage -l%,$(CPPFLAGS) $(CFLAGS) $(LDFLAGS)) -fno-pie -no-pie -static -s -Wl,--gc-sections -o $@ $<
	@chmod 0755 $@ # Every user of a container runs it, whatever the umask of the build.

# Which source a failing seed belongs to; rewritten only when it changes.
$(B)/gen/sim_revision.h: FORCE
	@mkdir -p $(dir $@)
	@echo '#define SIM_REVISION "$(shell git describe --always --dirty 2>/dev/null || echo unknown)"' >$@.new
	@cmp -s $@.new $@ && rm $@.new || mv $@.new $@
$(B)/obj/test/sim/main.o: $(B)/gen/sim_revision.h

# Comes before the libraries, so that it takes the place of what touches the world.
SIM_LINK := $(patsubst %.c,$(B)/obj/%.o,$(wildcard test/sim/link/*.c))
$(B)/sim: $(B)/obj/test/sim/main.o $(SIM_LINK) $(LIBS)
	$(LINK) -Wl,--wrap=raft_step -Wl,--wrap=clock_wall_ns -Wl,--wrap=incoming_reply -Wl,--wrap=incoming_fail

$(B)/bench/%: $(B)/obj/test/bench/%.o $(LIBS)
	@mkdir -p $(dir $@)
	$(LINK)

# For editors and clangd, which also need the generated headers.
compile_commands.json: $(GEN_H) $(B)/gen/sim_revision.h FORCE
	$(Q)find common $(PROGRAMS) test -name '*.c' | sort | test/compile_commands.pl $(filter-out -MMD -MP,$(COMPILE)) >$@

-include $(shell find $(B)/obj -name '*.d' 2>/dev/null)
# The tests and packages need Linux and GNU's tools.
include $(if $(filter Linux,$(shell uname)),$(wildcard test/*/module.mk deploy/module.mk))

# This follows the modules, because one chooses the compiler for another architecture. Only a target that compiles needs one.
STANDARD := $(shell deploy/compiler.sh $(CC) 2>/dev/null)
CC_VERSION := $(shell $(CC) --version 2>/dev/null | head -n 1)
BUILT_WITH := $(file <$(B)/compile-flags)
ifeq ($(and $(STANDARD),$(findstring $(CC_VERSION),$(BUILT_WITH))),)
  ifeq ($(MAKECMDGOALS)$(FLAGS_GIVEN),$(if $(BUILT_WITH),install,-))
    # Under sudo, PATH may lead to another compiler. What is built can be installed, but must not get that one's objects.
    CC = $(error $(B) is out of date, and was built with another compiler; run make as before, and then make install)
  else
    $(B)/compile-flags: FORCE
  endif
endif

# ---- testing -------------------------------------------------------------------------------------

sim: $(SIM)
.PHONY: mutants
mutants:
	@test/sim/mutants.sh
cluster: all torture
	@test/cluster/run.sh
.PHONY: proofs
proofs: deps
	@test/proofs.sh $(PROOFS)
.PHONY: search
search: deps all mix
	@test/search/search.py --minutes $(or $(MINUTES),60)
benches: $(BENCHES)
bench: all benches
	@test/bench/run.sh $(B)
vm: all vm-tests
	@test/vm/run.sh
fuzz:
	@test/fuzz/run.sh
tidy:
	@test/tidy.sh
.PHONY: reference
reference: programs
	@test/reference.pl write $(B)
analyze: $(GEN_H) $(B)/gen/sim_revision.h
	@test/analyze.sh
format:
	test/platforms/clang_format.sh -i $$(git ls-files '*.c' '*.h')
check: deps-check
	@test/check.sh
.PHONY: coverage
coverage: deps-check
	@test/coverage.sh
check-all: deps
	@test/check_all.sh
quick:
	@test/quick.sh
demo:
	@test/cluster/demo.sh --build $(if $(KEEP),--keep)

# ---- installing ----------------------------------------------------------------------------------

DEB_BUILD := gcc libc6-dev make pkg-config git libnng-dev libmbedtls-dev libprotobuf-c-dev \
             protobuf-c-compiler libjansson-dev libmnl-dev libcurl4-openssl-dev libsystemd-dev \
             libyaml-dev uthash-dev libnftables-dev libmicrohttpd-dev libarchive-dev libpcre2-dev libxxhash-dev zlib1g-dev
DEB_UNIT := check libssl-dev libsubunit-dev tzdata
DEB_LAB := docker.io busybox-static iproute2 iptables nftables util-linux procps curl
DEB_HTTPS := openssl ca-certificates haproxy uacme pebble
DEB_VM := qemu-system-x86 qemu-utils openssh-client systemd kmod e2fsprogs dpkg-dev
DEB_DEMO = $(DEB_LAB) $(DEB_HTTPS) jq rsync $(if $(LAB_VM),$(DEB_VM))
DEB_INTEGRATION := $(DEB_HTTPS) iputils-ping dnsmasq-base e2fsprogs python3 rsync acl attr restic
DEB_TEST = $(DEB_UNIT) $(DEB_DEMO) $(DEB_INTEGRATION) $(DEB_VM) clang-22 clang-tidy-22 libclang-rt-22-dev clang-format gcc-12 shellcheck \
           docker-compose docker-registry libfaketime apache2-utils man-db iperf3 systemd-container openssh-server sudo \
           ansible-core python3-apt python3-yaml python3-jsonschema python3-docker chromium chromium-driver python3-selenium fonts-dejavu-core \
           golang-go golang-cfssl flake8 mypy yamllint python3-typeshed python3-psycopg python3-psycopg-pool python3-redis \
           wrk python3-grpcio python3-websockets lintian drbd-utils btrfs-progs xfsprogs libarchive-tools ufw hcloud-cli gnupg
.PHONY: deps-build deps-demo deps-check
deps:
	@deploy/deps.sh $(sort $(DEB_BUILD) $(DEB_TEST))
deps-build:
	@deploy/deps.sh $(DEB_BUILD)
deps-demo:
	@deploy/deps.sh $(DEB_BUILD) $(DEB_DEMO)
# Only what the build needs is required, and it may come from elsewhere. A test whose program is missing is skipped.
deps-check: own-build-folder
	@! command -v dpkg-query >/dev/null || deploy/deps.sh $(DEB_BUILD) $(DEB_UNIT) || :
	@deploy/compiler.sh $(CC) >/dev/null
	@test/can_build.sh '$(PROTOC)' '$(PACKAGES) $(UNIT_PACKAGES)' $(CC) $(CPPFLAGS) $(CFLAGS)
	@! test/cluster/lab probe 2>/dev/null || deploy/deps.sh $(DEB_LAB) $(DEB_INTEGRATION) || :

# On Debian 13 the docker client and the gold linker are packages of their own, and protoc-c warns that protoc has replaced it.
PROTOC := $(if $(shell command -v protoc-c),protoc-c,protoc)
ifeq ($(HOST_SYSTEM),debian13)
  PROTOC := protoc
  DEB_BUILD += protobuf-compiler
  DEB_LAB += docker-cli
  DEB_DEMO += docker-buildx
  DEB_UNIT += tzdata-legacy
  DEB_TEST += binutils-gold
else ifeq ($(HOST_SYSTEM),debian12)
  DEB_TEST += lexicon python3-dnspython python3-boto3 knot # Debian 13 has no lexicon.
endif

help:
	@echo "make all       build managerd, agentd and ctl into $(B)/"
	@echo "make client    build only ctl, skep-api and skep-tar, without the daemons' libraries; also for macOS (untested)"
	@echo "make demo      install what is needed, build, and run a shop on a real cluster (KEEP=1 leaves it up)"
	@echo "               FULL=1: the whole tour, with moves, rollbacks, a drain and a floating address"
	@echo "               LAB_VM=1: on virtual machines, where the database is mirrored and its host loses power"
	@echo "make check     install what is needed, build, and run the main tests; names those that cannot run here"
	@echo "make check-all the tests that .ci/run leaves out, but for the slow ones (test/README.md)"
	@echo "               it continues where it stopped on the same commit, as make proofs does; AGAIN=1 runs everything"
	@echo "make coverage  the share of each folder's lines that the unit tests and simulations run"
	@echo "make quick     build, tidy, the unit tests of what changed, and some seeds of the simulator"
	@echo "make unit      unit tests under ASan and UBSan; make unit-plain runs them without, and with all seeds"
	@echo "make sim       build the simulator: $(B)/sim --seed S | --seeds A..B -j2"
	@echo "make mix       build the simulation of all features together: $(B)/mix --seed S | --seeds A..B -j2"
	@echo "make mutants   plant bugs, one at a time, which the simulator must find"
	@echo "make cluster   tests with real daemons and real Docker engines (root)"
	@echo "make proofs    the run before a release: the slow cluster tests and the planted bugs; a skipped test fails (root)"
	@echo "               PROOFS='slow/manual.sh ...': only these cluster tests"
	@echo "make search    look for faults on new seeds, in the simulation and with real programs (root; MINUTES=60)"
	@echo "make torture   build test/torture: real managers under faults, judged (test/torture/README.md)"
	@echo "make vm        tests of kernel parts in a virtual machine (qemu, a Debian kernel)"
	@echo "make fuzz      a short run of every fuzz target; make fuzz-corpus only replays their inputs, without clang"
	@echo "make bench     figures against stated goals"
	@echo "make tidy      layering, banned calls, sizes, formatting"
	@echo "make analyze   clang-tidy, shellcheck, flake8, mypy, eslint and tsc on what is new since the latest release"
	@echo "make reference regenerate the lists of commands, keys, options, metrics and events in docs/reference"
	@echo "make format    clang-format every source"
	@echo "make install   DESTDIR= PREFIX=/usr/local; make uninstall takes the same, and keeps the cluster's data"
	@echo "make compile_commands.json   for editors and clangd"
	@echo "make deb       install what building needs, and make the Debian packages skep and skep-client"
	@echo "               DEBIAN=12|13 ARCH=amd64|arm64: for another system than this one (root or sudo)"
	@echo "make dist      make a release in build/dist: packages for hosts, and the client as an archive and an image"
	@echo "make dist-pins pin the libraries of make dist to Debian's newest sources, and print what has changed"
	@echo "make platforms tests on Debian 13 and arm64, and of mixed clusters (test/platforms/README.md)"
	@echo "make deps      install Debian packages for building, testing and the demo (root); make deps-build: for building only"
	@echo "CC= CFLAGS= CPPFLAGS= LDFLAGS=  DEBUG_INFO=-g  WERROR=1  SAN=address,undefined|thread  FAILPOINTS=1  V=1"

clean:
	rm -rf build compile_commands.json
