# Real-process torture (test/torture/README.md): clients, checker, and the disk that loses writes.
TORTURE := $(B)/torture/client $(B)/torture/check $(B)/torture/crash $(B)/torture/load \
           $(B)/torture/lostwrite.so

.PHONY: torture
torture: $(B)/managerd $(B)/ctl $(TORTURE) $(B)/failpoints/managerd
bench: $(B)/torture/client $(B)/torture/load

$(B)/torture/%: $(B)/obj/test/torture/%.o $(filter-out $(B)/lib/agentd%.a $(B)/lib/test-sim.a,$(LIBS))
	@mkdir -p $(dir $@)
	$(LINK)

# The daemons with failure points, in a folder that the scripts can use like a build folder. Only the sources that
# have such points are compiled again; their objects come before the libraries and take the others' place.
FAILPOINT_OBJECTS := $(patsubst %.c,$(B)/obj/failpoints/%.o,\
                       $(shell grep -rl --include='*.c' '"common/failpoint.h"' common managerd agentd))
failpoint_objects_of = $(filter $(B)/obj/failpoints/common/% $(B)/obj/failpoints/$(1)/%,$(FAILPOINT_OBJECTS))
all: $(B)/failpoints/managerd $(B)/failpoints/agentd
$(B)/obj/failpoints/%.o: %.c $(B)/compile-flags | $(GEN_H)
	@mkdir -p $(dir $@)
	$(Q)$(COMPILE) -DFAILPOINTS -c -o $@ $<
$(B)/failpoints/managerd: $(B)/obj/managerd/main.o $(call failpoint_objects_of,managerd) $(call libs_of_program,managerd)
	@mkdir -p $(dir $@) && ln -sfn ../ctl ../torture $(dir $@)
	$(LINK)
$(B)/failpoints/agentd: $(B)/obj/agentd/main.o $(call failpoint_objects_of,agentd) $(call libs_of_program,agentd)
	@mkdir -p $(dir $@) && ln -sfn ../skep-gate ../skep-tar $(dir $@)
	$(LINK)

# Loaded into a manager: needs nothing of ours.
$(B)/torture/lostwrite.so: test/torture/lostwrite.c test/torture/journal.h
	@mkdir -p $(dir $@)
	$(Q)$(filter-out -fsanitize% -fno-sanitize%,$(COMPILE)) -MF $@.d -fPIC -shared -o $@ $< -ldl
