# Thousands of agents in one process (test/bench/agents/agents.h), for a benchmark and a cluster test.
$(B)/bench/agents: $(patsubst %.c,$(B)/obj/%.o,$(wildcard test/bench/agents/*.c)) $(filter-out $(B)/lib/test-%.a,$(LIBS))
	@mkdir -p $(dir $@)
	$(LINK) -Wl,--wrap=nng_stream_dialer_alloc

all: $(B)/bench/agents

# The proxy's rig makes its certificates with OpenSSL.
$(B)/bench/bench_https: $(B)/obj/test/bench/bench_https.o $(LIBS)
	@mkdir -p $(dir $@)
	$(LINK) -lcrypto

# The baseline of bench_roles.sh. It checks no rights, and is never installed.
$(B)/bench/without_roles/managerd: $(B)/obj/managerd/main.o $(B)/obj/test/bench/without_roles.o $(call libs_of_program,managerd)
	@mkdir -p $(dir $@)
	$(LINK) -Wl,--wrap=audit_begin,--wrap=calls_check_rights,--wrap=access_check_role

benches: $(B)/bench/without_roles/managerd
