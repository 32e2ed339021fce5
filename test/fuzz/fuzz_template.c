/* Templates of tasks (common/template/task_template): they come from operators and run in managers
 * and agents. What is refused without a task is refused with one, too, and no result is longer than
 * it may be. */
#include <string.h>

#include "common/assert.h"
#include "common/template/task_template.h"

enum { RESULT_BYTES_MAX = 1000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A name gives itself twice. */
static int look_up(void *ctx, enum template_source from, const char *name, struct buf *ret,
                   struct err *e)
{
    (void)ctx; /* has none */
    if (from == TEMPLATE_SECRET && name[0] == '\0')
        return err_set(e, ERR_INVALID, "no name");
    return buf_append_str(ret, name) < 0 ? -ERR_TOO_BIG : buf_append_str(ret, name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static Skep__KeyValue label = { .key = (char *)"a", .value = (char *)"b" };
    static Skep__KeyValue *labels[] = { &label };
    const struct template_context context = {
        .service_id = "s",
        .service_name = "web",
        .service_labels = labels,
        .service_label_count = 1,
        .node_id = "n",
        .node_hostname = "host",
        .node_architecture = "x86_64",
        .node_os = "linux",
        .task_id = "t",
        .task_name = "web.1.t",
        .task_slot = "1",
        .lookup = look_up,
    };
    CLEANUP_BUF struct buf out = BUF_INIT(RESULT_BYTES_MAX);
    struct err e = { 0 };
    int checked = template_check((const char *)data, size, &e);
    int rc = template_expand((const char *)data, size, &context, &out, &e);

    ASSERT(checked == 0 || rc < 0);
    ASSERT(rc < 0 || (out.size <= RESULT_BYTES_MAX && out.data[out.size] == '\0'));
    ASSERT(rc == 0 || e.message[0] != '\0');
    return 0;
}
