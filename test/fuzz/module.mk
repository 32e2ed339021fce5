# Fuzz targets: test/fuzz/fuzz_X.c with an LLVMFuzzerTestOneInput, linked with the whole product, all of it
# compiled by clang with coverage, ASan and UBSan. test/fuzz/run.sh builds and runs them:
#   make -s B=build/fuzz CC=clang-22 SAN=fuzzer-no-link,address,undefined WARNINGS=-w fuzzers
FUZZERS := $(patsubst test/fuzz/%.c,$(B)/fuzz/%,$(wildcard test/fuzz/fuzz_*.c))
FUZZ_HELPERS := dns_text expect networks_text tmpdir
FUZZ_LIBS := $(FUZZ_HELPERS:%=$(B)/obj/test/lib/%.o) $(filter-out $(B)/lib/test-%.a,$(LIBS))

.PHONY: fuzzers
fuzzers: $(FUZZERS)

$(B)/fuzz/%: $(B)/obj/test/fuzz/%.o $(FUZZ_LIBS)
	@mkdir -p $(dir $@)
	$(Q)$(CC) -fsanitize=fuzzer,address,undefined $(LDFLAGS) -o $@ $< -Wl,--start-group $(FUZZ_LIBS) -Wl,--end-group $(SKEP_LDLIBS) $(LDLIBS)

# The corpus alone needs no clang: replay.h makes unit tests of it.
$(B)/obj/replay/%.o: test/fuzz/fuzz_%.c $(B)/compile-flags | $(GEN_H)
	@mkdir -p $(dir $@)
	$(Q)$(COMPILE) -O0 -include test/fuzz/replay.h -c -o $@ $<
$(B)/fuzz-corpus: $(FUZZERS:$(B)/fuzz/fuzz_%=$(B)/obj/replay/%.o) $(B)/obj/test/unit/main.o $(LIBS)
	$(LINK) $(UNIT_LIBS)

.PHONY: fuzz-corpus
ifeq ($(SAN),)
fuzz-corpus:
	@$(MAKE) --no-print-directory SAN=address,undefined $@
else
unit-programs: $(B)/fuzz-corpus
fuzz-corpus: $(B)/fuzz-corpus
	@UNIT_TIMES=build/times/fuzz-corpus.tsv test/run_unit.sh $<
endif
