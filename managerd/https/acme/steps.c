#include "managerd/https/acme/steps.h"

#include <string.h>

#include "common/base64.h"
#include "common/text.h"
#include "common/tls/acme_keys.h"

enum { HTTP_TOO_MANY_REQUESTS = 429, HTTP_SERVER_ERROR = 500 };

int acme_register_bound(struct acme_client *c, const Skep__AcmeBinding *binding, struct err *e)
{
    int rc = acme_client_open(c, e);

    if (rc < 0)
        return rc;
    const char *url = acme_client_text(c, c->urls, "newAccount");

    /* Some CAs accept a binding only once. */
    rc = acme_client_post(c, url, "{\"onlyReturnExisting\":true}", e);
    if (rc == 0 || !acme_client_was_told(c, "accountDoesNotExist"))
        return rc;
    const char *jwk = acme_key_jwk(c->arena, c->key_pem, e);
    json_t *fields = json_pack("{ss ss ss}", "alg", "HS256", "kid", binding->key_id, "url", url);
    CLEANUP_FREE char *header = json_dumps(fields, JSON_COMPACT);

    json_decref(fields);
    if (jwk == NULL || header == NULL)
        return err_set(e, ERR_INVALID, "the external account binding cannot be encoded");
    const char *proof = acme_key_mac(c->arena, binding->key.data, binding->key.len, header, jwk);

    return acme_client_post(
        c, url,
        arena_printf(c->arena, "{\"termsOfServiceAgreed\":true,\"externalAccountBinding\":%s}",
                     proof),
        e);
}

/* ---- the rest of an order ---- */

int acme_find_challenge(struct acme_client *c, const char *authorization_url, const char *type,
                        struct acme_challenge *ret_challenge, struct err *e)
{
    int rc = acme_client_open(c, e);

    if (rc == 0)
        rc = acme_client_post(c, authorization_url, "", e);
    if (rc < 0)
        return rc;
    const json_t *offers = json_object_get(c->json, "challenges");

    for (size_t i = 0; i < json_array_size(offers); i++) {
        const json_t *offer = json_array_get(offers, i);
        const char *token = acme_client_text(c, offer, "token");

        /* The token becomes an argument of the hook, which runs as root. */
        if (strcmp(acme_client_text(c, offer, "type"), type) != 0 || token[0] == '\0' ||
            !base64_has_only_digits(token) || strpbrk(token, "+/=") != NULL)
            continue;
        *ret_challenge = (struct acme_challenge){ acme_client_text(c, offer, "url"), token };
        return 0;
    }
    return err_set(e, ERR_UNSUPPORTED, "the certificate authority offers no %s challenge", type);
}

static int expect_status(const struct acme_client *c, const char *wanted, const char *what,
                         struct err *e)
{
    if (strcmp(acme_client_text(c, c->json, "status"), wanted) == 0)
        return 0;
    return err_set(e, ERR_PRECONDITION, "the certificate authority does not call the %s %s", what,
                   wanted);
}

int acme_pass_challenge(struct acme_client *c, const char *authorization_url,
                        const struct acme_challenge *challenge, struct err *e)
{
    int rc = acme_client_post(c, challenge->url, "{}", e);

    if (rc == 0)
        rc = acme_client_await(c, authorization_url, "pending", e);
    if (rc < 0 || expect_status(c, "valid", "authorization", e) == 0)
        return rc;
    /* The challenge has the reason, which the caller finds in the last answer. */
    rc = acme_client_post(c, challenge->url, "", e);
    return rc < 0 ? rc : -ERR_PRECONDITION;
}

int acme_finalize(struct acme_client *c, const char *order_url, const char *csr_pem, struct err *e)
{
    const char *payload =
        arena_printf(c->arena, "{\"csr\":\"%s\"}", acme_key_pem_content(c->arena, csr_pem));
    int rc = acme_client_await(c, order_url, "pending", e);

    if (rc == 0)
        rc = expect_status(c, "ready", "order", e);
    if (rc == 0)
        rc = acme_client_post(c, acme_client_text(c, c->json, "finalize"), payload, e);
    if (rc == 0)
        rc = acme_client_await(c, order_url, "processing", e);
    if (rc == 0)
        rc = expect_status(c, "valid", "order", e);
    return rc < 0 ? rc : acme_client_post(c, acme_client_text(c, c->json, "certificate"), "", e);
}

/* ---- renewal information ---- */

static struct advice no_advice(const struct acme_client *c, int rc)
{
    return (struct advice){ .unreachable = rc == -ERR_UNAVAILABLE ||
                                           c->status == HTTP_TOO_MANY_REQUESTS ||
                                           c->status >= HTTP_SERVER_ERROR,
                            .retry_after_s = c->status != 0 ? c->retry_after_s : 0 };
}

struct advice acme_ask_advice(struct acme_client *c, const char *chain_pem)
{
    int rc = acme_client_open(c, NULL);

    if (rc < 0)
        return no_advice(c, rc);
    const char *base = acme_client_text(c, c->urls, "renewalInfo");
    const char *id = acme_key_certificate_id(c->arena, chain_pem);

    if (base[0] == '\0' || id == NULL)
        return (struct advice){ 0 };
    const char *slash = base[strlen(base) - 1] == '/' ? "" : "/";

    rc = acme_client_get(c, arena_printf(c->arena, "%s%s%s", base, slash, id), NULL);
    const json_t *window = json_object_get(c->json, "suggestedWindow");
    struct advice advice = { .retry_after_s = c->retry_after_s,
                             .explanation = acme_client_text(c, c->json, "explanationURL") };

    if (rc < 0 ||
        text_parse_time(acme_client_text(c, window, "start"), &advice.start_ns, NULL) < 0 ||
        text_parse_time(acme_client_text(c, window, "end"), &advice.end_ns, NULL) < 0)
        return no_advice(c, rc);
    return advice;
}
