#include "managerd/host/core/ca/cfssl.h"

#include <jansson.h>
#include <stdio.h>

char *cfssl_request(const Skep__ExternalCa *ca, const struct x509_issue *issue)
{
    struct x509_names s;
    json_t *hosts = json_array();
    int failed = 0;

    x509_names_of(issue, &s);
    for (size_t i = 0; i < s.name_count; i++)
        failed |= json_array_append_new(hosts, json_string(s.names[i]));
    json_t *o = json_pack("{s:o, s:s%, s:{s:s, s:s, s:[{s:s, s:s}]}}", "hosts", hosts,
                          "certificate_request", (const char *)issue->csr_pem, issue->csr_size,
                          "subject", "CN", s.common_name, "SerialNumber", s.issued, "names", "O",
                          s.organization, "OU", s.unit);

    for (size_t i = 0; o != NULL && i < ca->n_options; i++)
        failed |= json_object_set_new(o, ca->options[i]->key, json_string(ca->options[i]->value));
    char *text = o != NULL && failed == 0 ? json_dumps(o, JSON_COMPACT) : NULL;

    json_decref(o);
    return text;
}

/* The message reaches logs and terminals, so only printable ASCII is kept. */
static int refusal(const char *message, struct err *e)
{
    char text[100];

    (void)snprintf(text, sizeof(text), "%s", message);
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~' || *c == '"')
            *c = '\'';
    }
    return err_set(e, ERR_INVALID, "it refused to sign: %s", text);
}

int cfssl_read_answer(long status, const void *body, size_t size, struct buf *ret_pem,
                      struct err *e)
{
    json_t *o = size > 0 ? json_loadb(body, size, 0, NULL) : NULL;
    const char *pem =
        json_string_value(json_object_get(json_object_get(o, "result"), "certificate"));
    const char *message = json_string_value(
        json_object_get(json_array_get(json_object_get(o, "errors"), 0), "message"));
    int rc = 0;

    buf_clear(ret_pem);
    if (message != NULL)
        rc = refusal(message, e);
    else if (status != 200 || !json_is_true(json_object_get(o, "success")) || pem == NULL)
        rc = err_set(e, ERR_INVALID,
                     "its answer (HTTP %ld) has no certificate; CFSSL's URL ends in "
                     "/api/v1/cfssl/sign",
                     status);
    else if (buf_append_str(ret_pem, pem) < 0)
        rc = err_set(e, ERR_INVALID, "its certificate is longer than %zu bytes", ret_pem->size_max);
    json_decref(o);
    return rc;
}
