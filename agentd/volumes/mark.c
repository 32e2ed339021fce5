#include "agentd/volumes/mark.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/folder.h"
#include "common/mem.h"
#include "common/text.h"
#include "common/model/volume_mark.h"

#define MARK_FILE "skep-identity"

enum { MARK_BYTES_MAX = 1024, MARK_WORDS = 5 };

/* `data` may be a symbolic link, so "data/.." would be another folder. */
static char *folder_of(const char *data)
{
    const char *slash = strrchr(data, '/');

    return xasprintf("%.*s", slash != NULL ? (int)(slash - data) : 0, data);
}

static char *path_of(const char *data)
{
    CLEANUP_FREE char *folder = folder_of(data);

    return xasprintf("%s/" MARK_FILE, folder);
}

static bool is_empty(DIR *dir)
{
    for (const struct dirent *d; (d = folder_next(dir)) != NULL;) {
        if (strcmp(d->d_name, "lost+found") != 0)
            return false;
    }
    return true;
}

/* A damaged file counts as no mark, which matches no identity. */
static void parse(char *line, uint64_t folder_inode, struct mark *m)
{
    const char *words[MARK_WORDS];
    uint64_t generation = 0, inode = 0;

    for (size_t i = 0; i < MARK_WORDS; i++) {
        words[i] = strsep(&line, " \n");
        if (words[i] == NULL)
            return;
    }
    if (strcmp(words[0], "1") != 0 || text_parse_u64(words[2], &generation, NULL) < 0 ||
        text_parse_u64(words[3], &inode, NULL) < 0)
        return;
    m->identity = id_from_str(id_valid(words[1]) ? words[1] : "");
    m->generation = generation;
    m->other_folder = inode != folder_inode;
    (void)snprintf(m->volume, sizeof(m->volume), "%s", words[4]);
}

struct mark mark_read(const char *data)
{
    CLEANUP_FREE char *path = path_of(data);
    CLEANUP_BUF struct buf text = BUF_INIT(MARK_BYTES_MAX);
    CLEANUP_DIR DIR *dir = opendir(data);
    struct mark m = { .unreadable = true };
    struct stat folder, file;

    if (dir == NULL)
        return m;
    m.unreadable = fstat(dirfd(dir), &folder) < 0;
    m.empty = is_empty(dir);
    if (m.unreadable || stat(path, &file) < 0) {
        m.unreadable |= errno != ENOENT;
        return m;
    }
    m.unreadable = buf_read_file(&text, path, NULL) < 0;
    m.written_at_ns = (int64_t)file.st_mtim.tv_sec * TEXT_NS_PER_S;
    CLEANUP_FREE char *line = xstrdup(buf_str(&text));
    parse(line, folder.st_ino, &m);
    return m;
}

int mark_write(const char *data, const char *folder, const struct mark *m, struct err *e)
{
    CLEANUP_FREE char *dir = folder_of(data);
    struct stat st;

    if (stat(folder, &st) < 0)
        return err_errno(e, errno, "cannot mark %s", folder);
    CLEANUP_FREE char *line = xasprintf("1 %s %" PRIu64 " %" PRIu64 " %s\n",
                                        m->identity.s[0] != '\0' ? m->identity.s : "-",
                                        m->generation, (uint64_t)st.st_ino, m->volume);
    return buf_replace_file(dir, MARK_FILE, line, e);
}

void mark_remove(const char *data)
{
    CLEANUP_FREE char *path = path_of(data);

    (void)unlink(path); /* a mark that stays names another folder's inode */
}

Skep__FoundMark mark_found(const struct mark *m)
{
    Skep__FoundMark found = SKEP__FOUND_MARK__INIT;

    found.identity = (char *)m->identity.s;
    found.generation = m->generation;
    found.unreadable = m->unreadable;
    found.empty = m->empty;
    found.in_use = m->in_use;
    found.other_folder = m->other_folder;
    return found;
}

int mark_check(const char *volume, const struct mark *m, const Skep__VolumeMark *expected,
               struct err *e)
{
    const Skep__FoundMark found =
        m != NULL ? mark_found(m) : (Skep__FoundMark)SKEP__FOUND_MARK__INIT;
    Skep__VolumeLoss loss = volume_mark_compare(expected, m != NULL ? &found : NULL);

    if (loss == SKEP__VOLUME_LOSS__LOSS_NONE)
        return 0;
    return err_set(e, ERR_PRECONDITION, "volume %.100s %s this host", volume,
                   volume_loss_text(loss));
}
