#include "managerd/https/core/record.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "managerd/model/backup_settings.h"

#define SECOND TEXT_NS_PER_S
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)

/* The delays after the first, second and further orders in a row that brought no certificate. */
static const struct delays {
    int64_t failed_ns, lost_ns;
    int64_t unchecked_ns; /* is added while the check fails */
} delays[] = {
    { MINUTE, 15 * SECOND, 15 * MINUTE }, { 5 * MINUTE, 5 * MINUTE, HOUR },
    { 15 * MINUTE, HOUR, 4 * HOUR },      { HOUR, 12 * HOUR, 12 * HOUR },
    { 4 * HOUR, 36 * HOUR, DAY },
};

static const struct delays *delays_of(const Skep__Certificate *c)
{
    return &delays[MIN((size_t)MAX(c->failures, 1U), ARRAY_LEN(delays)) - 1];
}

struct acme_settings record_settings(struct arena *a, const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);
    struct acme_settings settings = { .directory = LETS_ENCRYPT, .hook = "" };

    if (cluster != NULL && cluster->spec != NULL && cluster->spec->https != NULL) {
        if (cluster->spec->https->acme_directory[0] != '\0')
            settings.directory = arena_strdup(a, cluster->spec->https->acme_directory);
        settings.hook = arena_strdup(a, cluster->spec->https->acme_dns_hook);
    }
    settings.both = arena_printf(a, "%s %s", settings.directory, settings.hook);
    if (cluster != NULL && cluster->dns != NULL)
        settings.both =
            arena_printf(a, "%s dns %" PRId64, settings.both, cluster->dns->configured_at);
    settings.is_rehearsal = backup_is_rehearsal(s);
    if (cluster == NULL || cluster->acme_account == NULL)
        return settings;
    const Skep__AcmeBinding *binding = cluster->acme_account->binding;

    if (binding != NULL && strcmp(binding->directory, settings.directory) == 0) {
        settings.binding = binding;
        settings.both = arena_printf(a, "%s %" PRId64, settings.both, binding->given_at);
    }
    return settings;
}

static void clear_error(Skep__Certificate *c)
{
    c->reason = 0;
    c->error = (char *)"";
    c->failing_since = 0;
}

Skep__Certificate record_under(const Skep__Certificate *stored, const struct acme_settings *now)
{
    Skep__Certificate c = SKEP__CERTIFICATE__INIT;

    if (stored != NULL)
        c = *stored;
    if (strcmp(c.attempt_settings, now->both) != 0) {
        c.attempt_settings = (char *)now->both;
        c.attempt_at = 0;
        c.failures = 0;
        clear_error(&c);
    }
    return c;
}

int64_t record_renewal_ns(const Skep__Certificate *c)
{
    return c->not_after - (c->not_after - c->not_before) / 3;
}

/* No delay is as long as two days, so a later time comes from a leader whose clock was wrong. */
static int64_t attempt_ns(const Skep__Certificate *c, int64_t now_ns)
{
    return c->attempt_at > now_ns + 2 * DAY ? 0 : c->attempt_at;
}

/* Returns how long an order counts against the limit. With short lifetimes it must be less than
 * Let's Encrypt's 34 hours, or the regular renewals would use the limit up. */
static int64_t refill_ns(const Skep__Certificate *c)
{
    return c->not_after == 0 ? 34 * HOUR : MIN(34 * HOUR, (c->not_after - c->not_before) / 3);
}

/* As in attempt_ns(), a time far ahead comes from a wrong clock. */
static int64_t refilled_ns(const Skep__Certificate *c, int64_t now_ns)
{
    return c->refilled_at > now_ns + 14 * DAY ? 0 : c->refilled_at;
}

int64_t record_spare_ns(const Skep__Certificate *c, int64_t now_ns)
{
    return refilled_ns(c, now_ns) - (RECORD_CERTIFICATES_MAX - 2) * refill_ns(c);
}

int64_t record_due_ns(const Skep__Certificate *c, const struct acme_settings *s, int64_t now_ns)
{
    if (strcmp(c->directory, s->directory) != 0)
        return attempt_ns(c, now_ns);
    int64_t due_ns = record_renewal_ns(c);
    int64_t wanted_ns = c->requested_at != 0 ? MIN(c->requested_at, now_ns) : c->advised_at;

    if (wanted_ns != 0)
        due_ns = MIN(due_ns, MAX(wanted_ns, record_spare_ns(c, now_ns)));
    return MAX(attempt_ns(c, now_ns), due_ns);
}

