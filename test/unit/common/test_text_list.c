#include "common/text_list.h"

#include <stdlib.h>

#include "common/json_member.h"
#include "test/lib/unit.h"

TEST(a_list_is_sorted_and_searched_by_whole_texts)
{
    char b[] = "b", ab[] = "ab", empty[] = "", *list[] = { b, ab, empty };

    qsort(list, 3, sizeof(list[0]), text_list_compare);
    ck_assert(list[0] == empty && list[1] == ab && list[2] == b);
    ck_assert(text_list_has(list, 3, "b") && text_list_has(list, 1, ""));
    ck_assert(!text_list_has(list, 2, "b") && !text_list_has(list, 3, "a"));
    ck_assert(!text_list_has(NULL, 0, ""));
}

TEST(a_json_member_that_is_no_text_is_empty)
{
    json_t *o = json_pack("{sssi}", "text", "x", "number", 1);

    ck_assert_str_eq(json_member_text(o, "text"), "x");
    ck_assert_str_eq(json_member_text(o, "number"), "");
    ck_assert_str_eq(json_member_text(o, "missing"), "");
    ck_assert_str_eq(json_member_text(NULL, "text"), "");
    json_decref(o);
}
