/* Reads the marks of all volumes and copies in one place, for the inventory. */
#include <errno.h>
#include <string.h>

#include "agentd/volumes/copy/internal.h"
#include "agentd/volumes/reserve.h"

static int read_copy(const struct id *place, const char *dir, struct mark *ret)
{
    CLEANUP_FREE char *data = xasprintf("%s/whole/_data", dir);

    if (!place_is_mirror(place))
        return copy_read_mark(dir, ret, NULL);
    if (!folder_exists(data))
        return 0;
    *ret = mark_read(data);
    return 1;
}

static void survey_copies(struct volumes_survey *s, const struct id *place, const char *copies)
{
    CLEANUP_DIR DIR *dir = opendir(copies);

    s->has_all_copies = dir != NULL || !folder_exists(copies);
    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        CLEANUP_FREE char *copy = xasprintf("%s/%s", copies, d->d_name);
        struct mark m = { 0 };
        int found = id_valid(d->d_name) ? read_copy(place, copy, &m) : 0;

        s->has_all_copies &= found >= 0;
        if (found <= 0)
            continue;
        if (s->copy_count == VOLUME_LIST_MAX) {
            s->has_all_copies = false;
            break;
        }
        s->copies = xrealloc_array(s->copies, s->copy_count + 1, sizeof(*s->copies));
        s->copies[s->copy_count++] = (struct surveyed_copy){ id_from_str(d->d_name), m, *place };
    }
}

static void survey_volumes(struct volumes_job *job, struct volumes_survey *s)
{
    s->marks = xcalloc(s->list.count + 1, sizeof(*s->marks));
    for (size_t i = 0; i < s->list.count; i++) {
        if (!s->list.items[i].remote)
            s->marks[i] = mark_read(s->list.items[i].folder);
        /* While the agent watches without a break, the leader needs no such evidence. */
        s->marks[i].in_use =
            !s->same_engine && identity_is_emptied_in_use(job, s->list.items[i].name, s->marks[i]);
    }
}

/* An error must not look like a mirror without volumes, which the leader would take for a loss. */
static int list_mirror(struct volumes_job *job, struct volume_list *list, struct err *e)
{
    const struct mirrors *m = job->v->o.mirrors;
    CLEANUP_FREE char *root = mirrors_path(m, job->mirror.s);
    CLEANUP_FREE char *volumes = xasprintf("%s/volumes", root);
    CLEANUP_DIR DIR *dir = opendir(volumes);

    if (dir == NULL)
        return errno == ENOENT ? 0 : err_errno(e, errno, "cannot read %s", volumes);
    for (;;) {
        errno = 0;
        const struct dirent *d = folder_next(dir);

        if (d == NULL)
            return errno == 0 ? 0 : err_errno(e, errno, "cannot read %s", volumes);
        if (d->d_type == DT_REG || check_volume_name(d->d_name, NULL) < 0)
            continue;
        int rc = place_has(m, &job->mirror, d->d_name, e);

        if (rc < 0)
            return rc;
        if (list->count == VOLUME_LIST_MAX) {
            list->truncated = list->random_truncated = true;
            return 0;
        }
        list->items = xrealloc_array(list->items, list->count + 1, sizeof(*list->items));
        if (rc > 0)
            list->items[list->count++] =
                (struct listed_volume){ .name = xstrdup(d->d_name),
                                        .folder = place_data(m, &job->mirror, d->d_name),
                                        .mirror = job->mirror };
    }
}

static int survey_mirror(struct volumes_job *job, struct volumes_survey *s, struct err *e)
{
    CLEANUP_FREE char *copies = place_copies(job->v->o.mirrors, &job->mirror);
    int rc = job_use_mirror(job, &job->mirror, e);

    if (rc == 0)
        rc = list_mirror(job, &s->list, e);
    if (rc < 0)
        return rc;
    survey_volumes(job, s);
    survey_copies(s, &job->mirror, copies);
    reserve_fill(copies);
    stubs_follow(job, &s->list);
    s->mirrors = xmemdup(&job->mirror, sizeof(job->mirror));
    s->mirror_count = 1;
    return job_check(job, e); /* what was read while the host let go means nothing */
}

int survey_place(struct volumes_job *job, struct err *e)
{
    struct volumes_survey *s = job->survey;

    if (place_is_mirror(&job->mirror))
        return survey_mirror(job, s, e);
    CLEANUP_FREE char *copies = copies_folder(job, s->same_engine, e);

    stubs_leave_out(job, &s->list);
    survey_volumes(job, s);
    if (copies != NULL)
        survey_copies(s, &job->mirror, copies);
    if (copies != NULL && s->list.count + s->copy_count > 0 && folder_make(copies, 0700, NULL) == 0)
        reserve_fill(copies);
    return 0;
}

/* ---- on the loop thread ---- */

static void *append(void *items, size_t count, const void *more, size_t more_count, size_t size)
{
    char *all = xrealloc_array(items, count + more_count + 1, size);

    if (more_count > 0)
        memcpy(all + count * size, more, more_count * size);
    return all;
}

void volumes_survey_merge(struct volumes_survey *to, struct volumes_survey *from)
{
    struct volume_list *list = &to->list;

    to->marks = append(to->marks, list->count, from->marks, from->list.count, sizeof(*to->marks));
    list->items =
        append(list->items, list->count, from->list.items, from->list.count, sizeof(*list->items));
    list->count += from->list.count;
    from->list.count = 0;
    list->truncated |= from->list.truncated;
    list->random_truncated |= from->list.random_truncated;
    to->copies =
        append(to->copies, to->copy_count, from->copies, from->copy_count, sizeof(*to->copies));
    to->copy_count += from->copy_count;
    to->has_all_copies &= from->has_all_copies;
    to->mirrors = append(to->mirrors, to->mirror_count, from->mirrors, from->mirror_count,
                         sizeof(*to->mirrors));
    to->mirror_count += from->mirror_count;
}

void volumes_survey_deinit(struct volumes_survey *s)
{
    volume_list_deinit(&s->list);
    free(s->marks);
    free(s->copies);
    free(s->mirrors);
    *s = (struct volumes_survey){ 0 };
}