int64_t record_retry_ns(const Skep__Certificate *c)
{
    /* Only its longer delay tells a lost order from a failed one, and that delay must stay. */
    if (c->failures == 0 || c->attempt_at - c->meta->updated_at > delays_of(c)->failed_ns + MINUTE)
        return c->attempt_at;
    return MIN(c->attempt_at, c->meta->updated_at + RETRY_MINUTES * MINUTE);
}

bool record_allows_unchecked(const Skep__Certificate *c, bool check_is_doubtful, bool retry,
                             int64_t now_ns)
{
    int64_t left_ns = c->not_after - now_ns;
    bool expires_soon = left_ns > 0 && left_ns < (c->not_after - c->not_before) / 6;

    if (!check_is_doubtful && !expires_soon)
        return false;
    return c->failures == 0 || retry ||
           now_ns >= attempt_ns(c, now_ns) + delays_of(c)->unchecked_ns;
}

int64_t record_kept_until_ns(const Skep__Certificate *c)
{
    return c->failures > 0 ? MAX(c->not_after, c->attempt_at + 7 * DAY) : c->not_after;
}

bool record_request(Skep__Certificate *c, int64_t now_ns)
{
    /* Without a failed order, the delay is only that for a CA which could not be reached. */
    int64_t retry_ns = c->failures == 0 ? 0 : record_retry_ns(c);

    /* A write during the delay could make a lost order look like a failed one. */
    if (c->requested_at != 0 && retry_ns == c->attempt_at && retry_ns > now_ns)
        return false;
    c->requested_at = now_ns;
    c->attempt_at = retry_ns;
    /* The operator waits for the result of the attempt that begins now. */
    if (retry_ns <= now_ns)
        clear_error(c);
    return true;
}

void record_set_error(Skep__Certificate *c, Skep__Reason reason, const char *error, int64_t now_ns)
{
    c->reason = reason;
    c->error = (char *)error;
    if (c->failing_since == 0)
        c->failing_since = now_ns;
}

void record_begin_order(Skep__Certificate *c, bool checked, int64_t now_ns)
{
    if (checked && c->reason != REASON(CA_REFUSED) && c->reason != REASON(ORDER_FAILED))
        clear_error(c);
    c->failures++;
    c->refilled_at = MAX(refilled_ns(c, now_ns), now_ns) + refill_ns(c);
    c->attempt_at = now_ns + delays_of(c)->lost_ns;
}

static void set_issued(Skep__Certificate *c, const struct order_result *r, int64_t now_ns)
{
    c->key_pem = (ProtobufCBinaryData){ strlen(r->key_pem), (uint8_t *)r->key_pem };
    c->chain_pem = (ProtobufCBinaryData){ strlen(r->chain_pem), (uint8_t *)r->chain_pem };
    c->refilled_at -= refill_ns(c); /* the lifetime may be another now */
    c->not_before = r->not_before_ns;
    c->not_after = r->not_after_ns;
    c->refilled_at = MAX(c->refilled_at + refill_ns(c), (int64_t)0);
    c->requested_at = 0;
    c->advised_at = 0;
    c->directory = (char *)r->directory;
    if (record_renewal_ns(c) <= now_ns) {
        record_set_error(c, REASON(ORDER_FAILED),
                         "the new certificate is already due for renewal; check the clocks of the "
                         "managers and the certificate authority",
                         now_ns);
        return;
    }
    c->failures = 0;
    c->attempt_at = 0;
    clear_error(c);
}

void record_end_order(Skep__Certificate *c, const struct order_result *r, bool checked,
                      int64_t now_ns)
{
    if (r->outcome == ORDER_ISSUED) {
        set_issued(c, r, now_ns);
        return;
    }
    record_set_error(c, r->reason, r->error, now_ns);
    if (r->outcome != ORDER_LOST)
        c->refilled_at = MAX(c->refilled_at - refill_ns(c), (int64_t)0);
    if (r->outcome == ORDER_NOT_PLACED) {
        c->failures--;
        c->attempt_at = now_ns + MIN(MAX((now_ns - c->failing_since) / 2, 5 * SECOND), 15 * MINUTE);
    } else if (r->outcome == ORDER_FAILED) {
        int64_t delay_ns = delays_of(c)->failed_ns;

        /* Whoever repairs what the check has found shall not wait for hours. */
        c->attempt_at = now_ns + (checked ? delay_ns : MIN(delay_ns, RETRY_MINUTES * MINUTE));
    }
}
