/* Converts an object's JSON into what docker's inspect templates see. Those run over Go structs,
 * which unlike JSON have every field, a field order, durations and times.
 * common/template/template.h says how such values are represented. */
#include <ctype.h>
#include <string.h>
#include <time.h>

#include "common/assert.h"
#include "common/base64.h"
#include "common/text.h"
#include "ctl/model/convert.h"
#include "ctl/model/specs.h"
#include "ctl/show/output.h"

/* Describes the structs of docker's API 1.41, by name. A field is NAME[=JSON KEY][:KIND], and a
 * string when it has no kind. Kinds are i: integer, b: boolean, d: duration, t: time, y: bytes, or
 * a struct's name. Prefixes are []: list, {}: map, *: pointer (nil when missing), +: embedded
 * struct. In a row of a spec, the kind s is the struct of the rows below it. */
static const struct structure {
    const char *name, *fields;
} structures[] = {
    { "Service", "ID Meta:+Meta Spec:ServiceSpec PreviousSpec:*ServiceSpec Endpoint:Endpoint "
                 "UpdateStatus:*UpdateStatus ServiceStatus:*ServiceStatus JobStatus:*JobStatus" },
    { "Task", "ID Meta:+Meta Annotations:+Annotations Spec:TaskSpec ServiceID Slot:i NodeID "
              "Status:TaskStatus DesiredState NetworksAttachments:[]Attachment "
              "GenericResources:[]GenericResource JobIteration:*Version Volumes:[]" },
    { "Node", "ID Meta:+Meta Spec:NodeSpec Description:NodeDescription Status:NodeStatus "
              "ManagerStatus:*ManagerStatus" },
    { "Network", "Name ID=Id Created:t Scope Driver EnableIPv4:b EnableIPv6:b IPAM:IPAM Internal:b "
                 "Attachable:b Ingress:b ConfigFrom:ConfigReference ConfigOnly:b Containers:{} "
                 "Options:{} Labels:{} Peers:[]Peer Services:{}NetworkService" },

    { "Meta", "Version:Version CreatedAt:t UpdatedAt:t" },
    { "Version", "Index:i" },
    { "Annotations", "Name Labels:{}" },
    { "Driver", "Name Options:{}" },

    { "Nothing", "" },
    { "UpdateStatus", "State StartedAt:*t CompletedAt:*t Message" },
    { "ServiceStatus", "RunningTasks:i DesiredTasks:i CompletedTasks:i" },
    { "JobStatus", "JobIteration:Version LastExecution:t" },
    { "Endpoint", "Spec:EndpointSpec Ports:[]Port VirtualIPs:[]VirtualIP" },
    { "VirtualIP", "NetworkID Addr" },

    { "Ulimit", "Name Hard:i Soft:i" },
    { "Resources", "NanoCPUs:i MemoryBytes:i GenericResources:[]GenericResource" },
    { "GenericResource", "NamedResourceSpec:*Named DiscreteResourceSpec:*Discrete" },
    { "Named", "Kind Value" },
    { "Discrete", "Kind Value:i" },
    { "Preference", "Spread:*Spread" },
    { "Spread", "SpreadDescriptor" },
    { "Platform", "Architecture OS" },

    { "TaskStatus",
      "Timestamp:t State Message Err ContainerStatus:*ContainerStatus PortStatus:PortStatus" },
    { "ContainerStatus", "ContainerID PID:i ExitCode:i" },
    { "PortStatus", "Ports:[]Port" },
    { "Attachment", "Network:NetworkObject Addresses:[]" },
    { "NetworkObject", "ID Meta:+Meta Spec:{} DriverState:Driver IPAMOptions:*Nothing" },

    { "NodeDescription",
      "Hostname Platform:Platform Resources:Resources Engine:Engine TLSInfo:TLSInfo "
      "CSIInfo:[]" },
    { "Engine", "EngineVersion Labels:{} Plugins:[]Plugin" },
    { "Plugin", "Type Name" },
    { "TLSInfo", "TrustRoot CertIssuerSubject:y CertIssuerPublicKey:y" },
    { "NodeStatus", "State Message Addr" },
    { "ManagerStatus", "Leader:b Reachability Addr" },

    { "IPAM", "Driver Options:{} Config:[]Subnet" },
    { "Subnet", "Subnet IPRange Gateway AuxAddress=AuxiliaryAddresses:{}" },
    { "ConfigReference", "Network" },
    { "Peer", "Name IP" },
    { "NetworkService", "VIP Ports:[] LocalLBIndex:i Tasks:[]NetworkTask" },
    { "NetworkTask", "Name EndpointID EndpointIP Info:{}" },

    { "Event", "Status=status ID=id From=from Type Action Actor:Actor Scope=scope Time=time:i "
               "TimeNano=timeNano:i" },
    { "Actor", "ID Attributes:{}" },

    { "Info",
      "Name ServerVersion OperatingSystem OSType Architecture KernelVersion NCPU:i MemTotal:i "
      "Swarm:Swarm" },
    { "Swarm", "NodeID NodeAddr LocalNodeState ControlAvailable:b Error RemoteManagers:[]Manager "
               "Nodes:i Managers:i Cluster:*Cluster Warnings:[]" },
    { "Manager", "NodeID Addr" },
    { "Cluster", "ID Meta:+Meta Spec:ClusterSpec TLSInfo:TLSInfo RootRotationInProgress:b "
                 "DefaultAddrPool:[] SubnetSize:i DataPathPort:i" },
};

