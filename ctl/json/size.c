#include "ctl/json/size.h"

#include "common/mem.h"

enum { DEPTH_MAX = 16, NAME_BYTES_MAX = 64 };

/* An open list or object. */
struct level {
    const char *name;
    size_t name_size, count;
};

/* Returns the index of the quote that ends the string which begins at `at`, or size. */
static size_t string_end(const char *text, size_t size, size_t at)
{
    while (at < size && text[at] != '"')
        at += text[at] == '\\' ? 2 : 1;
    return MIN(at, size);
}

static int refuse(const struct level *levels, size_t depth, struct err *e)
{
    const struct level *longest = &levels[0];

    for (size_t i = 1; i <= depth; i++) {
        if (levels[i].count > longest->count)
            longest = &levels[i];
    }
    return err_set(
        e, ERR_INVALID, "%.*s: has too many entries; a request may have %d values in all",
        (int)MIN(longest->name_size, (size_t)NAME_BYTES_MAX), longest->name, JSON_VALUES_MAX);
}

int json_check_size(const char *text, size_t size, struct err *e)
{
    struct level levels[DEPTH_MAX + 1] = { { "body", 4, 0 } };
    struct level key = levels[0];
    size_t depth = 0, values = 0;

    for (size_t at = 0; at < size; at++) {
        struct level *inner = &levels[MIN(depth, (size_t)DEPTH_MAX)];

        if (text[at] == '"') {
            size_t end = string_end(text, size, at + 1);

            key = (struct level){ text + at + 1, end - at - 1, 0 };
            at = end;
        } else if (text[at] == '{' || text[at] == '[') {
            if (++depth <= DEPTH_MAX)
                levels[depth] = key;
            values++;
        } else if (text[at] == '}' || text[at] == ']') {
            depth -= depth > 0;
        } else if (text[at] == ',') {
            inner->count++;
            key = (struct level){ inner->name, inner->name_size, 0 }; /* for a list's next item */
            values++;
        }
        if (values > JSON_VALUES_MAX)
            return refuse(levels, MIN(depth, (size_t)DEPTH_MAX), e);
    }
    return 0;
}
