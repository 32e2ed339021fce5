#include "managerd/host/core/ca/external.h"

#include <string.h>

#include "common/message.h"
#include "common/tls/x509.h"

static int check_url(const char *url, struct err *e)
{
    static const char scheme[] = "https://";
    bool printable = true;

    for (const char *c = url; *c != '\0'; c++)
        printable &= *c > ' ' && *c <= '~' && *c != '"';
    if (!printable || strlen(url) > CA_EXTERNAL_URL_CHARS_MAX)
        return err_set(e, ERR_INVALID,
                       "external CA: the URL must have at most %d ASCII characters, without spaces "
                       "or quotes",
                       CA_EXTERNAL_URL_CHARS_MAX);
    const char *host = strncmp(url, scheme, strlen(scheme)) == 0 ? url + strlen(scheme) : "";
    size_t host_size = strcspn(host, "/?#");

    if (memchr(host, '@', host_size) != NULL)
        return err_set(e, ERR_INVALID,
                       "external CA: the URL must not contain a login, which all users could "
                       "read; managers authenticate with their certificates");
    if (host_size == 0)
        return err_set(
            e, ERR_INVALID,
            "external CA %.80s: the URL must be like https://HOST:PORT/api/v1/cfssl/sign", url);
    return 0;
}

static int check_entry(const Skep__ExternalCa *ca, struct err *e)
{
    if (strcmp(ca->protocol, "cfssl") != 0)
        return err_set(e, ERR_INVALID, "external CA: the protocol must be cfssl, not \"%.40s\"",
                       ca->protocol);
    for (size_t i = 0; i < ca->n_options; i++) {
        const char *key = ca->options[i]->key;

        if (strcmp(key, "profile") != 0 && strcmp(key, "label") != 0)
            return err_set(e, ERR_INVALID,
                           "external CA: unknown option \"%.40s\"; there are profile and label",
                           key);
    }
    return check_url(ca->url, e);
}

static bool is_root(const struct buf *pem, const Skep__RootCa *root)
{
    return root != NULL && pem->size == root->certificate_pem.len &&
           memcmp(pem->data, root->certificate_pem.data, pem->size) == 0;
}

int ca_external_root(const Skep__ClusterSpec *spec, int64_t now_ns, struct arena *a,
                     Skep__RootCa *ret, struct err *e)
{
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);
    const char *given = spec->external_cas[0]->ca_cert;

    if (given[0] == '\0')
        return err_set(e, ERR_INVALID,
                       "external CA: a new swarm needs its root certificate. Add cacert=FILE to "
                       "'ctl swarm init --external-ca', or init without it and then run 'swarm ca "
                       "--rotate --ca-cert FILE --external-ca ...'");
    if (buf_append_str(&pem, given) < 0)
        return err_set(e, ERR_INVALID, "cacert: longer than %d bytes", X509_PEM_BYTES_MAX);
    int rc = x509_adopt_root(&pem, NULL, now_ns, e);

    skep__root_ca__init(ret);
    ret->certificate_pem = (ProtobufCBinaryData){ pem.size, arena_dup(a, pem.data, pem.size) };
    return rc;
}

int ca_external_settle(Skep__ClusterSpec *spec, const Skep__RootCa *root,
                       const Skep__RootCa *replaced, struct arena *a, struct err *e)
{
    CLEANUP_BUF struct buf pem = BUF_INIT(X509_PEM_BYTES_MAX);
    size_t count = 0;

    if (spec->n_external_cas > CA_EXTERNAL_MAX)
        return err_set(e, ERR_INVALID, "more than %d external CAs", CA_EXTERNAL_MAX);
    Skep__ExternalCa **kept = arena_array(a, CA_EXTERNAL_MAX, sizeof(Skep__ExternalCa *));

    for (size_t i = 0; i < spec->n_external_cas; i++) {
        const Skep__ExternalCa *ca = spec->external_cas[i];
        bool names_root = ca->ca_cert[0] != '\0';
        const char *rest;
        int rc = check_entry(ca, e);

        if (rc < 0)
            return rc;
        rc = names_root ? x509_split_first(ca->ca_cert, &pem, &rest, e) : 0;
        if (rc < 0)
            return err_wrap(e, rc, "external CA %.80s: cacert", ca->url);
        if (names_root && !is_root(&pem, root)) {
            if (is_root(&pem, replaced))
                continue;
            return err_set(e, ERR_INVALID,
                           "external CA %.80s: cacert is not the cluster's root CA; change the "
                           "root with 'ctl swarm ca --rotate --ca-cert FILE --external-ca ...'",
                           ca->url);
        }
        kept[count] = arena_dup(a, ca, sizeof(*ca));
        kept[count++]->ca_cert = arena_printf(a, "%.*s", (int)root->certificate_pem.len,
                                              (const char *)root->certificate_pem.data);
    }
    if (count == 0 && root->key_pem.len == 0)
        return err_set(e, ERR_INVALID,
                       "the managers do not have the root CA's key, so they need an external CA "
                       "that has it; give --external-ca");
    spec->external_cas = kept;
    spec->n_external_cas = count;
    return 0;
}

bool ca_external_listed(const Skep__ClusterSpec *spec, const Skep__ExternalCa *ca)
{
    for (size_t i = 0; i < spec->n_external_cas; i++) {
        if (message_equal(&spec->external_cas[i]->base, &ca->base))
            return true;
    }
    return false;
}
