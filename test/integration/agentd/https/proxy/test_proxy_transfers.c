/* Sends large uploads and downloads of real clients through the real HAProxy (transfers.py). */
#include "test/lib/unit.h"

#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node /usr/bin/python3");

static struct proxy_rig rig;

static void start_rig(void)
{
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
    proxy_rig_clear(&rig);
    (void)proxy_rig_certificate(&rig, "default.localhost,http1.localhost,gzip.localhost");
    (void)proxy_rig_service(&rig, "default.localhost:8100", 1);
    proxy_rig_service(&rig, "http1.localhost:8100", 1)->https->http2 =
        SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER;
    proxy_rig_service(&rig, "gzip.localhost:8100", 1)->https->compress = true;
    EXPECT(proxy_rig_apply(&rig)->error[0] == '\0', "the proxy does not serve the routes");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

FILE_FIXTURE(start_rig, end_rig);

static const struct {
    const char *name, *program;
} clients[] = {
    { "git", "git" }, { "curl", "curl" },      { "node", "node" },
    { "go", "go" },   { "python", "python3" }, { "chromium", "/usr/lib/chromium/chromium" },
};

TEST_LOOP(large_transfers_arrive_whole, 0, ARRAY_LEN(clients))
{
    NEEDS(clients[_i].program);
    const struct spawn s = { .argv = (const char *[]){ "/usr/bin/python3",
                                                       "test/lib/transfers/transfers.py",
                                                       clients[_i].name, NULL },
                             .streams = { SPAWN_NULL, SPAWN_SAME, SPAWN_SAME },
                             .own_group = true };
    struct child child;

    ck_assert_int_eq(spawn_run(&s, &(struct spawn_watch){ 0 }, &child, NULL), 0);
    ck_assert_msg(child.status == 0, "%s: a transfer has failed", clients[_i].name);
}
