#include "common/folder.h"

#include <sys/stat.h>
#include <unistd.h>

#include "test/lib/unit.h"

TEST(a_folder_is_made_once_and_listed_without_dots)
{
    char top[] = "/tmp/skep-folder-XXXXXX";
    CLEANUP_FREE char *inner = xasprintf("%s/..a", mkdtemp(top));
    mode_t mask = umask(077);
    struct stat st;

    ck_assert(!folder_has_entries(top) && !folder_exists(inner));
    ck_assert_int_eq(folder_make(inner, 0755, NULL), 0);
    ck_assert_int_eq(folder_make(inner, 0700, NULL), 0);
    (void)umask(mask);
    ck_assert(stat(inner, &st) == 0 && (st.st_mode & 0777) == 0755);
    ck_assert(folder_has_entries(top) && folder_exists(inner));
    CLEANUP_DIR DIR *dir = opendir(top);

    ck_assert_str_eq(folder_next(dir)->d_name, "..a");
    ck_assert_ptr_null(folder_next(dir));
    ck_assert_int_eq(rmdir(inner), 0);
    ck_assert_int_eq(folder_sync_parent(inner, NULL), 0);
    ck_assert_int_eq(folder_sync(inner, NULL), -ERR_NOT_FOUND);
    ck_assert(!folder_has_entries(inner));
    ck_assert_int_eq(rmdir(top), 0);
}

TEST(what_is_no_folder_is_not_taken_for_an_empty_one)
{
    CLEANUP_DIR DIR *none = opendir("/dev/null");
    struct err e = { 0 };

    ck_assert_ptr_null(folder_next(none));
    ck_assert(folder_has_entries("/dev/null") && !folder_exists("/dev/null"));
    ck_assert_int_eq(folder_make("/dev/null/a", 0700, &e), -ERR_IO);
    ck_assert_str_eq(e.message, "cannot create /dev/null/a: Not a directory");
}
