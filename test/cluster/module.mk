# Programs that cluster tests run on hosts and in containers.
CLUSTER_TOOLS := $(B)/http_load $(B)/wget $(B)/udp_echo

# Static, so that it runs in any container.
$(B)/http_load: test/cluster/http_load.c $(call lib_of,common) | $(GEN_H)
	@mkdir -p $(dir $@)
	@$(if $(V),,echo "  CC $<")
	$(Q)$(filter-out -fsanitize=% -fPIE -pie -l%,$(COMPILE) $(LDFLAGS)) -static -O2 -o $@ $< $(call lib_of,common) -lpthread

$(B)/wget $(B)/udp_echo: $(B)/%: test/cluster/%.c
	@mkdir -p $(dir $@)
	@$(if $(V),,echo "  CC $<")
	$(Q)$(filter-out -fsanitize=%,$(COMPILE) $(LDFLAGS)) -O2 -pie -o $@ $<

all: $(CLUSTER_TOOLS)

.PHONY: lab-programs
lab-programs: programs $(B)/wget $(B)/udp_echo
