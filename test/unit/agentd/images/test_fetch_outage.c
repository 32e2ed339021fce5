/* Fetching an image from other nodes while the agent has no session with a manager. */
#include <string.h>

#include "agentd/images/sharing/sharing.h"
#include "agentd/session/link/link.h"
#include "common/model/image_name.h"
#include "test/lib/agent_rig.h"

#define DIGEST "@sha256:0123456789012345678901234567890123456789012345678901234567890123"

static bool ended;
static struct err failure;

static void on_fetched(void *ctx, int rc, const struct err *why)
{
    (void)ctx;
    ck_assert_int_eq(rc, -ERR_UNAVAILABLE);
    ended = true;
    failure = *why;
}

static void fetch_without_session(const char *reference)
{
    ended = false;
    UNTIL(link_is_live(agent->link));
    fake_manager_down(manager);
    UNTIL(!link_is_live(agent->link));
    fake_engine_rule(
        fake, &(struct fake_rule){
                  .match = "GET /images/", .how = FAKE_ANSWER, .status = 404, .body = "{}" });
    ck_assert_ptr_nonnull(sharing_fetch(agent->sharing, reference, on_fetched, NULL));
    turns(50);
}

FIXTURE(rig_start, rig_teardown);

TEST(an_image_of_the_cluster_waits_for_the_leader)
{
    fetch_without_session(IMAGE_NAME_PREFIX "web:1" DIGEST);
    fake_manager_up(manager);
    UNTIL(ended);
    /* This is the fake manager's answer. */
    ck_assert_msg(strstr(failure.message, "not in this test") != NULL, "%s", failure.message);
}

TEST(an_image_of_a_registry_does_not)
{
    fetch_without_session("registry.test/web:1" DIGEST);
    ck_assert(ended);
    ck_assert_msg(strstr(failure.message, "no session") != NULL, "%s", failure.message);
}
