# Thousands of agents in one process (test/bench/agents/agents.h), for a benchmark and a cluster test.
$(B)/bench/agents: $(patsubst %.c,$(B)/obj/%.o,$(wildcard test/bench/agents/*.c)) $(LIBS)
	@mkdir -p $(dir $@)
	$(LINK) -Wl,--wrap=nng_stream_dialer_alloc

all: $(B)/bench/agents

# The proxy's rig makes its certificates with OpenSSL.
$(B)/bench/bench_https: $(B)/obj/test/bench/bench_https.o $(LIBS)
	@mkdir -p $(dir $@)
	$(LINK) -lcrypto