/* The structs that are derived from rows, besides the specs of ctl/model/kinds.c. */
static const struct rows {
    const char *name;
    const struct field *fields;
    const ProtobufCMessageDescriptor *type;
} specs[] = {
    { "TaskSpec", task_spec_fields, &skep__task_spec__descriptor },
    { "EndpointSpec", endpoint_spec_fields, &skep__endpoint_spec__descriptor },
    { "Port", port_fields, &skep__port_config__descriptor },
};

enum { NAME_SIZE = 48 };

struct member {
    char name[NAME_SIZE], key[NAME_SIZE], kind[NAME_SIZE];
};

static const struct structure *find(const char *name)
{
    size_t i = 0;

    while (i < ARRAY_LEN(structures) && strcmp(structures[i].name, name) != 0)
        i++;
    ASSERT(i < ARRAY_LEN(structures));
    return &structures[i];
}

/* Parses the next field of *fields. Returns false at the end. */
static bool next_field(const char **fields, struct member *ret)
{
    size_t size = strcspn(*fields, " "), name = strcspn(*fields, "=: "), colon;

    if (size == 0)
        return false;
    colon = MIN(strcspn(*fields, ":"), size);
    (void)snprintf(ret->name, NAME_SIZE, "%.*s", (int)name, *fields);
    (void)snprintf(ret->key, NAME_SIZE, "%.*s", (int)(name < colon ? colon - name - 1 : name),
                   *fields + (name < colon ? name + 1 : 0));
    (void)snprintf(ret->kind, NAME_SIZE, "%.*s", (int)(size - MIN(colon + 1, size)),
                   *fields + MIN(colon + 1, size));
    *fields += size + strspn(*fields + size, " ");
    return true;
}

/* ---- single values ---- */

static void set(json_t *o, const char *key, json_t *value)
{
    (void)json_object_set_new_nocheck(o, key, value);
}

/* Wraps a value that prints as `text` and acts as `json` everywhere else. */
static json_t *shown(json_t *json, const char *text)
{
    json_t *o = json_object();

    set(o, "_json", json_incref(json));
    set(o, "_text", json_string_nocheck(text));
    return o;
}

static json_t *duration(json_t *v)
{
    char text[TEXT_SHORT_MAX];
    json_t *ns = json_integer(json_integer_value(v));
    json_t *o = shown(ns, text_format_duration(text, json_integer_value(v)));

    json_decref(ns);
    return o;
}

/* Wraps a time that prints like "2026-01-02 15:04:05.5 +0000 UTC"; output_method() has its
 * methods. */
