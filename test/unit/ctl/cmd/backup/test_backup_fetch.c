/* Checks which item and backup `ctl backup fetch` takes, and how it counts an archive's entries. */
#include "ctl/cmd/backup/fetch.c" /* NOLINT(bugprone-suspicious-include) */

#include "test/lib/ctl_fake.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static struct ctl client;
static Skep__BackupListResponse *listed;

static void add(const char *run, const char *type, const char *name, const char *host)
{
    struct arena *a = &client.arena;
    Skep__BackupSnapshot *s = MESSAGE_NEW(a, backup_snapshot);

    spec_set_all(&s->base, a,
                 arena_printf(a,
                              "%s item.type=%s item.name=%s item.hostname=%s item.path=/%s/%s/%s "
                              "item.stack=shop item.service=shop_web item.target=/mnt",
                              run, type, name, host, type, host, name));
    LIST_ADD(a, listed->n_snapshots, listed->snapshots, s);
}

static void setup(void)
{
    client = (struct ctl){ 0 };
    listed = MESSAGE_NEW(&client.arena, backup_list_response);
}

static void teardown(void)
{
    arena_deinit(&client.arena);
}

FIXTURE(setup, teardown);

static const struct {
    const char *what, *item, *path, *error;
} names[] = {
    { "db/a/b/", "/VOLUME/w1/shop_db", .path = "a/b" },
    { "shop_db/", "/VOLUME/w1/shop_db", .path = "" },
    { "db.dump", "/DUMP/w1/shop_db", .path = "" },
    { "data@w2/a@w1", "/VOLUME/w2/shop_data", .path = "a@w1" },
    { "/srv/wiki/a", "/FOLDER/w1//srv/wiki", .path = "a" },
    { "./wiki/img/a", "/FOLDER/w1//srv/wiki/img", .path = "a" },
    { "./wiki/imgs", "/FOLDER/w1//srv/wiki", .path = "imgs" },
    { "./logs/a", "shop_folder.logs.", .path = "a" },
    { "./a.ini", "shop_file.a.ini.", .path = "file" },
    { "./old/a", .error = "ambiguous" },
    { "db", .error = "ambiguous" },
    { "data/a", .error = "ambiguous" },
    { "data@w3/a", .error = "unknown" },
    { "dbs/a", .error = "unknown" },
    { "db.dump/a", .error = "unknown" },
    { "./iki/a", .error = "unknown" },
    { "web:/mnt/a", .error = "unknown" },
};

TEST_LOOP(a_name_means_one_item_or_is_refused, 0, ARRAY_LEN(names))
{
    struct arena *a = &client.arena;
    struct err e = { 0 };

    add("run_id=a", "VOLUME", "shop_db", "w1");
    add("run_id=a", "DUMP", "shop_db", "w1");
    add("run_id=a", "VOLUME", "shop_data", "w1");
    add("run_id=a", "VOLUME", "shop_data", "w2");
    add("run_id=a", "FOLDER", "/srv/wiki", "w1");
    add("run_id=a", "FOLDER", "/srv/wiki/img", "w1");
    add("run_id=a", "FOLDER", "/srv/shop/logs", "w1");           /* from before it was stored */
    add("run_id=b taken_at=1", "FOLDER", "/srv/shop/old", "w1"); /* it is in use again */
    add("run_id=a", "VOLUME", folder_volume_name(a, "shop", "./old", false), "w1");
    add("run_id=a", "VOLUME", folder_volume_name(a, "shop", "./logs", false), "w1");
    add("run_id=a", "VOLUME", folder_volume_name(a, "shop", "./a.ini", true), "w1");
    struct reader r = { .c = &client,
                        .items = listed->snapshots,
                        .count = listed->n_snapshots,
                        .what = names[_i].what };
    int rc = find_part(&r, a, &e);

    if (names[_i].error != NULL) {
        ck_assert_msg(rc < 0 && strstr(e.message, names[_i].error) != NULL, "%s", e.message);
        return;
    }
    ck_assert_msg(rc == 0, "%s", e.message);
    ck_assert_ptr_nonnull(strstr(r.part.snapshot->item->path, names[_i].item));
    ck_assert_str_eq(r.part.path, names[_i].path);
}

static const struct {
    const char *what, *at, *said;
} choices[] = {
    { "gone/a", "--at=", "shop_gone in backup ab1" },
    { "gone/a", "--at=ab2", "unknown" },
    { "./wiki/a", "--at=", "/srv/wiki in backup ab2" },
    { "./wiki/a", "--at=ab1", "/srv/wiki in backup ab1" },
    { "./wiki/a", "--at=2001-01-01", "/srv/wiki in backup ab1" },
    { "./wiki/a", "--at=ab", "several backups" },
    { "./wiki/a", "--at=b", "no such backup" },
    { "state", "--at=", "unknown" },
};

TEST_LOOP(a_script_hears_of_an_older_backup_and_of_a_guess, 0, ARRAY_LEN(choices))
{
    struct fake manager = { .backup_answer = &listed->base };
    Skep__Object *cluster = MESSAGE_NEW(&client.arena, object);

    fake_fill(&manager);
    spec_set_all(&cluster->base, &client.arena,
                 "cluster.feature_level=8 cluster.spec.annotations.name=c");
    manager.objects[manager.object_count++] = cluster;
    add("run_id=ab2 taken_at=1700000000000000000", "STATE", "state", "m1");
    add("run_id=ab2 taken_at=1700000000000000000", "FOLDER", "/srv/wiki", "w1");
    add("run_id=ab1 taken_at=1", "FOLDER", "/srv/wiki", "w1");
    add("run_id=ab1 taken_at=1", "VOLUME", "shop_gone", "w1");
    const char *at = strcmp(choices[_i].at, "--at=") != 0 ? choices[_i].at : NULL;
    struct result got = fake_run(
        &manager, (const char *[]){ "backup", "files", "shop", choices[_i].what, at, NULL });

    ck_assert_msg(strstr(got.err, choices[_i].said) != NULL, "%s", got.err);
    result_free(&got);
    fake_deinit(&manager);
}

/* Writes an extended header, and returns its end. */
static char *put_pax(char *at, const char *records)
{
    enum { TYPE_AT = 156 };

    tar_format("x", strlen(records), at);
    at[0] = '0'; /* the exchange keeps the checksum */
    at[TYPE_AT] = 'x';
    memcpy(at + TAR_BLOCK, records, strlen(records) + 1);
    return at + (size_t)2 * TAR_BLOCK;
}

/* Files of 8 GiB or more have their size only in such a header. Each file here holds a header. */
TEST_LOOP(entries_are_counted_in_pieces_of_any_size, 1, 8)
{
    char archive[11 * TAR_BLOCK + 1] = { 0 },
                                  *at = put_pax(archive, "12 size=513\n20 path=a 9 size=99\n");
    struct reader r = { 0 };

    tar_format("big", 0, at);
    tar_format("inner", 0, at + TAR_BLOCK);
    at += (size_t)3 * TAR_BLOCK;
    tar_format("small", TAR_BLOCK, at);
    tar_format("inner", 0, at + TAR_BLOCK);
    tar_format("empty", 0, at + (size_t)2 * TAR_BLOCK);
    at = archive;
    for (size_t size = 0; size < sizeof(archive) - 1;) {
        size = MIN(size + (size_t)(_i * _i * _i * _i), sizeof(archive) - 1);
        at = count_entries(&r, at, archive + size);
    }
    ck_assert_uint_eq(r.arrived, 3);
    ck_assert_uint_eq(r.skip_bytes, 0);
}
