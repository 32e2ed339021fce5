# Tests on other systems than this machine's; see README.md here.
.PHONY: platforms unit-arm64 unit-plain unit-plain-programs deps-emulated unit-emulated

platforms: deps
	@test/platforms/run.sh --all

# The unit tests without sanitizers. They link the objects that the programs are made of, so nothing is compiled twice.
unit-plain-programs: $(UNIT_TESTS)
unit-plain: $(UNIT_TESTS)
	@test/run_unit.sh $(UNIT_TESTS)

ifneq ($(filter unit-plain unit-plain-programs unit-emulated,$(MAKECMDGOALS)),)
# Optimizing the tests themselves and linking debug information would take most of the time.
$(B)/obj/test/unit/%.o: CFLAGS += -O0 -g0 -U_FORTIFY_SOURCE
$(B)/unit/%: LDFLAGS += -Wl,--strip-debug
endif

# The unit tests of the arm64 build, under qemu-user.
unit-arm64:
	@test/platforms/emulate.sh deploy/debian_root.sh $(SYSTEM)-cross-arm64 \
	    env PKG_CONFIG_LIBDIR=/usr/lib/aarch64-linux-gnu/pkgconfig:/usr/share/pkgconfig sh -c \
	    'make -s deps-emulated ARCH=arm64 && make -s -j"$$(nproc)" unit-emulated ARCH=arm64'

# These two run inside the cross-building system.
deps-emulated:
	@deploy/deps.sh $(DEB_BUILD_FOR_ARCH) check:$(ARCH) libsubunit-dev:$(ARCH) libssl-dev:$(ARCH) iproute2 openssl procps \
	    rsync acl attr
NOT_EMULATED = $(shell sed -n 's/^\(test_[a-z0-9_]*\) .*/\1/p' test/platforms/not_emulated.txt)
unit-emulated: $(filter-out $(addprefix $(B)/unit/,$(NOT_EMULATED)),$(UNIT_TESTS))
	@sed -n 's/^test_/skipped under qemu-user: test_/p' test/platforms/not_emulated.txt
	@test/run_unit.sh $^

# What run.sh needs on Debian 13: DEB_TEST without the compilers, linters and emulators, which take minutes to install.
.PHONY: deps-platform
deps-platform:
	@deploy/deps.sh $(DEB_BUILD) $(DEB_DEMO) check libsubunit-dev libssl-dev openssl iputils-ping docker-registry apache2-utils \
	    acl attr dpkg-dev