static json_t *moment(json_t *v)
{
    char text[TEXT_TIME_MAX];
    int64_t ns = 0;
    json_t *o;

    if (!json_is_string(v) || text_parse_time(json_string_value(v), &ns, NULL) < 0)
        return shown(v, "0001-01-01 00:00:00 +0000 UTC");
    (void)text_format_time_utc(text, ns);
    (void)snprintf(strrchr(text, ' '), sizeof(" UTC"), " UTC");
    o = shown(v, text);
    set(o, "Unix", json_integer(ns / TEXT_NS_PER_S));
    set(o, "_ns", json_integer(ns));
    set(o, "_fields", json_integer(0));
    return o;
}

/* Wraps a byte slice, which prints like [97 61], or as text with printf "%s". */
static json_t *bytes(json_t *v)
{
    CLEANUP_ARENA struct arena a = { 0 };
    CLEANUP_BUF struct buf list = BUF_INIT(16 << 20);
    size_t size = 0;
    const char *text = json_is_string(v) ? base64_decode(&a, json_string_value(v), &size) : "";
    json_t *o = shown(v, text);
    int rc = buf_append_str(&list, "[");

    set(o, "_text", json_stringn_nocheck(text, size)); /* may have zeros */
    for (size_t i = 0; i < size && rc == 0; i++)
        rc = buf_printf(&list, "%s%u", i > 0 ? " " : "", (unsigned char)text[i]);
    if (rc == 0 && buf_append_str(&list, "]") == 0)
        set(o, "_printed", json_string_nocheck(buf_str(&list)));
    return o;
}

/* ---- structures ---- */

static json_t *typed(const char *kind, const struct rows *rows, json_t *v);

/* Completes the struct o, whose first `count` members are those of Docker's struct. */
static json_t *finish_structure(json_t *o, json_int_t count, json_t *v)
{
    const char *key;
    json_t *value;

    json_object_foreach(v, key, value) /* adds Skep's own members and the JSON key names */
        if (json_object_get(o, key) == NULL) set(o, key, json_incref(value));
    set(o, "_fields", json_integer(count));
    set(o, "_json", v != NULL ? json_incref(v) : json_object());
    return o;
}

static const char *kind_of(const struct field *f, const ProtobufCFieldDescriptor *d)
{
    if (f->type != NULL)
        return f->type;
    if (d != NULL && d->label == PROTOBUF_C_LABEL_REPEATED)
        return field_is_map(d) ? "{}" : f->fields != NULL ? "[]s" : "[]";
    if (f->fields != NULL)
        return "*s";
    if (d == NULL || d->type == PROTOBUF_C_TYPE_STRING || d->type == PROTOBUF_C_TYPE_ENUM)
        return "";
    if (d->descriptor == &skep__optional_int__descriptor)
        return "*i";
    if (d->type == PROTOBUF_C_TYPE_BYTES)
        return "y";
    return d->type == PROTOBUF_C_TYPE_BOOL ? "b" : f->flag.kind == FLAG_DURATION ? "d" : "i";
}

static json_t *typed_rows(const struct rows *rows, json_t *v)
{
    json_t *o = json_object(), *more = json_object();

    ASSERT(rows != NULL);
    for (const struct field *f = rows->fields; f->key != NULL; f++) {
        const ProtobufCFieldDescriptor *d = field_descriptor(f, rows->type);
        const struct rows below = { f->key, f->fields, d != NULL ? d->descriptor : rows->type };

        if ((f->flags & FIELD_INLINE) != 0) {
            set(o, f->key, typed_rows(&below, v));
            (void)json_object_update_missing(more, json_object_get(o, f->key));
        } else if (f->key[0] != '\0') {
            set((f->flags & FIELD_EXTENSION) != 0 ? more : o, f->key,
                typed(kind_of(f, d), &below, json_object_get(v, f->key)));
        }
    }
    json_int_t count = (json_int_t)json_object_size(o);

    (void)json_object_update_missing(o, more);
    json_decref(more);
    return finish_structure(o, count, v);
}

