# make install: programs, systemd units, man pages, shell completion. Man pages and completion come out
# of the programs' own tables, so they cannot disagree with them.
BINDIR := $(PREFIX)/bin
UNITDIR := $(PREFIX)/lib/systemd/system
SHARE := $(PREFIX)/share
LIBEXECDIR := $(PREFIX)/libexec/skep
UNITS := $(patsubst deploy/systemd/%.in,%,$(wildcard deploy/systemd/*.in))

$(FLOATING): deploy/skep_floating.py
	@install -D -m 0755 $< $@

install: programs
	install -d $(DESTDIR)$(BINDIR) $(DESTDIR)$(UNITDIR) $(DESTDIR)$(LIBEXECDIR)
	install -m 0755 $(PROGRAMS:%=$(B)/%) $(DESTDIR)$(BINDIR)
	install -m 0755 $(GATE) $(API) $(TAR) $(FLOATING) $(DESTDIR)$(LIBEXECDIR)
	for u in $(UNITS); do sed 's,@BINDIR@,$(BINDIR),' deploy/systemd/$$u.in >$(DESTDIR)$(UNITDIR)/$$u && \
	    chmod 0644 $(DESTDIR)$(UNITDIR)/$$u || exit 1; done
	# A service for each socket: one for all would open those that nobody enabled.
	for u in read-only tls; do \
	    install -m 0644 $(DESTDIR)$(UNITDIR)/skep-api.service $(DESTDIR)$(UNITDIR)/skep-api-$$u.service || exit 1; done
	install -D -m 0644 deploy/sysctl/60-skep.conf $(DESTDIR)$(PREFIX)/lib/sysctl.d/60-skep.conf
	deploy/install_docs.sh $(B) $(DESTDIR)$(SHARE) $(EMULATOR)
	deploy/install_playbook.sh $(DESTDIR)$(SHARE)/skep
	install -m 0644 docs/reference/x-skep.schema.json $(DESTDIR)$(SHARE)/skep

# Needs no build. The pattern of the man pages could match another program's, so their heading must name Skep.
.PHONY: uninstall
uninstall:
	rm -f $(addprefix "$(DESTDIR)$(BINDIR)"/,$(PROGRAMS)) "$(DESTDIR)$(PREFIX)/lib/sysctl.d/60-skep.conf" \
	    $(addprefix "$(DESTDIR)$(UNITDIR)"/,$(UNITS) skep-api-read-only.service skep-api-tls.service) \
	    $(addprefix "$(DESTDIR)$(SHARE)"/,bash-completion/completions/ctl zsh/site-functions/_ctl fish/vendor_completions.d/ctl.fish)
	rm -f $(addprefix "$(DESTDIR)$(LIBEXECDIR)"/,$(notdir $(GATE) $(API) $(TAR) $(FLOATING))) \
	    $(addprefix "$(DESTDIR)$(SHARE)"/skep/,source.tar.gz x-skep.schema.json)
	rm -rf $(addprefix "$(DESTDIR)$(SHARE)"/skep/ansible/,skep.yml remove.yml patch.yml hosts.example.ini become_plugins callback_plugins roles/skep)
	rmdir "$(DESTDIR)$(LIBEXECDIR)" $(addprefix "$(DESTDIR)$(SHARE)"/,skep/ansible/roles skep/ansible skep) 2>/dev/null || :
	grep -lsZ '^\.TH .* "Skep manual"$$' "$(DESTDIR)$(SHARE)"/man/man1/ctl*.1 "$(DESTDIR)$(SHARE)"/man/man8/*d.8 | xargs -0r rm

# make deb [DEBIAN=12|13] [ARCH=amd64|arm64]: a package for another release or architecture than this machine's is built
# in a Debian system of its own (debian_root.sh), which sets SKEP_ROOT.
HOST_SYSTEM := $(shell . /etc/os-release && echo "$$ID$$VERSION_ID")
HOST_ARCH := $(shell dpkg --print-architecture 2>/dev/null)
DEBIAN :=
ARCH := $(HOST_ARCH)
SYSTEM := $(if $(DEBIAN),debian$(DEBIAN),$(HOST_SYSTEM))
CROSS := $(filter-out $(HOST_ARCH),$(ARCH))
BUILD_ROOT := $(SYSTEM)$(if $(CROSS),-cross-$(CROSS))
PACKAGE := build/packages/skep_$(VERSION)+$(SYSTEM)_$(ARCH).deb
CLIENT_PACKAGE := build/skep-client.deb# for this machine, under a name that needs no pattern
ifneq ($(CROSS),)
  CPU := $(if $(filter arm64,$(ARCH)),aarch64,x86_64)
  EMULATOR := qemu-$(CPU)-static
  DEB_BUILD_FOR_ARCH = $(filter-out gcc lib%,$(DEB_BUILD)) $(addsuffix :$(ARCH),libc6-dev $(filter lib%,$(DEB_BUILD))) \
                       gcc-$(subst _,-,$(CPU))-linux-gnu qemu-user-static
else
  DEB_BUILD_FOR_ARCH = $(DEB_BUILD)
endif

.PHONY: deb own-build-folder
own-build-folder:
	@for d in build build/packages build/logs build/logs/check build/times $(B); do [ ! -e $$d ] || [ -w $$d ] || \
	    { echo "Another user owns the folder $$d; run: sudo chown -R $$(id -un): build" >&2; exit 1; }; done

# make dist [ARCHES=amd64]: a release for every supported system; CONTRIBUTING.md describes it.
ARCHES := amd64 arm64
.PHONY: dist dist-pins
dist: own-build-folder
	@deploy/dist/dist.sh $(ARCHES)
dist-pins: own-build-folder
	@deploy/dist/pins.sh update

ifneq ($(filter $(BUILD_ROOT),$(HOST_SYSTEM) $(SKEP_ROOT)),)
ifneq ($(CROSS),)
  CC := $(CPU)-linux-gnu-gcc
  export PKG_CONFIG_LIBDIR := /usr/lib/$(CPU)-linux-gnu/pkgconfig:/usr/share/pkgconfig# for the make that builds
endif
deb: export SKEP_PACKAGING := 1# for compiler.sh
deb: own-build-folder
	@deploy/deps.sh $(DEB_BUILD_FOR_ARCH) dpkg-dev
	@$(MAKE) --no-print-directory programs
	+@deploy/make_deb.sh $(VERSION)+$(SYSTEM) $(ARCH) $(B) $(dir $(PACKAGE))
else
ifneq ($(filter-out deb,$(or $(MAKECMDGOALS),all)),)
  $(error ARCH and DEBIAN go with `make deb` only; deploy/debian_root.sh runs other targets on another system)
endif
# Only root can enter that system. What the build writes goes to the owner of the source folder, also after an interruption.
deb: own-build-folder
	@mkdir -p build/packages build/$(BUILD_ROOT)/packages
	@$(if $(filter 0,$(shell id -u)),,sudo --preserve-env=SKEP_ROOTS,SKEP_MIRROR) deploy/debian_root.sh $(BUILD_ROOT) \
	    bash -c 'trap "chown -R --reference=. build" EXIT; make -j"$$(nproc)" deb ARCH=$(ARCH) PACKAGE_ONLY=1'
	@echo "An installed ctl gets this package with: make deb && sudo apt install ./$(CLIENT_PACKAGE)" >&2
endif
# A package for this machine's release also has the name that scripts know from 0.2.0.
ifeq ($(SYSTEM)$(PACKAGE_ONLY),$(HOST_SYSTEM))
	@rm -f build/skep_*_$(ARCH).deb
	@$(if $(CROSS),:,cp $(subst /skep_,/skep-client_,$(PACKAGE)) $(CLIENT_PACKAGE))
	@cp $(PACKAGE) build/skep_$(VERSION)_$(ARCH).deb && echo build/skep_$(VERSION)_$(ARCH).deb
endif
