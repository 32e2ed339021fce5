# The simulation of all features together (test/sim/README.md).
.PHONY: mix
mix: $(B)/mix
$(B)/mix: $(B)/obj/test/sim/mix/main.o $(B)/lib/agentd-mirrors-core.a $(filter-out $(B)/lib/agentd%.a $(B)/lib/ctl%.a,$(LIBS))
	$(LINK)
