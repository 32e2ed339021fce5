/* common/lock: of two daemons of a kind in one folder the second is turned away. */
#include "common/lock.h"

#include <string.h>
#include <unistd.h>

#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

TEST(one_holder)
{
    char *dir = tmpdir_new();
    int first = -1, other = -1, again = -1;
    struct err e = { 0 };

    ck_assert(!lock_is_held(dir, "managerd"));
    ck_assert_int_eq(lock_take(dir, "managerd", &first, &e), 0);
    ck_assert(lock_is_held(dir, "managerd"));
    ck_assert_int_eq(lock_take(dir, "managerd", &again, &e), -ERR_BUSY);
    ck_assert_ptr_nonnull(strstr(e.message, "another managerd runs already"));
    ck_assert_int_eq(again, -1);
    ck_assert_int_eq(lock_take(dir, "agentd", &other, &e), 0);
    (void)close(first);
    ck_assert(!lock_is_held(dir, "managerd"));
    ck_assert_int_eq(lock_take(dir, "managerd", &again, &e), 0);
    (void)close(again);
    (void)close(other);
    tmpdir_remove(dir);
}
