#include "agentd/tasks/core/readiness.h"

#include <string.h>

#include "agentd/session/core/plain.h"
#include "common/model/ready_check.h"
#include "common/utf8.h"

void readiness_init(struct readiness *r, const Skep__ReadyCheck *check,
                    const Skep__TaskStatus *reported)
{
    struct ready_check c = { .retries = READY_RETRIES, .interval_ms = READY_INTERVAL_MS };

    *r = (struct readiness){ .checked = check != NULL };
    if (check == NULL)
        return;
    if (ready_check_read(check, &c, NULL) < 0)
        c.retries = 1; /* every check will fail, with the reason */
    r->retries = c.retries;
    r->interval_ms = c.interval_ms;
    if (reported == NULL)
        return;
    r->was_ready = reported->state == SKEP__TASK_STATE__TASK_RUNNING;
    r->ready = r->was_ready && (!reported->unready || reported->last_resort);
    plain_format(r->reason, sizeof(r->reason), "%s", reported->ready_failure);
}

bool readiness_take(struct readiness *r, const char *reason, uint64_t now_ms)
{
    bool before = r->ready;
    char text[sizeof(r->reason)];

    if (reason == NULL) {
        r->failures = 0;
        r->ready = r->was_ready = true;
        return !before;
    }
    r->failures = MIN(r->failures + 1, r->retries);
    r->ready = before && r->failures < r->retries;
    plain_format(text, sizeof(text), "%s", reason);
    utf8_clean(text);
    if (r->ready || (!before && (now_ms < r->reason_due_ms || strcmp(text, r->reason) == 0)))
        return false;
    /* The first reason is mostly that the program does not listen yet; the next says more. */
    r->reason_due_ms = r->reason[0] != '\0' || before ? now_ms + READINESS_REASON_MS : 0;
    memcpy(r->reason, text, strlen(text) + 1);
    return true;
}

void readiness_restart(struct readiness *r)
{
    if (r->ready)
        plain_format(r->reason, sizeof(r->reason), "the container was restarted");
    r->ready = false;
    r->reason_due_ms = 0;
}

bool readiness_withholds(const struct readiness *r)
{
    return r->checked && !r->ready;
}

uint32_t readiness_interval_ms(const struct readiness *r)
{
    return r->was_ready ? r->interval_ms : MIN(r->interval_ms, (uint32_t)READINESS_FIRST_MS);
}

int readiness_http_status(const char *text, size_t size)
{
    static const char form[] = "HTTP/1.# ###";
    const size_t length = sizeof(form) - 1;

    for (;;) {
        int status = 0;

        for (size_t i = 0; i < MIN(size, length); i++) {
            if (form[i] == '#' ? text[i] < '0' || text[i] > '9' : text[i] != form[i])
                return -1;
        }
        if (size < length)
            return 0;
        for (size_t i = length - 3; i < length; i++)
            status = status * 10 + (text[i] - '0');
        if (status < 100)
            return -1;
        if (status >= 200)
            return status;
        const char *end = memmem(text, size, "\r\n\r\n", 4); /* of an interim response */

        if (end == NULL)
            return 0;
        size -= (size_t)(end + 4 - text);
        text = end + 4;
    }
}
