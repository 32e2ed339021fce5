#include "test/lib/shelf.h"

#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/text.h"
#include "managerd/backups/core/identity.h"

#define ITEM(name) SKEP__BACKUP_ITEM__TYPE__##name

enum { SNAPSHOTS_MAX = 1024 };

struct shelf shelf;

void shelf_init(void)
{
    shelf = (struct shelf){ 0 };
    shelf.stored.items = arena_array(&shelf.arena, SNAPSHOTS_MAX, sizeof(*shelf.stored.items));
    shelf.claim = shelf_claim("a");
}

void shelf_deinit(void)
{
    arena_deinit(&shelf.arena);
}

char *shelf_str(const char *text)
{
    return arena_strdup(&shelf.arena, text);
}

int64_t shelf_ns(int hour)
{
    return (INT64_C(19000) * 24 + hour) * 3600 * TEXT_NS_PER_S;
}

Skep__BackupClaim *shelf_claim(const char *cluster_id)
{
    Skep__BackupClaim *claim = MESSAGE_NEW(&shelf.arena, backup_claim);

    claim->cluster_id = shelf_str(cluster_id);
    return claim;
}

static char *path_of(const char *name)
{
    return arena_printf(&shelf.arena, "/skep/%s", name);
}

Skep__BackupSnapshot *shelf_item(const char *name, const char *source, uint64_t size_bytes)
{
    Skep__BackupSnapshot *s = MESSAGE_NEW(&shelf.arena, backup_snapshot);

    s->item = MESSAGE_NEW(&shelf.arena, backup_item);
    s->item->type = strcmp(name, "state") == 0 ? ITEM(STATE)
                    : name[0] == '/'           ? ITEM(FOLDER)
                    : name[0] == '<'           ? ITEM(DUMP)
                    : name[0] == '@'           ? ITEM(IMAGE)
                                               : ITEM(VOLUME);
    s->item->name = shelf_str(name);
    s->item->path = path_of(name);
    s->source = shelf_str(source);
    s->size_bytes = size_bytes;
    return s;
}

Skep__BackupSnapshot *shelf_state(void)
{
    return shelf_item("state", "", 1);
}

/* The copy lacks what restic's tags do not have. */
static struct stored_snapshot *store(const Skep__BackupSnapshot *s)
{
    Skep__BackupSnapshot *copy =
        (Skep__BackupSnapshot *)message_clone_arena(&shelf.arena, &s->base);

    ASSERT(shelf.stored.count < SNAPSHOTS_MAX);
    copy->source = copy->restore_id = copy->item->target = shelf_str("");
    copy->item->disposable = false;
    shelf.stored.items[shelf.stored.count] = (struct stored_snapshot){
        .snapshot = copy, .original_id = "", .time = "", .complete = true
    };
    return &shelf.stored.items[shelf.stored.count++];
}

static void upload(Skep__BackupSnapshot *const *items, uint64_t sequence)
{
    Skep__BackupManifest *m = MESSAGE_NEW(&shelf.arena, backup_manifest);

    shelf.job = MESSAGE_NEW(&shelf.arena, backup_job);
    shelf.job->manifest = m;
    m->claim = shelf.claim;
    m->run_id = arena_printf(&shelf.arena, "run-%04u", ++shelf.run_count);
    m->taken_at = shelf_ns(shelf.hour);
    m->sequence = sequence;
    for (; *items != NULL; items++) {
        Skep__BackupSnapshot *s = arena_dup(&shelf.arena, *items, sizeof(*s));

        s->id = arena_printf(&shelf.arena, "%s:%s.", m->run_id, s->item->name);
        s->run_id = m->run_id;
        s->taken_at = m->taken_at;
        s->sequence = sequence;
        if (sequence != 0 || s->item->type == ITEM(STATE))
            s->cluster_id = shelf.claim->cluster_id;
        if (s->item->stack[0] != '\0')
            LIST_ADD(&shelf.arena, m->n_stacks, m->stacks, s->item->stack);
        LIST_ADD(&shelf.arena, m->n_snapshots, m->snapshots, s);
        (void)store(s);
    }
}

void shelf_upload(Skep__BackupSnapshot *const *items)
{
    upload(items, shelf_catalog()->last_sequence + 1);
}

void shelf_complete(void)
{
    Skep__BackupSnapshot *s = shelf_item("manifest", "", 0);

    shelf.manifest = backup_identify(&shelf.arena, shelf_catalog(), shelf.job, &shelf.formers);
    s->run_id = shelf.manifest->run_id;
    s->id = arena_printf(&shelf.arena, "%s:manifest.", s->run_id);
    store(s)->manifest = shelf.manifest;
}

void shelf_back_up(int hour, Skep__BackupSnapshot *const *items)
{
    shelf.hour = hour;
    shelf_upload(items);
    shelf_complete();
}

void shelf_back_up_by_tags(int hour, Skep__BackupSnapshot *const *items)
{
    shelf.hour = hour;
    upload(items, 0);
}

struct catalog *shelf_catalog(void)
{
    struct catalog *c = catalog_read(&shelf.arena, shelf.stored, shelf_ns(shelf.hour));

    catalog_view(&shelf.arena, c, shelf.claim);
    return c;
}

const char *shelf_list(void)
{
    const struct catalog *c = shelf_catalog();
    const char *text = "";

    for (size_t i = 0; i < c->snapshot_count; i++) {
        const char *id = c->snapshots[i]->id + strspn(c->snapshots[i]->id, "run-0");

        text =
            arena_printf(&shelf.arena, "%s%s%.*s", text, i > 0 ? " " : "", (int)strlen(id) - 1, id);
    }
    return text;
}

struct stored_snapshot *shelf_find(const char *id)
{
    for (size_t i = 0; i < shelf.stored.count; i++) {
        if (strcmp(shelf.stored.items[i].snapshot->id, id) == 0)
            return &shelf.stored.items[i];
    }
    return NULL;
}

void shelf_forget(const char *id)
{
    struct stored_snapshot *s = shelf_find(id);

    ASSERT(s != NULL);
    *s = shelf.stored.items[--shelf.stored.count];
}

static Skep__BackupJob *job_with(const char *const *names)
{
    Skep__BackupJob *job = MESSAGE_NEW(&shelf.arena, backup_job);

    for (; *names != NULL; names++)
        LIST_ADD(&shelf.arena, job->n_paths, job->paths,
                 strncmp(*names, "run-", 4) == 0 ? shelf_str(*names) : path_of(*names));
    return job;
}

struct removal shelf_retention(const char *keep, const char *const *names)
{
    Skep__BackupJob *job = job_with(names);

    job->keep = shelf_str(keep);
    return retention_apply(&shelf.arena, shelf_catalog(), job);
}

static void carry_out(struct removal r)
{
    for (size_t i = 0; i < r.id_count; i++)
        shelf_forget(r.ids[i]);
}

void shelf_prune(const char *keep, const char *const *names)
{
    carry_out(shelf_retention(keep, names));
}

int shelf_remove(const char *name, const char *const *names)
{
    const Skep__BackupJob *job = job_with(names);
    Skep__BackupRemoveRequest request = SKEP__BACKUP_REMOVE_REQUEST__INIT;
    const struct removal_query q = { &request, job };
    struct removal r = { 0 };

    request.name = shelf_str(name);
    int rc = retention_remove(&shelf.arena, shelf_catalog(), &q, &r, &shelf.e);

    carry_out(r);
    return rc;
}
