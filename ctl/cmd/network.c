/* Implements network create, rm, prune and check. */
#include <string.h>

#include "common/ip.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/parse/parse.h"
#include "ctl/show/terminal.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/network.h"
#include "ctl/spec/network_spec.h"

/* ---- create ---- */

int network_create(struct ctl *c)
{
    Skep__NetworkSpec spec;
    const Skep__Network *n = NULL;
    struct err e = { 0 };
    int rc = network_spec(c, &spec, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = network_send_create(ctl_context(c), &spec, &n, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", n != NULL ? n->id : spec.annotations->name);
    return 0;
}

/* ---- rm, prune ---- */

bool user_confirms(struct ctl *c, const char *warning)
{
    char answer[16];

    (void)fprintf(c->out, "%s [y/N] ", warning);
    (void)fflush(c->out);
    return fgets(answer, sizeof(answer), stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}

static int remove_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    bool force = flags_bool(c->flags, "force");
    Skep__Network *n = NULL;
    int rc = network_get(ctl_context(c), ref, &n, e);

    (void)ctx; /* has none */
    if (rc == 0 && n->spec->ingress && !force &&
        !user_confirms(c, "WARNING! Before removing the routing-mesh network, make sure that no "
                          "service publishes ports through it. Otherwise, removal is refused.\n"
                          "Are you sure you want to continue?"))
        return 0;
    if (rc == 0)
        rc = network_send_remove(ctl_context(c), n->id, e);
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return force && rc == -ERR_NOT_FOUND ? 0 : rc;
}

int network_rm(struct ctl *c)
{
    return ctl_each(c, remove_one, NULL);
}

struct prune_report {
    struct ctl *c;
    int *status;
};

static void print_prune_error(void *ctx, int rc, const struct err *e)
{
    struct prune_report *report = ctx;

    *report->status = ctl_error(report->c, rc, e);
}

int network_prune(struct ctl *c)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct strings deleted = { 0 };
    struct err e = { 0 };
    int64_t until;
    int status = 0, rc = networks_prune_filter(ctl_context(c), &f, &until,
                                               &e); /* validates before connecting */

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (!flags_bool(c->flags, "force") &&
        !user_confirms(c, "WARNING! This will remove all custom networks not used by at least one "
                          "service.\nAre you sure you want to continue?"))
        return 0;
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    struct prune_report report = { c, &status };

    rc = networks_prune(ctl_context(c), &deleted, print_prune_error, &report, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    for (size_t i = 0; i < deleted.count; i++)
        (void)fprintf(c->out, "%s%s\n", i == 0 ? "Deleted Networks:\n" : "", deleted.items[i]);
    if (deleted.count > 0)
        (void)fputc('\n', c->out);
    return status;
}

/* ---- check ---- */

static const char *network_name_of(const struct objects *networks, const char *id)
{
    const Skep__Network *n = objects_network(networks, id);

    if (n != NULL && n->spec != NULL)
        return n->spec->annotations->name;
    return id[0] == '\0' ? "(host)" : id;
}

static const char *hostname_of(const Skep__NetworkCheckResponse *answer, const char *node_id)
{
    for (size_t i = 0; i < answer->n_nodes; i++)
        if (strcmp(answer->nodes[i]->node_id, node_id) == 0)
            return answer->nodes[i]->hostname;
    return node_id;
}

/* Differences as a table; what could not be learnt on stderr. Returns the exit status: 0 when all
 * nodes answered and nothing differs. */
static int check_print(struct ctl *c, const Skep__NetworkCheckResponse *answer,
                       const struct objects *networks)
{
    struct strings lines = { 0 };

    answer = (const Skep__NetworkCheckResponse *)terminal_lines(&c->arena, &answer->base);
    int status = answer->n_differences > 0 ? CMD_EXIT_FAILED : 0;
    uint64_t counted = 0;

    strings_add(&c->arena, &lines, "NODE\tNETWORK\tWHAT\tOBJECT\tPROBLEM");
    for (size_t i = 0; i < answer->n_differences; i++) {
        const Skep__NetworkDifference *d = answer->differences[i];

        strings_add(&c->arena, &lines,
                    arena_printf(&c->arena, "%s\t%s\t%s\t%s\t%s", hostname_of(answer, d->node_id),
                                 network_name_of(networks, d->network_id), d->what, d->object,
                                 d->problem));
    }
    if (answer->n_differences > 0)
        output_table(c->out, (const char *const *)lines.items, lines.count);
    for (size_t i = 0; i < answer->n_nodes; i++) {
        const Skep__NetworkCheckNode *n = answer->nodes[i];

        counted += n->difference_count;
        if (n->error[0] != '\0')
            status =
                ctl_fail(c, "%s: %s", n->hostname[0] != '\0' ? n->hostname : n->node_id, n->error);
    }
    if (counted > answer->n_differences)
        (void)fprintf(c->out, "… and %llu more\n",
                      (unsigned long long)(counted - answer->n_differences));
    if (status == 0)
        (void)fprintf(c->out, "%zu node%s checked: no differences\n", answer->n_nodes,
                      answer->n_nodes == 1 ? "" : "s");
    return status;
}

int network_check(struct ctl *c)
{
    const char *ref = flags_arg_count(c->flags) > 0 ? flags_arg(c->flags, 0) : "";
    const Skep__NetworkCheckResponse *answer = NULL;
    struct objects networks;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = network_send_check(ctl_context(c), ref, &answer, &e);

    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NETWORK, NULL, &networks, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return check_print(c, answer, &networks);
}
