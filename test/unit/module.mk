# The unit tests (test/lib/unit.h). $(B)/unit/test_x is a program with one file, and $(B)/unit/all has nearly all of them.
# Those in test/integration start other programs, and are built and run in the same way.
# UNIT_WITHOUT has patterns of files to leave out, such as test/integration/%.
UNIT_SOURCES := $(filter-out $(UNIT_WITHOUT),$(sort $(shell find test/unit test/integration -name 'test_*.c' 2>/dev/null)))
# A function that is not static replaces one of the product or of a library, so its file needs a program of its own.
UNIT_REPLACING := ^(?!static|typedef|extern)[a-z][\w *]*[ *]\w+[(][^)]
UNIT_APART := $(if $(UNIT_SOURCES),$(shell grep -lP '$(UNIT_REPLACING)' $(UNIT_SOURCES)))
# This one needs an SSH server, which `make check` does not install, so it leaves the file to .ci/run.
UNIT_APART := $(sort $(UNIT_APART) $(filter %/test_repository.c %/test_proxy_transfers.c,$(UNIT_SOURCES)))
# These link the client's common/posix/fd.c in place of the daemons' common/linux/fd.c.
UNIT_POSIX := $(filter $(wildcard test/*/common/posix/test_*.c),$(UNIT_SOURCES))
UNIT_APART += $(UNIT_POSIX)
$(patsubst %.c,$(B)/unit/%,$(notdir $(UNIT_POSIX))): $(B)/obj/common/posix/fd.o
UNIT_SHARED := $(filter-out $(UNIT_APART),$(UNIT_SOURCES))
UNIT_PROGRAMS := $(patsubst %.c,$(B)/unit/%,$(notdir $(UNIT_APART))) $(B)/unit/all
# These need a Docker Engine of their own for minutes, or a browser and Go, so `make unit` leaves them to `make check-all`.
UNIT_LONG := $(B)/unit/test_mirrored_volumes $(B)/unit/test_proxy_transfers
UNIT_PACKAGES := openssl check
UNIT_LIBS := $(shell pkg-config --libs $(UNIT_PACKAGES) 2>/dev/null)
UNIT_MAIN := $(B)/obj/test/unit/main.o $(B)/obj/test/unit/virtual_clock.o

$(B)/unit/all: $(UNIT_SHARED:%.c=$(B)/obj/%.o) $(UNIT_MAIN) $(LIBS) $(B)/unit-files
	@mkdir -p $(dir $@)
	$(LINK) $(UNIT_LIBS)
$(foreach source,$(UNIT_SOURCES),$(eval $(B)/unit/$(basename $(notdir $(source))): $(B)/obj/$(source:.c=.o)))
$(patsubst %.c,$(B)/unit/%,$(notdir $(UNIT_SOURCES))): $(UNIT_MAIN) $(LIBS)
	@mkdir -p $(dir $@)
	$(LINK) $(UNIT_LIBS)
$(B)/unit/all $(B)/unit/test_gate: | $(GATE)

# Optimizing the tests themselves takes longer than it saves.
$(B)/obj/test/unit/% $(B)/obj/test/integration/%: SKEP_CFLAGS += -O0 -U_FORTIFY_SOURCE
$(UNIT_MAIN) $(UNIT_SOURCES:%.c=$(B)/obj/%.o): $(B)/obj/%.o: %.c $(B)/compile-flags $(call precompiled_in,test/unit) | $(GEN_H)
	$(compile_source)

# Answers of calls arrive at the test instead of a client.
$(B)/unit/test_raft_calls: SKEP_LDFLAGS += -Wl,--wrap=incoming_reply -Wl,--wrap=incoming_fail
$(B)/unit/test_leader: SKEP_LDFLAGS += -Wl,--wrap=incoming_fail
$(B)/unit/test_parts: SKEP_LDFLAGS += -Wl,--wrap=call_fail
$(B)/unit/test_backup_changes: SKEP_LDFLAGS += -Wl,--wrap=clock_wall_ns
# The kernel appears unable to encrypt.
$(B)/unit/test_encrypt: SKEP_LDFLAGS += -Wl,--wrap=wg_open -Wl,--wrap=xfrm_probe
# HAProxy appears to miss a command, and to check its files slowly.
$(B)/unit/test_proxy: SKEP_LDFLAGS += -Wl,--wrap=haproxy_ask -Wl,--wrap=haproxy_check -Wl,--wrap=clock_now_ms
# The test plays the disk and the proxy.
$(B)/unit/test_host_checks: SKEP_LDFLAGS += -Wl,--wrap=sync_file_range,--wrap=buf_read_file,--wrap=proxy_set_unfit,--wrap=proxy_check_tick
# The files change just after they were read.
$(B)/unit/test_host_identity: SKEP_LDFLAGS += -Wl,--wrap=identity_load
# The test sets the time itself.
$(B)/unit/test_rpc_overload: SKEP_LDFLAGS += -Wl,--wrap=clock_now_ms
# An ordinary file system stands for a mirror.
$(B)/unit/test_sync_writes: SKEP_LDFLAGS += -Wl,--wrap=place_check,--wrap=clock_now_ms
$(B)/unit/test_mirrored_volumes: SKEP_LDFLAGS += -Wl,--wrap=mirrors_new,--wrap=mirrors_is_usable,--wrap=mirrors_is_frozen \
    -Wl,--wrap=mirrors_list_usable,--wrap=mirrors_are_known,--wrap=link_call
# The test counts these calls.
$(B)/unit/test_leader_work: SKEP_LDFLAGS += -Wl,--wrap=expression_parse -Wl,--wrap=store_service -Wl,--wrap=store_next

.PHONY: unit unit-programs unit-plain unit-plain-programs unit-few unit-repositories unit-long unit-names
ifeq ($(SAN),)
unit unit-programs:
	@$(MAKE) --no-print-directory SAN=address,undefined $@
else
unit-programs: $(filter-out $(UNIT_LONG),$(UNIT_PROGRAMS))
unit: $(filter-out $(UNIT_LONG),$(UNIT_PROGRAMS))
	@test/run_unit.sh $^
endif

# Without sanitizers the tests link the objects that the programs are made of. They run all of their seeds, but for unit-few.
unit-plain-programs: $(UNIT_PROGRAMS)
unit-plain: $(UNIT_PROGRAMS)
	@UNIT_TIMES=build/times/unit-plain.tsv test/run_unit.sh $^
unit-few: $(filter-out $(UNIT_LONG) %/test_repository,$(UNIT_PROGRAMS))
	@UNIT_FEW=1 UNIT_TIMES=build/times/unit-few.tsv test/run_unit.sh $^
unit-repositories: $(B)/unit/test_repository
	@UNIT_FEW=1 UNIT_TIMES=build/times/unit-repositories.tsv test/run_unit.sh $^
unit-long: $(UNIT_LONG)
	@UNIT_TIMES=build/times/unit-long.tsv test/run_unit.sh $^
unit-names:
	@echo $(notdir $(filter-out $(UNIT_LONG),$(UNIT_PROGRAMS)))
