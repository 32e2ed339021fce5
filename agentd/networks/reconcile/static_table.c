#include "agentd/networks/reconcile/reconcile.h"

#include <string.h>

#include "common/mem.h"

void static_table_init(struct static_table *t, struct nft *nft, const char *table)
{
    *t = (struct static_table){ .nft = nft, .table = table, .family = "ip" };
}

static void forget(struct static_table *t)
{
    free(t->dump);
    t->dump = NULL;
}

void static_table_deinit(struct static_table *t)
{
    forget(t);
    free(t->text);
    t->text = NULL;
}

static int dump(struct static_table *t, char **ret, struct err *e)
{
    json_t *all = NULL;
    int rc = nft_dump_family(t->nft, t->family, t->table, &all, e);

    if (rc < 0)
        return rc;
    *ret = json_dumps(all, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(all);
    return *ret != NULL ? 0 : err_set(e, ERR_INTERNAL, "dump of nftables");
}

/* how is "delete", or "flush", which removes only the rules. */
static int put(struct static_table *t, const char *how, struct err *e)
{
    CLEANUP_FREE char *table = xasprintf("table %s %s", t->family, t->table);
    CLEANUP_FREE char *commands =
        xasprintf("%s\n%s %s\n%s {\n%s}\n", table, how, table, table, t->text);
    int rc;

    forget(t);
    rc = nft_apply(t->nft, commands, e);
    if (rc == 0)
        rc = nft_generation(t->nft, &t->generation, e);
    if (rc == 0)
        rc = dump(t, &t->dump, e);
    return rc < 0 ? err_wrap(e, rc, "nftables table %s", t->table) : 0;
}

int static_table_apply(struct static_table *t, const char *text, struct err *e)
{
    if (t->dump != NULL && t->text != NULL && strcmp(t->text, text) == 0)
        return 0;
    if (t->text == NULL || strcmp(t->text, text) != 0) {
        free(t->text);
        t->text = xstrdup(text);
    }
    return put(t, t->keeps_chains && t->dump != NULL ? "flush" : "delete", e);
}

int static_table_check(struct static_table *t, struct differences *d, struct err *e)
{
    CLEANUP_FREE char *now = NULL;
    uint32_t generation = 0;

    if (t->text == NULL)
        return 0;
    int rc = nft_generation(t->nft, &generation, e);
    if (rc < 0 || (t->dump != NULL && generation == t->generation))
        return rc;
    rc = dump(t, &now, e);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (rc == 0 && t->dump != NULL && strcmp(now, t->dump) == 0) {
        t->generation = generation; /* only another table was changed */
        return 0;
    }
    differences_add(d, "nft", rc == -ERR_NOT_FOUND ? "missing" : "differs", "table %s %s",
                    t->family, t->table);
    return d->repair ? put(t, "delete", e) : 0;
}

void static_table_remove(struct static_table *t)
{
    CLEANUP_FREE char *commands =
        xasprintf("table %s %s\ndelete table %s %s\n", t->family, t->table, t->family, t->table);

    if (nft_apply(t->nft, commands, NULL) == 0)
        forget(t); /* if it fails, the table goes with its namespace */
}
