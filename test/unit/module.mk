# Answers of calls arrive at the test instead of a client.
$(B)/unit/test_raft_calls: LDFLAGS += -Wl,--wrap=incoming_reply -Wl,--wrap=incoming_fail
# The test counts these calls.
$(B)/unit/test_leader_work: LDFLAGS += -Wl,--wrap=expression_parse -Wl,--wrap=store_service -Wl,--wrap=store_next
