/* The record has one line per image: its name in the file, its name with the digest, and its
 * platforms as OS/ARCHITECTURE. A line before it has the time of the pull in nanoseconds, which
 * 0.3.0 skips. */
#include "ctl/compose/pulled.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "ctl/parse/parse.h"
#include "ctl/composefile/stack.h"

static char *config_name(const struct pulled *p)
{
    return arena_printf(&p->c->arena, "%.57s.pulled", p->stack);
}

static void read_line(struct pulled *p, char *line, int64_t pulled_at)
{
    struct arena *a = &p->c->arena;
    struct image *image = ARENA_NEW(a, struct image);

    image->asked = strsep(&line, " ");
    image->name = strsep(&line, " ");
    for (char *word; (word = strsep(&line, " ")) != NULL;) {
        Skep__Platform *platform = MESSAGE_NEW(a, platform);

        platform->os = strsep(&word, "/");
        if (word != NULL)
            platform->architecture = word;
        LIST_ADD(a, image->platform_count, image->platforms, platform);
    }
    if (image->name != NULL)
        pulled_set(p, image, pulled_at);
}

int pulled_read(struct ctl *c, const char *stack, struct pulled *ret, struct err *e)
{
    struct pulled p = { .c = c, .stack = stack };
    struct file_object config;
    int rc = file_object_get(ctl_context(c), SKEP__KIND__KIND_CONFIG, config_name(&p), &config, e);

    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    if (rc == 0) {
        char *text =
            arena_printf(&c->arena, "%.*s", (int)config.data.len, (char *)config.data.data);

        p.config_id = config.id;
        p.written_at = config.meta->created_at;
        for (int64_t pulled_at = 0; text != NULL;) {
            char *line = strsep(&text, "\n");

            if (text_parse_i64(line, &pulled_at, NULL) < 0)
                read_line(&p, line, MAX(pulled_at, (int64_t)0));
        }
    }
    p.changed = false;
    *ret = p;
    return 0;
}

const struct image *pulled_find(const struct pulled *p, const char *asked)
{
    const struct image *image = p->first;

    while (image != NULL && strcmp(image->asked, asked) != 0)
        image = image->next;
    return image;
}

void pulled_set(struct pulled *p, const struct image *image, int64_t pulled_at)
{
    struct image **at = &p->first;

    while (*at != NULL && strcmp((*at)->asked, image->asked) != 0)
        at = &(*at)->next;
    struct image *copy = arena_dup(&p->c->arena, image, sizeof(*image));

    copy->pulled_at = pulled_at;
    copy->next = *at != NULL ? (*at)->next : NULL;
    *at = copy;
    p->changed = true;
}

void pulled_outdate(struct pulled *p, const char *asked)
{
    const struct image *image = pulled_find(p, asked);

    if (image != NULL && image->pulled_at != 0)
        pulled_set(p, image, 0);
}

bool pulled_is_newer(const struct image *pulled, const Skep__Image *record)
{
    return pulled != NULL && (record == NULL || pulled->pulled_at > record->tagged_at);
}

int pulled_write(struct pulled *p, struct err *e)
{
    struct arena *a = &p->c->arena;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    struct file_object config = { .kind = SKEP__KIND__KIND_CONFIG, .annotations = &annotations };
    char *text = arena_strdup(a, "");
    int rc = 0;

    if (!p->changed)
        return 0;
    for (const struct image *image = p->first; image != NULL; image = image->next) {
        char *line =
            arena_printf(a, "%" PRId64 "\n%s %s", image->pulled_at, image->asked, image->name);

        for (size_t i = 0; i < image->platform_count; i++)
            line = arena_printf(a, "%s %s/%s", line, image->platforms[i]->os,
                                image->platforms[i]->architecture);
        text = arena_printf(a, "%s%s\n", text, line);
    }
    annotations.name = config_name(p);
    kv_set(a, &annotations.n_labels, &annotations.labels, STACK_LABEL, p->stack);
    config.data = (ProtobufCBinaryData){ strlen(text), (uint8_t *)text };
    if (p->config_id != NULL)
        rc = file_object_remove(ctl_context(p->c), config.kind, p->config_id, e);
    p->changed = false;
    return rc < 0 ? rc : file_object_create(ctl_context(p->c), &config, &p->config_id, e);
}
