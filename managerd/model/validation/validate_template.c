/* Validates the {{…}} templates in a service's spec by expanding them as an agent will, with the
 * service's own labels and a made-up node and task. */
#include <string.h>

#include "common/template/task_template.h"
#include "managerd/model/validation/checks.h"

struct trial {
    struct template_context context;
    struct buf out;
    int rc;
    struct err *e;
};

static void try(struct trial *t, const char *what, const char *text)
{
    struct err why = { 0 };

    if (t->rc == 0 && template_expand(text, strlen(text), &t->context, &t->out, &why) < 0)
        t->rc = err_set(t->e, ERR_INVALID, "task.container.%s: %s", what, why.message);
}

static void try_mount(struct trial *t, const Skep__Mount *m)
{
    const Skep__Driver *d = m->volume_driver;

    try(t, "mounts: source", m->source);
    try(t, "mounts: target", m->target);
    for (size_t i = 0; i < m->n_volume_labels; i++)
        try(t, "mounts: volume label", m->volume_labels[i]->value);
    for (size_t i = 0; d != NULL && i < d->n_options; i++)
        try(t, "mounts: volume option", d->options[i]->value);
}

int validate_templates(const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__ContainerSpec *c = spec->task->container;
    struct trial t = { .context = { .service_id = "id",
                                    .service_name = spec->annotations->name,
                                    .service_labels = spec->annotations->labels,
                                    .service_label_count = spec->annotations->n_labels,
                                    .node_id = "id",
                                    .node_hostname = "host",
                                    .node_architecture = "x86_64",
                                    .node_os = "linux",
                                    .task_id = "id",
                                    .task_name = "name",
                                    .task_slot = "1" },
                       .out = BUF_INIT(TASK_TEMPLATE_BYTES_MAX),
                       .e = e };

    try(&t, "hostname", c->hostname);
    for (size_t i = 0; i < c->n_env; i++)
        try(&t, "env", c->env[i]);
    for (size_t i = 0; i < c->n_mounts; i++)
        try_mount(&t, c->mounts[i]);
    buf_deinit(&t.out);
    return t.rc;
}
