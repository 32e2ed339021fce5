#include "ctl/model/kinds.h"

#include <stddef.h>
#include <string.h>

#include "ctl/model/specs.h"

/* clang-format off */
/* ---- columns ---- */

static const struct column task_columns[] = {
    { "ID", "ID" },
    { "Name", "NAME" },
    { "Image", "IMAGE" },
    { "Node", "NODE" },
    { "DesiredState", "DESIRED STATE" },
    { "CurrentState", "CURRENT STATE" },
    { "Error", "ERROR" },
    { "Ports", "PORTS" },
    { NULL, NULL },
};
static const struct listing task_listing = {
    .columns = task_columns,
    .table = "{{.ID}}\t{{.Name}}\t{{.Image}}\t{{.Node}}\t{{.DesiredState}}\t{{.CurrentState}}\t"
             "{{.Error}}\t{{.Ports}}",
    .raw = "id: {{.ID}}\nname: {{.Name}}\nimage: {{.Image}}\nnode: {{.Node}}\n"
           "desired_state: {{.DesiredState}}\ncurrent_state: {{.CurrentState}}\n"
           "error: {{.Error}}\nports: {{.Ports}}\n",
};

static const struct column network_columns[] = {
    { "ID", "NETWORK ID" },     { "Name", "NAME" },
    { "Driver", "DRIVER" },     { "Scope", "SCOPE" },
    { "IPv4", "IPV4" },         { "IPv6", "IPV6" },
    { "Internal", "INTERNAL" }, { "CreatedAt", "CREATED AT" },
    { "Labels", "LABELS" },     { NULL, NULL },
};
static const struct listing network_listing = {
    .columns = network_columns,
    .table = "{{.ID}}\t{{.Name}}\t{{.Driver}}\t{{.Scope}}",
    .raw = "network_id: {{.ID}}\nname: {{.Name}}\ndriver: {{.Driver}}\nscope: {{.Scope}}\n",
};

static const struct column service_columns[] = {
    { "ID", "ID" },       { "Name", "NAME" },   { "Mode", "MODE" }, { "Replicas", "REPLICAS" },
    { "Image", "IMAGE" }, { "Ports", "PORTS" }, { NULL, NULL },
};
static const struct listing service_listing = {
    .columns = service_columns,
    .table = "{{.ID}}\t{{.Name}}\t{{.Mode}}\t{{.Replicas}}\t{{.Image}}\t{{.Ports}}",
    .raw = "id: {{.ID}}\nname: {{.Name}}\nmode: {{.Mode}}\nreplicas: {{.Replicas}}\n"
           "image: {{.Image}}\nports: {{.Ports}}\n",
};

static const struct column node_columns[] = {
    { "ID", "ID" },
    { "Self", "" },
    { "Hostname", "HOSTNAME" },
    { "Status", "STATUS" },
    { "Availability", "AVAILABILITY" },
    { "ManagerStatus", "MANAGER STATUS" },
    { "EngineVersion", "ENGINE VERSION" },
    { "TLSStatus", "TLS STATUS" },
    { "AgentVersion", "AGENT VERSION" },
    { "ManagerVersion", "MANAGER VERSION" },
    { "FeatureLevel", "FEATURE LEVEL" },
    { "DiskFull", "DISK FULL" },
    { "Clones", "CLONES" },
    { NULL, NULL },
};
static const struct listing node_listing = {
    .columns = node_columns,
    .table = "{{.ID}} {{if eq .Self true}}*{{else}} {{end}}\t{{.Hostname}}\t{{.Status}}"
             "{{if eq .DiskFull true}} (disk full){{end}}\t"
             "{{.Availability}}\t{{.ManagerStatus}}\t{{.EngineVersion}}",
    .raw = "node_id: {{.ID}}\nhostname: {{.Hostname}}\nstatus: {{.Status}}\n"
           "availability: {{.Availability}}\nmanager_status: {{.ManagerStatus}}\n",
};

static const struct column file_columns[] = {
    { "ID", "ID" },
    { "Name", "NAME" },
    { "Driver", "DRIVER" },
    { "CreatedAt", "CREATED" },
    { "UpdatedAt", "UPDATED" },
    { "Labels", "LABELS" },
    { NULL, NULL },
};
static const struct listing secret_listing = {
    .columns = file_columns,
    .table = "{{.ID}}\t{{.Name}}\t{{.Driver}}\t{{.CreatedAt}}\t{{.UpdatedAt}}",
    .raw = "id: {{.ID}}\nname: {{.Name}}\ncreated: {{.CreatedAt}}\nupdated: {{.UpdatedAt}}\n",
};
static const struct listing config_listing = {
    .columns = file_columns,
    .table = "{{.ID}}\t{{.Name}}\t{{.CreatedAt}}\t{{.UpdatedAt}}",
    .raw = "id: {{.ID}}\nname: {{.Name}}\ncreated: {{.CreatedAt}}\nupdated: {{.UpdatedAt}}\n",
};

/* ---- the table ---- */

