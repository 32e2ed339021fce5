/* Writes the swarm object as Engine API JSON: its settings and its root CA. */
#include "common/base64.h"
#include "common/text.h"
#include "common/tls/x509.h"
#include "ctl/json/json.h"
#include "ctl/model/specs.h"

json_t *json_tls_info(const Skep__RootCa *root)
{
    CLEANUP_ARENA struct arena a = { 0 };
    CLEANUP_BUF struct buf name = BUF_INIT(X509_PEM_BYTES_MAX);
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX);
    json_t *o = json_object();

    if (root == NULL || root->certificate_pem.len == 0)
        return o;
    const char *pem = arena_printf(&a, "%.*s", (int)root->certificate_pem.len,
                                   (const char *)root->certificate_pem.data);

    json_set_string(o, "TrustRoot", pem);
    if (x509_subject(pem, &name, &key, NULL) < 0)
        return o;
    json_set_string(o, "CertIssuerSubject",
                    base64_encode(&a, name.data, name.size, BASE64_STANDARD));
    json_set_string(o, "CertIssuerPublicKey",
                    base64_encode(&a, key.data, key.size, BASE64_STANDARD));
    return o;
}

json_t *json_cluster(const Skep__Cluster *c)
{
    json_t *o = json_object_head(c->id, c->meta);
    json_t *pools = json_array();

    if (c->spec != NULL) {
        (void)json_object_set_new(o, "Spec", fields_json(cluster_spec_fields, &c->spec->base));
        for (size_t i = 0; i < c->spec->n_address_pools; i++)
            (void)json_array_append_new(pools, json_string(c->spec->address_pools[i]));
    }
    (void)json_object_set_new(o, "TLSInfo", json_tls_info(c->root_ca));
    (void)json_object_set_new(o, "RootRotationInProgress", json_boolean(c->next_root_ca != NULL));
    (void)json_object_set_new(o, "DefaultAddrPool", pools);
    if (c->spec != NULL) {
        (void)json_object_set_new(o, "SubnetSize", json_integer(c->spec->subnet_size));
        (void)json_object_set_new(o, "DataPathPort", json_integer(c->spec->data_path_port));
    }
    return o;
}

json_t *event_json(const Skep__Event *event)
{
    json_t *attributes = json_object();

    for (size_t i = 0; i < event->n_attributes; i++)
        (void)json_object_set_new(attributes, event->attributes[i]->key,
                                  json_string(event->attributes[i]->value));
    return json_pack("{s:s, s:s, s:{s:s, s:o}, s:s, s:I, s:I}", "Type", event->type, "Action",
                     event->action, "Actor", "ID", event->actor_id, "Attributes", attributes,
                     "scope", "swarm", "time", (json_int_t)(event->time_ns / TEXT_NS_PER_S),
                     "timeNano", (json_int_t)event->time_ns);
}
