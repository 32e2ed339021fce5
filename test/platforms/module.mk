# Tests on other systems than this machine's; see README.md here.
.PHONY: platforms unit-arm64 deps-emulated unit-emulated

platforms: deps
	@test/platforms/run.sh --all

# The unit tests of the arm64 build, under qemu-user.
unit-arm64:
	@test/platforms/emulate.sh deploy/debian_root.sh $(SYSTEM)-cross-arm64 \
	    env PKG_CONFIG_LIBDIR=/usr/lib/aarch64-linux-gnu/pkgconfig:/usr/share/pkgconfig sh -c \
	    'make -s deps-emulated ARCH=arm64 && make -s -j"$$(nproc)" unit-emulated ARCH=arm64'

# These two run inside the cross-building system.
deps-emulated:
	@deploy/deps.sh $(DEB_BUILD_FOR_ARCH) check:$(ARCH) libsubunit-dev:$(ARCH) libssl-dev:$(ARCH) iproute2 openssl procps \
	    rsync acl attr restic
unit-emulated: unit-plain-programs
	@UNIT_SKIP=test/platforms/not_emulated.txt test/run_unit.sh $(UNIT_PROGRAMS)

# What run.sh needs on Debian 13: DEB_TEST without the compilers, linters and emulators, which take minutes to install.
.PHONY: deps-platform
deps-platform:
	@deploy/deps.sh e2fsprogs $(DEB_BUILD) $(DEB_DEMO) check libsubunit-dev libssl-dev openssl iputils-ping docker-registry apache2-utils \
	    acl attr dpkg-dev python3 tzdata restic openssh-client openssh-server drbd-utils dnsmasq-base kmod

# For mbedtls4.sh: the programs with the mbedTLS below the prefix MBEDTLS4. Only common/tls is compiled again, because
# test/tidy.pl lets no other folder see the library's headers.
ifdef MBEDTLS4
B4 := $(B)/mbedtls4
B4_PROGRAMS := $(addprefix $(B4)/,$(PROGRAMS) skep-api unit bench_tls)
with_mbedtls4 = $(patsubst $(call lib_of,common/tls),$(B4)/tls.a,$(1))
.PHONY: mbedtls4-programs
mbedtls4-programs: all $(B4_PROGRAMS)
# The ordinary object stands for the headers and the flags.
$(B4)/%.o: common/tls/%.c $(B)/obj/common/tls/%.o $(MBEDTLS4)/include/mbedtls
	@mkdir -p $(dir $@)
	$(Q)$(COMPILE) -isystem $(MBEDTLS4)/include -Werror=implicit-function-declaration -c -o $@ $<
$(B4)/tls.a: $(patsubst common/tls/%.c,$(B4)/%.o,$(wildcard common/tls/*.c)) $(B)/sources
	$(Q)rm -f $@ && $(AR) rcs $@ $(filter %.o,$^)
$(foreach p,$(PROGRAMS),$(eval $(B4)/$(p): $(B)/obj/$(p)/main.o $(call with_mbedtls4,$(call libs_of_program,$(p)))))
$(B4)/skep-api: $(B)/obj/ctl/api/main.o $(call with_mbedtls4,$(filter $(API_LIBS),$(CLIENT_LIBS)))
$(B4)/unit: $(patsubst %.c,$(B)/obj/%.o,test/unit/main.c test/unit/virtual_clock.c $(wildcard test/unit/common/tls/*.c))
$(B4)/bench_tls: $(B)/obj/test/bench/bench_tls.o
$(B4)/unit $(B4)/bench_tls: $(call with_mbedtls4,$(LIBS))
# Debian's nng loads Debian's mbedTLS. Linked in and not exported, version 4 cannot be mixed up with that.
# Debian 12's linker would relax a push in conda-forge's objects into a call.
$(B4_PROGRAMS): $(patsubst %,$(MBEDTLS4)/lib/lib%.a,mbedtls mbedx509 tfpsacrypto)
	$(LINK) -Wl,--exclude-libs,ALL,--no-relax $(UNIT_LIBS)
endif