#define ROW(KIND, ...) { .kind = SKEP__KIND__KIND_##KIND, .name = __VA_ARGS__ }
#define READS(KIND) (1u << SKEP__KIND__KIND_##KIND)
#define USER_NAMED (ROW_INSPECT | ROW_EVENTS | ROW_NAMED)
const struct kind_row kind_rows[] = {
    /* A task's desired state depends on its node, and its filters read services and nodes. */
    ROW(TASK,     "task",     "tasks",    NULL,                &task_listing,    ROW_INSPECT,
        .get_reads = READS(NODE), .list_reads = READS(SERVICE) | READS(NODE)),
    ROW(NETWORK,  "network",  "networks", network_spec_fields, &network_listing, USER_NAMED | ROW_INDEXED),
    /* A listed service's status depends on its tasks and their nodes. */
    ROW(SERVICE,  "service",  "services", service_spec_fields, &service_listing, USER_NAMED | ROW_INDEXED,
        .list_reads = READS(TASK) | READS(NODE)),
    ROW(NODE,     "node",     "nodes",    node_spec_fields,    &node_listing,    ROW_INSPECT | ROW_EVENTS | ROW_INDEXED),
    ROW(SECRET,   "secret",   "secrets",  secret_spec_fields,  &secret_listing,  USER_NAMED | ROW_PLAIN),
    ROW(CONFIG,   "config",   "configs",  config_spec_fields,  &config_listing,  USER_NAMED | ROW_PLAIN),
    ROW(VOLUME,   "volume",   NULL,       volume_spec_fields,  .flags = 0),
    ROW(CLUSTER,  "cluster",  "swarm",    cluster_spec_fields, .flags = 0),
    ROW(IMAGE,    "image",    .flags = 0),
    ROW(HISTORY,  "history",  .flags = 0),
    ROW(CERTIFICATE, "certificate", .flags = 0),
    ROW(BACKUP_REPOSITORY, "backup repository", .flags = 0),
    ROW(BACKUP_RUN, "backup run", .flags = 0),
    ROW(AUDIT_PAGE, "audit page", .flags = 0),
    ROW(MIRROR,   "mirror",   NULL,       mirror_spec_fields,  .flags = ROW_INSPECT),
    ROW(DNS_NAME, "dns name", .flags = 0),
    ROW(PROJECT,  "project",  .flags = 0),
    ROW(TIMELINE_ENTRY, "timeline entry", .flags = 0),
    ROW(RECEIVER, "receiver", .flags = 0),
    ROW(REVISION, "revision", .flags = 0),
    { 0 },
};
/* clang-format on */

const struct kind_row *kind_row(Skep__Kind kind)
{
    for (const struct kind_row *k = kind_rows; k->name != NULL; k++) {
        if (k->kind == kind)
            return k;
    }
    return NULL;
}

const struct kind_row *kind_row_named(const char *name)
{
    for (const struct kind_row *k = kind_rows; k->name != NULL; k++) {
        if (strcmp(k->name, name) == 0)
            return k;
    }
    return NULL;
}

const struct kind_row *kind_row_at_url(const char *segment)
{
    for (const struct kind_row *k = kind_rows; k->name != NULL; k++) {
        if (k->url != NULL && strcmp(k->url, segment) == 0)
            return k;
    }
    return NULL;
}

const ProtobufCMessageDescriptor *kind_row_spec_type(const struct kind_row *k)
{
    const ProtobufCFieldDescriptor *d =
        protobuf_c_message_descriptor_get_field(&skep__object__descriptor, (unsigned)k->kind);

    if (d != NULL && k->fields != NULL)
        d = protobuf_c_message_descriptor_get_field_by_name(d->descriptor, "spec");
    return d != NULL && k->fields != NULL ? d->descriptor : NULL;
}

struct strings kind_rows_event_filters(struct arena *a)
{
    static const char *const common[] = { "event", "label", "scope", "type" };
    struct strings keys = { .items = arena_array(a, ARRAY_LEN(common) + ARRAY_LEN(kind_rows),
                                                 sizeof(*keys.items)) };

    for (size_t i = 0; i < ARRAY_LEN(common); i++)
        keys.items[keys.count++] = arena_strdup(a, common[i]);
    for (const struct kind_row *k = kind_rows; k->name != NULL; k++) {
        if ((k->flags & ROW_EVENTS) != 0)
            keys.items[keys.count++] = arena_strdup(a, k->name);
    }
    strings_sort(&keys);
    keys.items[keys.count] = NULL;
    return keys;
}

/* ---- objects of any kind ---- */

/* Returns the message that m has in the field of this name, or NULL. */
static const void *message_in(const ProtobufCMessage *m, const char *name)
{
    const ProtobufCFieldDescriptor *d =
        m != NULL ? protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name) : NULL;

    return d != NULL ? *(void **)field_member(m, d->offset) : NULL;
}

/* All members of the oneof are pointers to messages, so any of them gives the object. */
static const ProtobufCMessage *message_of(const Skep__Object *o)
{
    return o->object_case != SKEP__OBJECT__OBJECT__NOT_SET ? (const void *)o->node : NULL;
}

char *object_parts_id(const Skep__Object *o)
{
    const ProtobufCMessage *m = message_of(o);

    /* Every kind has its id at the same offset; test_ctl_kinds checks that. */
    return m != NULL ? *(char **)field_member(m, offsetof(Skep__Node, id)) : NULL;
}

bool object_parts(const Skep__Object *o, struct object_parts *ret)
{
    const ProtobufCMessage *m = message_of(o), *spec = message_in(m, "spec");

    *ret = (struct object_parts){ kind_row((Skep__Kind)o->object_case), object_parts_id(o),
                                  message_in(m, "meta"), spec, message_in(spec, "annotations") };
    return m != NULL && ret->row != NULL;
}
