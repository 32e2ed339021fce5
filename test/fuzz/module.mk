# Fuzz targets: test/fuzz/fuzz_X.c with an LLVMFuzzerTestOneInput, linked with the whole product, all of it
# compiled by clang with coverage, ASan and UBSan. test/fuzz/run.sh builds and runs them:
#   make -s B=build/fuzz CC=clang SAN=fuzzer-no-link,address,undefined WARNINGS=-w fuzzers
FUZZERS := $(patsubst test/fuzz/%.c,$(B)/fuzz/%,$(wildcard test/fuzz/fuzz_*.c))
FUZZ_HELPERS := dns_text expect networks_text tmpdir
FUZZ_LIBS := $(FUZZ_HELPERS:%=$(B)/obj/test/lib/%.o) $(filter-out $(B)/lib/test-%.a,$(LIBS))

.PHONY: fuzzers
fuzzers: $(FUZZERS)

$(B)/fuzz/%: $(B)/obj/test/fuzz/%.o $(FUZZ_LIBS)
	@mkdir -p $(dir $@)
	$(Q)$(CC) -fsanitize=fuzzer,address,undefined -o $@ $< $(LINK_FIRST) -Wl,--start-group $(FUZZ_LIBS) -Wl,--end-group $(LDLIBS)
