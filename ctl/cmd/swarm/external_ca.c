/* Parses --external-ca of swarm init, update and ca. */
#include <string.h>
#include <strings.h>

#include "common/buf.h"
#include "common/model/level.h"
#include "common/saved_file.h"
#include "common/tls/x509.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/swarm/swarm.h"
#include "ctl/parse/parse.h"

static int read_certificate(struct arena *a, const char *path, Skep__ExternalCa *ca, struct err *e)
{
    CLEANUP_BUF struct buf file = BUF_INIT(X509_PEM_BYTES_MAX), pem = BUF_INIT(X509_PEM_BYTES_MAX);
    const char *rest;
    int rc = saved_file_append(&file, path, e);

    /* Only the certificate is sent, even if the file has the key too. */
    if (rc == 0)
        rc = x509_split_first(buf_str(&file), &pem, &rest, e);
    ca->ca_cert = arena_strdup(a, buf_str(&pem));
    return rc < 0 ? err_wrap(e, rc, "cacert") : 0;
}

static int parse_field(struct arena *a, char *field, Skep__ExternalCa *ca, struct err *e)
{
    char *value = strchr(field, '=');

    if (value == NULL)
        return err_set(e, ERR_INVALID, "invalid field '%.60s' must be a key=value pair", field);
    value++;
    if (strncasecmp(field, "cacert=", strlen("cacert=")) == 0)
        return read_certificate(a, value, ca, e);
    if (strncasecmp(field, "url=", strlen("url=")) == 0)
        ca->url = value;
    else if (strncasecmp(field, "protocol=", strlen("protocol=")) != 0)
        return parse_label(a, field, &ca->n_options, &ca->options, e);
    else if (strcasecmp(value, "cfssl") == 0)
        ca->protocol = arena_strdup(a, "cfssl");
    else
        return err_set(e, ERR_INVALID, "unrecognized external CA protocol %.40s", value);
    return 0;
}

static int parse_external_ca(struct arena *a, const char *text, Skep__ExternalCa *ca, struct err *e)
{
    char *rest = arena_strdup(a, text);
    int rc = 0;

    skep__external_ca__init(ca);
    while (rc == 0 && rest != NULL)
        rc = parse_field(a, strsep(&rest, ","), ca, e);
    if (rc == 0 && (ca->protocol[0] == '\0' || ca->url[0] == '\0'))
        rc = err_set(e, ERR_INVALID, "the external-ca option needs a %s= parameter",
                     ca->protocol[0] == '\0' ? "protocol" : "url");
    return rc;
}

int swarm_apply_external_cas(struct ctl *c, Skep__ClusterSpec *s, struct err *e)
{
    if (!flags_given(c->flags, "external-ca"))
        return 0;
    s->n_external_cas = 0;
    s->external_cas = NULL;
    for (size_t i = 0; i < flags_list_count(c->flags, "external-ca"); i++) {
        const char *text = flags_list_at(c->flags, "external-ca", i);
        Skep__ExternalCa *ca = ARENA_NEW(&c->arena, Skep__ExternalCa);

        if (text[0] == '\0')
            continue;
        int rc = parse_external_ca(&c->arena, text, ca, e);

        if (rc < 0)
            return err_wrap(e, rc, "--external-ca");
        LIST_ADD(&c->arena, s->n_external_cas, s->external_cas, ca);
    }
    return 0;
}

int swarm_check_external_cas(const Skep__ClusterSpec *sent, const Skep__Cluster *stored,
                             struct err *e)
{
    if (sent == NULL || sent->n_external_cas == 0 || stored->feature_level >= LEVEL_4)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "--external-ca needs feature level %d; upgrade all managers first", LEVEL_4);
}
