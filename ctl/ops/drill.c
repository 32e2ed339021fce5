#include "ctl/ops/drill.h"

#include <ctype.h>
#include <time.h>

#include "common/clock.h"
#include "common/text.h"

const char *drill_text(struct arena *a, const Skep__BackupDrill *d)
{
    const time_t at = (time_t)(d->ended_at / TEXT_NS_PER_S);
    const time_t now = (time_t)(clock_wall_ns() / TEXT_NS_PER_S);
    const bool is_recent = at <= now + 60 && now - at < (time_t)6 * 24 * 3600;
    char day[TEXT_SHORT_MAX] = "", took[TEXT_SHORT_MAX];
    struct tm tm;

    if (localtime_r(&at, &tm) != NULL)
        (void)strftime(day, sizeof(day), is_recent ? "%A" : "%Y-%m-%d", &tm);
    if (d->outcome == SKEP__BACKUP_DRILL__OUTCOME__UNKNOWN)
        return "no scheduled drill has had a result yet";
    if (d->outcome == SKEP__BACKUP_DRILL__OUTCOME__FAILED)
        return arena_printf(a, "its drill failed on %s: %s", day, d->error);
    if (d->outcome != SKEP__BACKUP_DRILL__OUTCOME__PASSED)
        return arena_printf(a, "the drill on %s says nothing about the backup: %s", day, d->error);
    (void)text_format_age(took, d->ended_at - d->started_at);
    took[0] = (char)tolower((unsigned char)took[0]);
    const char *text = arena_printf(a, "restored and started on %s, in %s (backup %.12s)", day,
                                    took, d->backup_id);

    for (size_t i = 0; i < d->n_left_out; i++)
        text = arena_printf(a, "%s%s%s", text, i == 0 ? "; left out: " : ", ", d->left_out[i]);
    for (size_t i = 0; i < d->n_unchecked; i++)
        text = arena_printf(a, "%s%s%s", text, i == 0 ? "; unchecked: " : ", ", d->unchecked[i]);
    return text;
}
