#include "common/model/comparison.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"

enum { FILES_MAX = 3, TEXT_BYTES_MAX = 160 };

const Skep__MirrorFindings *comparison_findings(const Skep__MirrorFindings *findings)
{
    static const Skep__MirrorFindings none = SKEP__MIRROR_FINDINGS__INIT;

    return findings != NULL ? findings : &none;
}

char *comparison_text(struct arena *a, const char *text)
{
    char *copy =
        arena_printf(a, "%.*s%s", TEXT_BYTES_MAX, text, strlen(text) > TEXT_BYTES_MAX ? "..." : "");
    bool is_printable = text_printable(copy);

    for (char *at = copy; !is_printable && *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return copy;
}

void comparison_add_file(struct arena *a, Skep__MirrorFindings *findings, const char *name)
{
    char *text = comparison_text(a, name);

    for (size_t i = 0; i < findings->n_files; i++)
        if (i + 1 == FILES_MAX || strcmp(findings->files[i], text) == 0)
            return;
    LIST_ADD(a, findings->n_files, findings->files, text);
}

bool comparison_blames(const Skep__Mirror *m, const Skep__MirrorSide *side)
{
    for (size_t i = 0; i < m->n_sides; i++)
        if ((m->sides[i]->interrupted_at > m->equal_at) != (m->sides[i] == side))
            return false;
    return m->equal_at != 0; /* nobody has recorded the interruptions before that */
}

bool comparison_favours_standby(const Skep__Mirror *m)
{
    return m->comparing != NULL && m->comparing->differs && !m->comparing->keeps_active &&
           mirror_side_is_current(mirror_standby_side(m)) &&
           comparison_blames(m, mirror_active_side(m));
}

const char *comparison_report(struct arena *a, const Skep__Mirror *m)
{
    const Skep__MirrorDifference *d = m->difference;
    const Skep__MirrorFindings *f = comparison_findings(d->findings);
    const char *text = arena_printf(a, "%" PRIu64 " bytes of used blocks differed", f->used_bytes);

    for (size_t i = 0; i < f->n_files; i++)
        text = arena_printf(a, "%s, %s\"%s\"", text, i == 0 ? "as in " : "", f->files[i]);
    if (comparison_favours_standby(m))
        return arena_printf(
            a,
            "%s. Only the active host was interrupted, so the repair waits until the tasks "
            "can move to %s. 'ctl volume verify --keep-active VOLUME' overwrites that host's "
            "version instead",
            text, d->hostname);
    text = arena_printf(a, "%s. The version on %s %s overwritten%s", text, d->hostname,
                        m->comparing != NULL && m->comparing->differs ? "will be" : "was",
                        d->explained ? ", because only that host had been interrupted"
                                     : "; a comparison cannot tell which one was right");
    if (f->saved_bytes == 0)
        return text;
    return arena_printf(
        a, "%s. That host keeps %" PRIu64 " bytes of it in skep-mirrors/%s/" COMPARISON_SAVED, text,
        f->saved_bytes, d->disk_id);
}
