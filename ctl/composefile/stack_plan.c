/* Converts all objects of a stack's files into specs, so that errors are found before anything is
 * created. */
#include "ctl/parse/parse.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"

int stack_plan_network(struct stack_plan *p, const char *key, struct err *e)
{
    struct defined network;
    Skep__NetworkSpec *spec = NULL;
    int rc = 0;

    if (!stack_find(&p->stack, "networks", key, &network) || network.external)
        return 0;
    rc = stack_network_spec(&p->stack, &network, &spec, e);
    if (rc == 0)
        LIST_ADD(&p->stack.ctl->arena, p->networks.count, p->networks.items, spec);
    return rc;
}

static int plan_network(struct stack_plan *p, const char *key, struct err *e)
{
    return stack_uses(&p->stack, "networks", key) ? stack_plan_network(p, key, e) : 0;
}

static int plan_networks(struct stack_plan *p, struct err *e)
{
    const struct value *networks = value_get(p->stack.file, "networks");
    int rc = 0;

    if (networks == NULL || value_find(networks, "default") == NULL)
        rc = plan_network(p, "default", e);
    for (size_t i = 0; rc == 0 && networks != NULL && i < networks->count; i++)
        rc = plan_network(p, networks->members[i].key, e);
    return rc;
}

static int plan_files(struct stack_plan *p, Skep__Kind kind, struct err *e)
{
    struct arena *a = &p->stack.ctl->arena;
    const char *section = arena_printf(a, "%ss", file_object_word(kind));
    const struct value *files = value_get(p->stack.file, section);
    int rc = 0;

    for (size_t i = 0; rc == 0 && files != NULL && i < files->count; i++) {
        struct file_object *new = ARENA_NEW(a, struct file_object);
        struct defined file;

        if (!stack_find(&p->stack, section, files->members[i].key, &file) || file.external)
            continue;
        rc = parse_check_memory(a, e);
        if (rc < 0)
            return compose_blame(file.from, section, rc, e);
        rc = stack_file_object(&p->stack, kind, &file, new, e);
        if (rc < 0 && p->dry) {
            (void)fprintf(p->stack.ctl->err, "%s\n", e->message);
            rc = 0;
            continue;
        }
        if (rc == 0)
            LIST_ADD(a, p->files.count, p->files.items, new);
    }
    return rc;
}

static bool has_fixed_address(const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < spec->task->n_networks; i++)
        if (spec->task->networks[i]->ipv4_address[0] != '\0')
            return true;
    return false;
}

void stack_put_fixed_first(struct stack_plan *p)
{
    Skep__ServiceSpec **specs = p->services.items;

    for (size_t i = 0, front = 0; i < p->services.count; i++) {
        Skep__ServiceSpec *spec = specs[i];

        if (!has_fixed_address(spec))
            continue;
        for (size_t k = i; k > front; k--)
            specs[k] = specs[k - 1];
        specs[front++] = spec;
    }
}

static int plan_services(struct stack_plan *p, struct err *e)
{
    const struct value *services = value_get(p->stack.file, "services");
    int rc = 0;

    for (size_t i = 0; rc == 0 && services != NULL && i < services->count; i++) {
        Skep__ServiceSpec *spec = NULL;

        rc = stack_service_spec(&p->stack, &services->members[i], &(struct stack_additions){ 0 },
                                &spec, e);
        if (rc == 0)
            LIST_ADD(&p->stack.ctl->arena, p->services.count, p->services.items, spec);
    }
    stack_put_fixed_first(p);
    return rc;
}

int stack_plan(struct stack_plan *p, struct err *e)
{
    int rc = stack_read(p->stack.ctl, false, &p->stack.file, e);

    if (rc == 0)
        rc = plan_networks(p, e);
    if (rc == 0)
        rc = plan_files(p, SKEP__KIND__KIND_SECRET, e);
    if (rc == 0)
        rc = plan_files(p, SKEP__KIND__KIND_CONFIG, e);
    return rc == 0 ? plan_services(p, e) : rc;
}