static json_t *typed_structure(const struct structure *s, json_t *v)
{
    json_t *o = json_object();
    const char *fields = s->fields;
    json_int_t count = 0;
    struct member f;

    for (; next_field(&fields, &f); count++)
        set(o, f.name,
            f.kind[0] == '+' ? typed_structure(find(f.kind + 1), v)
                             : typed(f.kind, NULL, json_object_get(v, f.key)));
    for (fields = s->fields; next_field(&fields, &f);)
        if (f.kind[0] == '+')
            (void)json_object_update_missing(o, json_object_get(o, f.name));
    (void)finish_structure(o, count, v);
    if (strcmp(s->name, "Version") == 0)
        set(o, "_text",
            json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(json_object_get(v, "Index"))));
    return o;
}

static json_t *typed_members(const char *kind, const struct rows *rows, json_t *v, bool is_map)
{
    json_t *to = is_map ? json_object() : json_array(), *value;
    const char *key;

    for (size_t i = 0; i < json_array_size(v); i++)
        (void)json_array_append_new(to, typed(kind, rows, json_array_get(v, i)));
    json_object_foreach(v, key, value) set(to, key, typed(kind, rows, value));
    return to;
}

/* Converts v, which may be NULL, to a value of the given kind. */
static json_t *typed(const char *kind, const struct rows *rows, json_t *v)
{
    if (json_is_null(v))
        v = NULL;
    if (kind[0] == '*')
        return v != NULL ? typed(kind + 1, rows, v) : json_null();
    if (strncmp(kind, "[]", 2) == 0 || strncmp(kind, "{}", 2) == 0)
        return typed_members(kind + 2, rows, v, kind[0] == '{');
    if (kind[0] == 's')
        return typed_rows(rows, v);
    for (size_t i = 0; i < ARRAY_LEN(specs); i++)
        if (strcmp(specs[i].name, kind) == 0)
            return typed_rows(&specs[i], v);
    for (const struct kind_row *k = kind_rows; isupper((unsigned char)kind[0]) && k->name != NULL;
         k++) {
        const ProtobufCMessageDescriptor *type = kind_row_spec_type(k);

        if (type != NULL && strcmp(type->short_name, kind) == 0)
            return typed_rows(&(struct rows){ kind, k->fields, type }, v);
    }
    if (kind[0] >= 'A' && kind[0] <= 'Z')
        return typed_structure(find(kind), v);
    if (kind[0] == 'd')
        return duration(v);
    if (kind[0] == 't')
        return moment(v);
    if (kind[0] == 'y')
        return bytes(v);
    return v != NULL        ? json_incref(v)
           : kind[0] == 'i' ? json_integer(0)
           : kind[0] == 'b' ? json_false()
                            : json_string("");
}

/* Counts the members of spec that these rows write. */
static size_t count_written(const struct field *fields, const json_t *spec)
{
    size_t count = 0;

    for (const struct field *f = fields; f->key != NULL; f++) {
        if ((f->flags & FIELD_INLINE) != 0)
            count += count_written(f->fields, spec);
        else
            count += f->write != write_nothing && json_object_get(spec, f->key) != NULL;
    }
    return count;
}

/* Converts an object as the first plain kind that explains the most members of its spec. */
static json_t *typed_plain(json_t *object, const json_t *spec)
{
    const struct kind_row *best = NULL;
    char fields[2 * NAME_SIZE];

    for (const struct kind_row *k = kind_rows; k->name != NULL; k++) {
        if ((k->flags & ROW_PLAIN) != 0 &&
            (best == NULL || count_written(k->fields, spec) > count_written(best->fields, spec)))
            best = k;
    }
    ASSERT(best != NULL);
    (void)snprintf(fields, sizeof(fields), "ID Meta:+Meta Spec:%s",
                   kind_row_spec_type(best)->short_name);
    return typed_structure(&(struct structure){ best->name, fields }, object);
}

