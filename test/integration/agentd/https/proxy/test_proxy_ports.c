/* Tests with the real HAProxy that a task gets requests only at the ports that it has opened. */
#include <string.h>

#include "test/lib/proxy_rig.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

static struct proxy_rig rig;

static bool second_task_answers(void)
{
    const struct proxy_request request = { .url = "https://a.test/" };
    bool answers = false;

    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
    for (int i = 0; i < 8; i++) {
        const char *response = proxy_rig_request(&rig.arena, &request);

        ck_assert_msg(strstr(response, " 200") != NULL, "%s", response);
        answers |= strstr(response, "127.0.1.2") != NULL;
    }
    return answers;
}

TEST(a_closed_port_gets_requests_only_if_no_task_has_it_open)
{
    static const uint32_t routed = 8000, other = 8001;

    ck_assert(proxy_rig_init(&rig));
    proxy_rig_clear(&rig);
    (void)proxy_rig_certificate(&rig, "a.test");
    struct proxy_backend *second =
        proxy_rig_task(&rig, proxy_rig_service(&rig, "a.test:8000", 1), 2);

    second->closed_port_count = 1;
    second->closed_ports = &routed;
    ck_assert(!second_task_answers());
    second->closed_ports = &other;
    ck_assert(second_task_answers());
    rig.backends[0].closed_port_count = 1;
    rig.backends[0].closed_ports = second->closed_ports = &routed;
    ck_assert(second_task_answers());
    proxy_rig_deinit(&rig);
}
