/* The list of parts, and the dispatch of their rows. */
#include <string.h>

#include "managerd/parts.h"
#include "managerd/requests/dispatch.h"
#include "test/lib/unit.h"

TEST(every_method_belongs_to_one_part)
{
    for (unsigned i = 0; i < skep__method__descriptor.n_values; i++) {
        const ProtobufCEnumValue *m = &skep__method__descriptor.values[i];
        int rows = 0;

        for (const struct part *const *p = manager_parts; *p != NULL; p++) {
            for (size_t k = 0; k < (*p)->method_count; k++)
                rows += (int)(*p)->methods[k].control.method == m->value;
        }
        ck_assert_msg(rows == (m->value != SKEP__METHOD__METHOD_NONE), "%s has %d rows", m->name,
                      rows);
    }
}

TEST(the_cores_see_a_commit_in_their_order)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *names = "";

    for (const struct part *const *p = manager_parts; *p != NULL; p++) {
        for (size_t k = 0; k < (*p)->core_count; k++)
            names = arena_printf(&a, "%s %s", names, (*p)->cores[k].ops->name);
    }
    ck_assert_ptr_eq(strstr(names, " orchestrator allocator scheduler dispatcher "), names);
}

static struct err refusal;

void __wrap_call_fail(struct rpc_call *call, int rc, const struct err *e);

void __wrap_call_fail(struct rpc_call *call, int rc, const struct err *e)
{
    (void)call;
    ck_assert_int_eq(rc, -ERR_UNSUPPORTED);
    refusal = *e;
}

static void expect_refusal(const struct part *const *parts, Skep__Method method, const char *text)
{
    struct calls calls = { .parts = parts };
    Skep__Request request = SKEP__REQUEST__INIT;

    request.method = method;
    refusal = (struct err){ 0 };
    calls_on_request(&calls, NULL, &(struct rpc_peer){ .local = true }, &request);
    ck_assert_str_eq(refusal.message, text);
}

TEST(a_method_without_a_row_is_refused_even_for_root)
{
    static const struct part *const no_parts[] = { NULL };

    expect_refusal(manager_parts, SKEP__METHOD__METHOD_NONE, "method 0 is unknown to this version");
    expect_refusal(manager_parts, 9999, "method 9999 is unknown to this version");
    expect_refusal(no_parts, SKEP__METHOD__METHOD_INFO, "method 4 is unknown to this version");
}