json_t *output_typed(json_t *object)
{
    static const struct {
        const char *member, *structure; /* the first member that is present decides the type */
    } signs[] = {
        { "Swarm", "Info" },        { "Actor", "Event" },      { "IPAM", "Network" },
        { "DesiredState", "Task" }, { "Description", "Node" }, { "Endpoint", "Service" }
    };
    json_t *spec = json_object_get(object, "Spec");

    for (size_t i = 0; i < ARRAY_LEN(signs); i++)
        if (json_object_get(object, signs[i].member) != NULL)
            return typed_structure(find(signs[i].structure), object);
    if (json_object_get(object, "ID") == NULL || spec == NULL)
        return NULL;
    return typed_plain(object, spec);
}

/* ---- methods ---- */

/* Formats a time by a Go layout, whose reference time is 2006-01-02 15:04:05. */
static int call_format(struct template_run *r, int64_t ns, const char *layout, json_t **ret)
{
    time_t seconds = (time_t)(ns / TEXT_NS_PER_S);
    struct buf b = template_text_begin(r);
    char month[16], day[16], short_month[4], short_day[4];
    struct tm at = { 0 };
    int rc = 0;

    (void)gmtime_r(&seconds, &at);
    (void)strftime(month, sizeof(month), "%B", &at);
    (void)strftime(day, sizeof(day), "%A", &at);
    (void)strftime(short_month, sizeof(short_month), "%b", &at);
    (void)strftime(short_day, sizeof(short_day), "%a", &at);
    const struct {
        const char *word, *text; /* text NULL: prints number, padded to the word's width */
        int number;
    } words[] = {
        { "2006", NULL, at.tm_year + 1900 },
        { "January", month, 0 },
        { "Jan", short_month, 0 },
        { "Monday", day, 0 },
        { "Mon", short_day, 0 },
        { "MST", "UTC", 0 },
        { "Z07:00", "Z", 0 },
        { "-07:00", "+00:00", 0 },
        { "-0700", "+0000", 0 },
        { "PM", at.tm_hour < 12 ? "AM" : "PM", 0 },
        { "01", NULL, at.tm_mon + 1 },
        { "02", NULL, at.tm_mday },
        { "03", NULL, (at.tm_hour + 11) % 12 + 1 },
        { "04", NULL, at.tm_min },
        { "05", NULL, at.tm_sec },
        { "06", NULL, at.tm_year % 100 },
        { "15", NULL, at.tm_hour },
        { "1", NULL, at.tm_mon + 1 },
        { "2", NULL, at.tm_mday },
        { "3", NULL, (at.tm_hour + 11) % 12 + 1 },
    };

    while (*layout != '\0' && rc == 0) {
        size_t i = 0;

        while (i < ARRAY_LEN(words) && strncmp(layout, words[i].word, strlen(words[i].word)) != 0)
            i++;
        if (i == ARRAY_LEN(words))
            rc = buf_append(&b, layout, 1);
        else if (words[i].text != NULL)
            rc = buf_append_str(&b, words[i].text);
        else
            rc = buf_printf(&b, "%0*d", (int)strlen(words[i].word), words[i].number);
        layout += i < ARRAY_LEN(words) ? strlen(words[i].word) : 1;
    }
    return template_text_end(r, &b, rc, ret);
}

int output_method(struct template_run *r, json_t *of, const char *name, const json_t *arg,
                  json_t **ret)
{
    const json_t *labels = json_object_get(of, "_Label"), *ns = json_object_get(of, "_ns");

    if (strcmp(name, "Format") != 0 ? strcmp(name, "Label") != 0 || labels == NULL : ns == NULL)
        return template_fail(r, "can't give argument to non-function %.40s", name);
    if (!json_is_string(arg))
        return template_fail(r, "%.40s takes a text", name);
    if (ns != NULL)
        return call_format(r, json_integer_value(ns), json_string_value(arg), ret);
    *ret = json_incref(json_object_get(labels, json_string_value(arg)));
    if (*ret == NULL)
        *ret = json_string("");
    return 0;
}
