/* Tests which backup belongs to a revision of a stack. */
#include "managerd/store/revisions.h"
#include "test/lib/unit.h"

TEST(a_revision_gets_the_backup_from_when_it_last_served)
{
    static const struct {
        const char *backup;
        uint64_t restores;
        bool scaling;
        uint64_t expected; /* the revision that has its backup */
    } rows[] = {
        { "", 0, false, 7 },  /* 1 serves again as 6 */
        { "", 0, true, 3 },   /* 2 */
        { "a", 0, false, 0 }, /* 3 fails */
        { "", 2, false, 5 },  /* 4 has the code of 2 on the data of 3 */
        { "b", 0, false, 0 }, /* 5 fails too */
        { "a", 1, false, 7 }, /* 6 is a rollback with data */
        { "c", 0, false, 0 },
    };
    Skep__HistoryEntry entries[ARRAY_LEN(rows)], *list[ARRAY_LEN(rows)];
    Skep__History h = SKEP__HISTORY__INIT;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        skep__history_entry__init(list[i] = &entries[i]);
        entries[i].number = i + 1;
        entries[i].backup_id = (char *)rows[i].backup;
        entries[i].restores = rows[i].restores;
        entries[i].scaling = rows[i].scaling;
    }
    h.entries = list;
    h.n_entries = ARRAY_LEN(rows);
    ck_assert_ptr_null(revisions_backup_of(&h, 0));
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const Skep__HistoryEntry *found = revisions_backup_of(&h, i + 1);

        ck_assert_uint_eq(found != NULL ? found->number : 0, rows[i].expected);
    }
}
