/* Checks and writes the marks of volumes and copies (agentd/volumes/mark.h). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agentd/volumes/copy/internal.h"
#include "common/mem.h"
#include "common/random.h"
#include "common/model/volume_mark.h"

/* A MARK step and a pass may raise the same generation at once. Mirrors have a lock of their own,
 * because a write to one may freeze. */
static pthread_mutex_t marking_on_host = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t marking_on_mirrors = PTHREAD_MUTEX_INITIALIZER;

int identity_write(const struct volumes_job *job, const char *data, const char *folder,
                   struct mark m, struct err *e)
{
    (void)snprintf(m.volume, sizeof(m.volume), "%s", job->volume);
    return mark_write(data, folder, &m, e);
}

bool identity_is_emptied_in_use(struct volumes_job *job, const char *volume, struct mark m)
{

    return m.empty && m.identity.s[0] != '\0' && engine_volume_runs(job, volume);
}

bool identity_is_rescued(const struct volumes_job *job, const char *data)
{
    if (job->stream == NULL || !job->may_rescue)
        return false;
    CLEANUP_CLOSE int fd = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd >= 0 && fsync(fd) < 0 && errno == EROFS;
}

int identity_confirm(struct volumes_job *job, const char *data, struct mark *ret, struct err *e)
{
    bool in_use = identity_is_emptied_in_use(job, job->volume, mark_read(data));
    const struct id place = place_of_stub(job->v->o.mirrors, job->volume, data);
    pthread_mutex_t *marking = place_is_mirror(&place) ? &marking_on_mirrors : &marking_on_host;
    struct prng prng;

    /* An earlier state with the same mark would get the next generation, and so outrank the data.
     */
    if (place_is_mirror(&job->mirror) && !id_equal(&place, &job->mirror))
        return err_set(e, ERR_BUSY,
                       "another volume %.100s of this host hides the one on its mirror",
                       job->volume);
    (void)pthread_mutex_lock(marking);
    struct mark m = mark_read(data);
    const Skep__FoundMark found = mark_found(&m);

    m.in_use = in_use;
    int rc = mark_check(job->volume, &m, job->expected, e);
    if (rc == 0 && volume_mark_is_due(job->expected, &found)) {
        prng_init(&prng, random_u64());
        if (m.identity.s[0] == '\0')
            m.identity = id_from_prng(&prng);
        m.generation = job->expected->wanted_generation;
        rc = identity_write(job, data, data, m, e);
        /* The data must still be able to leave a full or a broken disk. */
        if (rc == -ERR_NO_SPACE || (rc < 0 && identity_is_rescued(job, data))) {
            m = mark_read(data);
            rc = job->run == identity_mark ? -ERR_BUSY : 0;
        }
    }
    (void)pthread_mutex_unlock(marking);
    *ret = m;
    return rc;
}

int identity_mark(struct volumes_job *job, struct err *e)
{
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    struct mark m;
    int rc = engine_volume_need(job, &volume, e);

    return rc < 0 ? rc : identity_confirm(job, volume.path, &m, e);
}

int identity_check_replace(const struct volumes_job *job, const struct copy *c,
                           const struct mark *source, struct err *e)
{
    const struct mark m = mark_read(c->whole_data);
    const Skep__FoundMark of_copy = mark_found(&m), of_source = mark_found(source);

    if (volume_mark_may_replace(&of_copy, &of_source))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "the copy of volume %.100s has %s data than its source, and is not replaced",
                   job->volume, id_equal(&m.identity, &source->identity) ? "later" : "other");
}

int identity_check_copy(const struct volumes_job *job, const struct mark *m, struct err *e)
{
    const Skep__FoundMark found = mark_found(m);

    if (volume_mark_compare(job->expected, &found) == SKEP__VOLUME_LOSS__LOSS_NONE)
        return 0;
    return err_set(
        e, ERR_PRECONDITION,
        "the copy of volume %.100s has other or earlier data than the cluster has recorded",
        job->volume);
}

int identity_check_former(const struct volumes_job *job, const char *data, struct err *e)
{
    const struct mark m = mark_read(data);
    const Skep__FoundMark found = mark_found(&m);

    if (job->run == copy_remove
            ? volume_mark_may_delete(job->expected, &found)
            : job->run != copy_set_aside || volume_mark_may_set_aside(job->expected, &found))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "volume %.100s has other data than the cluster has recorded, and stays",
                   job->volume);
}
