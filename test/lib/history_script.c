#include "test/lib/history_script.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/model/level.h"
#include "managerd/requests/core/rollback.h"
#include "test/sim/cluster_history.h"

static const char *lower(struct arena *a, const ProtobufCEnumDescriptor *type, int value,
                         const char *prefix)
{
    char *text =
        arena_strdup(a, protobuf_c_enum_descriptor_get_value(type, value)->name + strlen(prefix));

    for (char *c = text; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return text;
}

const char *history_script_text(const struct store *s, const char *ref, struct arena *a)
{
    const ProtobufCMessage *found = NULL;
    struct err e = { 0 };
    const char *text = "";

    if (rollback_find_history(s, ref, a, &found, &e) < 0)
        return arena_printf(a, "refused: %s\n", e.message);
    const Skep__History *h = (const Skep__History *)found;

    for (size_t i = 0; i < h->n_entries; i++) {
        const Skep__HistoryEntry *entry = h->entries[i];

        text = arena_printf(
            a, "%s%" PRIu64 " %s%s%s:", text, entry->number, entry->scaling ? "scaling " : "",
            lower(a, &skep__history_entry__cause__descriptor, (int)entry->cause, ""),
            entry->restores != 0 ? arena_printf(a, " to %" PRIu64, entry->restores) : "");
        for (size_t k = 0; k < entry->n_members; k++) {
            const Skep__HistoryMember *m = entry->members[k];
            const Skep__Revision *r = store_revision(s, m->service_id, m->spec_version);

            text = arena_printf(
                a, "%s%s %s %s%s%s", text, k > 0 ? "," : "", m->name,
                r != NULL ? r->spec->task->container->image : "LOST", m->changed ? " " : "",
                m->changed ? lower(a, &skep__outcome__descriptor, (int)m->outcome, "OUTCOME_")
                           : "");
        }
        text = arena_printf(a, "%s\n", text);
    }
    return text;
}

static const char *restore(struct world *w, char *rest, struct arena *a)
{
    const char *of = strsep(&rest, "/"), *name = strsep(&rest, " ");

    ASSERT(rest != NULL);
    uint64_t number = strtoull(rest, NULL, 10);
    int rc = strcmp(of, "stack") == 0 ? world_stack_roll_back_to(w, name, number)
                                      : world_service_roll_back_to(w, name, number);

    return rc < 0 ? arena_printf(a, "refused: %s\n", w->e.message) : "";
}

bool history_script_command(struct world *w, const char *verb, char *rest, struct buf *out)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *text = "";

    if (strcmp(verb, "revisions") == 0)
        text = history_script_text(w->store, rest, &a);
    else if (strcmp(verb, "restore") == 0)
        text = restore(w, rest, &a);
    else if (strcmp(verb, "upgrade") == 0)
        world_raise_level(w, LEVEL_NEWEST);
    else
        return false;
    int rc = buf_append_str(out, text);

    ASSERT(rc == 0);
    return true;
}
