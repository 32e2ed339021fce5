/* Writes and loads snapshots of the store. A snapshot is a series of records: a length (4 bytes,
 * little endian) and a packed SnapshotRecord. Objects come in the store's order, which is the same
 * on all managers that applied the same transactions, even if they began with a snapshot: equal
 * stores give equal bytes. Results of requests follow, oldest first. Above feature level 1 the
 * level comes first, so that a manager that is too old refuses the snapshot. */
#include <string.h>

#include "common/assert.h"
#include "common/bytes.h"
#include "common/hash.h"
#include "managerd/store/internal.h"
#include "managerd/store/levels.h"

enum {
    RECORD_HEAD_BYTES = 4,
    RECORD_BYTES_MAX = STORE_OBJECT_BYTES_MAX + 4096, /* the meta that apply adds */
};

struct store_snapshot {
    uint64_t version;
    const ProtobufCMessage **objects; /* kept by the graveyard */
    size_t object_count;
    struct graveyard *graveyard;
    struct store_snapshot *older;
    uint8_t *requests; /* packed when taken */
    size_t requests_size, requests_capacity;
    /* packing */
    size_t object_next, requests_next;
    uint8_t *record; /* the first record, or one that did not fit as a whole */
    size_t record_size, record_next;
};

/* ---- what snapshots still need ---- */

struct graveyard *graveyard_new(void)
{
    return xcalloc(1, sizeof(struct graveyard));
}

static void grow(struct graveyard *y)
{
    size_t capacity = MAX(y->capacity * 2, (size_t)64);
    struct retired *retired = xrealloc_array(NULL, capacity, sizeof(*retired));

    for (size_t i = 0; i < y->count; i++)
        retired[i] = y->retired[(y->first + i) % y->capacity];
    free(y->retired);
    y->retired = retired;
    y->capacity = capacity;
    y->first = 0;
}

void graveyard_bury(struct graveyard *y, const ProtobufCMessage *object, uint64_t version)
{
    /* Releases the object at once if no snapshot can contain it: none is open, or the object is
     * newer than the newest. */
    if (y->snapshots == NULL || object_meta(object)->version > y->snapshots->version) {
        object_unref(object);
        return;
    }
    if (y->count == y->capacity)
        grow(y);
    y->retired[(y->first + y->count++) % y->capacity] = (struct retired){ object, version };
}

void graveyard_sweep(struct graveyard *y, size_t max)
{
    const struct store_snapshot *oldest = y->snapshots;

    while (oldest != NULL && oldest->older != NULL)
        oldest = oldest->older;
    for (; max > 0 && y->count > 0; max--) {
        struct retired *r = &y->retired[y->first];

        if (oldest != NULL && r->version > oldest->version)
            return;
        object_unref(r->object);
        y->first = (y->first + 1) % y->capacity;
        y->count--;
    }
}

void graveyard_close(struct graveyard *y)
{
    y->closed = true;
    if (y->snapshots != NULL)
        return;
    graveyard_sweep(y, SIZE_MAX);
    free(y->retired);
    free(y);
}

/* ---- taking ---- */

static void pack_request(const struct request *r, struct store_snapshot *snap)
{
    Skep__SnapshotRecord record = SKEP__SNAPSHOT_RECORD__INIT;
    Skep__RequestResult result = SKEP__REQUEST_RESULT__INIT;

    result.request_id.data = (uint8_t *)(uintptr_t)r->id;
    result.request_id.len = sizeof(r->id);
    result.version = r->version;
    result.wall_ns = r->wall_ns;
    result.code = (uint32_t)r->code;
    if (r->code != 0)
        result.message = r->text;
    else
        result.object_id = r->text;
    record.record_case = SKEP__SNAPSHOT_RECORD__RECORD_REQUEST;
    record.request = &result;
    size_t size = skep__snapshot_record__get_packed_size(&record);
    if (snap->requests_size + RECORD_HEAD_BYTES + size > snap->requests_capacity) {
        snap->requests_capacity = 2 * (snap->requests_size + RECORD_HEAD_BYTES + size);
        snap->requests = xrealloc(snap->requests, snap->requests_capacity);
    }
    put_u32(snap->requests + snap->requests_size, (uint32_t)size);
    (void)skep__snapshot_record__pack(&record,
                                      snap->requests + snap->requests_size + RECORD_HEAD_BYTES);
    snap->requests_size += RECORD_HEAD_BYTES + size;
}

static void pack_record(const Skep__SnapshotRecord *record, size_t size, uint8_t *to)
{
    put_u32(to, (uint32_t)size);
    size_t written = skep__snapshot_record__pack(record, to + RECORD_HEAD_BYTES);
    ASSERT(written == size);
}

static void begin_with_level(struct store_snapshot *snap, uint32_t level)
{
    Skep__SnapshotRecord record = SKEP__SNAPSHOT_RECORD__INIT;

    record.record_case = SKEP__SNAPSHOT_RECORD__RECORD_FEATURE_LEVEL;
    record.feature_level = level;
    size_t size = skep__snapshot_record__get_packed_size(&record);
    snap->record_size = RECORD_HEAD_BYTES + size;
    snap->record = xmalloc(snap->record_size);
    pack_record(&record, size, snap->record);
}

struct store_snapshot *store_snapshot_take(const struct store *s)
{
    struct store_snapshot *snap = xcalloc(1, sizeof(*snap));

    ASSERT(s->change_count == 0); /* never from an event */
    snap->version = s->version;
    snap->object_count = s->live_count;
    snap->objects = xrealloc_array(NULL, s->live_count, sizeof(ProtobufCMessage *));
    if (s->live_count > 0)
        memcpy(snap->objects, s->objects, s->live_count * sizeof(ProtobufCMessage *));
    snap->graveyard = s->graveyard;
    snap->older = s->graveyard->snapshots;
    s->graveyard->snapshots = snap;
    for (size_t i = 0; i < s->request_count; i++)
        pack_request(request_at(s, i), snap);
    if (level_of_cluster(s) > LEVEL_1)
        begin_with_level(snap, level_of_cluster(s));
    return snap;
}

uint64_t store_snapshot_version(const struct store_snapshot *snap)
{
    return snap->version;
}

void store_snapshot_free(struct store_snapshot *snap)
{
    if (snap == NULL)
        return;
    struct graveyard *y = snap->graveyard;
    struct store_snapshot **at = &y->snapshots;

    while (*at != snap)
        at = &(*at)->older;
    *at = snap->older;
    if (y->closed)
        graveyard_close(y);
    free(snap->objects);
    free(snap->requests);
    free(snap->record);
    free(snap);
}

/* ---- packing: on any thread, only reads ---- */

static size_t record_size(const ProtobufCMessage *object, Skep__Object *wrapped,
                          Skep__SnapshotRecord *record)
{
    object_wrap(object, object_kind(object), wrapped);
    skep__snapshot_record__init(record);
    record->record_case = SKEP__SNAPSHOT_RECORD__RECORD_OBJECT;
    record->object = wrapped;
    return message_measure(&record->base).packed;
}

/* Copies what fits of size bytes at *next of from. */
static size_t drain(const uint8_t *from, size_t size, size_t *next, uint8_t *to, size_t room)
{
    size_t bytes = MIN(size - *next, room);

    if (bytes > 0)
        memcpy(to, from + *next, bytes);
    *next += bytes;
    return bytes;
}

size_t store_snapshot_next(struct store_snapshot *snap, uint8_t *mem, size_t max)
{
    size_t used;

    used = drain(snap->record, snap->record_size, &snap->record_next, mem, max);
    while (used < max && snap->object_next < snap->object_count) {
        Skep__Object wrapped;
        Skep__SnapshotRecord record;
        size_t size = record_size(snap->objects[snap->object_next++], &wrapped, &record);

        if (RECORD_HEAD_BYTES + size <= max - used) {
            pack_record(&record, size, mem + used);
            used += RECORD_HEAD_BYTES + size;
            continue;
        }
        snap->record = xrealloc(snap->record, RECORD_HEAD_BYTES + size);
        snap->record_size = RECORD_HEAD_BYTES + size;
        snap->record_next = 0;
        pack_record(&record, size, snap->record);
        used += drain(snap->record, snap->record_size, &snap->record_next, mem + used, max - used);
    }
    return used +
           drain(snap->requests, snap->requests_size, &snap->requests_next, mem + used, max - used);
}

/* ---- loading ---- */

struct store_loader {
    struct store *store;
    uint8_t *partial; /* a record whose end has not come yet, with its head */
    size_t partial_size, partial_capacity;
};

struct store_loader *store_loader_new(void)
{
    struct store_loader *l = xcalloc(1, sizeof(*l));

    l->store = store_new();
    return l;
}

void store_loader_free(struct store_loader *l)
{
    if (l == NULL)
        return;
    store_free(l->store);
    free(l->partial);
    free(l);
}

/* m lacks its one member: damage, or a newer version's, which is among the fields unknown here. */
static int load_nothing(const ProtobufCMessage *m, struct err *e)
{
    if (m != NULL && m->n_unknown_fields > 0)
        return err_set(e, ERR_UNSUPPORTED,
                       "snapshot: a record of a newer version; upgrade this manager");
    return err_set(e, ERR_CORRUPT, "snapshot: an empty record");
}

static int load_object(struct store *s, const Skep__Object *wrapped, struct err *e)
{
    Skep__Kind kind = SKEP__KIND__KIND_NONE;
    const ProtobufCMessage *object = object_unwrap(wrapped, &kind);

    if (object == NULL || object_meta(object) == NULL)
        return load_nothing(wrapped != NULL ? &wrapped->base : NULL, e);
    const char *text = kind_info(kind)->text, *id = object_id(object);
    bool complete = kind_info(kind)->spec_offset == 0 || object_spec(object, kind) != NULL;
    if (kind == SKEP__KIND__KIND_TASK)
        complete = ((const Skep__Task *)object)->status != NULL;
    else if (kind == SKEP__KIND__KIND_REVISION)
        complete = ((const Skep__Revision *)object)->spec != NULL;
    if (!complete || id[0] == '\0' || strlen(id) > STORE_REVISION_ID_CHARS)
        return err_set(e, ERR_CORRUPT, "snapshot: %s %.*s is incomplete", text,
                       STORE_REVISION_ID_CHARS, id);
    if (table_find(s, kind, id) != NULL ||
        (kind_has(kind, KIND_UNIQUE_NAMES) &&
         index_find_name(s, kind, object_name(object)) != NULL) ||
        (kind == SKEP__KIND__KIND_REVISION &&
         store_revision(s, ((const Skep__Revision *)object)->service_id,
                        ((const Skep__Revision *)object)->spec_version) != NULL))
        return err_set(e, ERR_CORRUPT, "snapshot: %s %s comes twice", text, id);
    struct message_size size = message_measure(object);
    index_replace(s, table_add(s, kind, id), object_new(object, &size));
    return 0;
}

static int load_request(struct store *s, const Skep__RequestResult *r, struct err *e)
{
    if (r == NULL || r->request_id.len != STORE_REQUEST_ID_BYTES || r->code > ERR_INTERNAL ||
        request_find(s, r->request_id.data) != NULL)
        return err_set(e, ERR_CORRUPT, "snapshot: a damaged request result");
    struct request result = { .version = r->version,
                              .wall_ns = r->wall_ns,
                              .code = (int)r->code,
                              .text = r->code != 0 ? r->message : r->object_id };

    memcpy(result.id, r->request_id.data, sizeof(result.id));
    request_add(s, &result);
    return 0;
}

static int check_level(uint32_t level, uint32_t known, struct err *e)
{
    return level <= known ? 0
                          : err_set(e, ERR_UNSUPPORTED,
                                    "snapshot: of feature level %u, and this version knows up to "
                                    "%u; upgrade this manager",
                                    level, known);
}

static int load_record(struct store *s, const uint8_t *mem, size_t size, struct err *e)
{
    ProtobufCAllocator allocator = message_arena_allocator(&s->decode);
    Skep__SnapshotRecord *record = skep__snapshot_record__unpack(&allocator, size, mem);
    int rc;

    if (record == NULL)
        rc = err_set(e, ERR_CORRUPT, "snapshot: a record does not decode");
    else if (record->record_case == SKEP__SNAPSHOT_RECORD__RECORD_OBJECT)
        rc = load_object(s, record->object, e);
    else if (record->record_case == SKEP__SNAPSHOT_RECORD__RECORD_REQUEST)
        rc = load_request(s, record->request, e);
    else if (record->record_case == SKEP__SNAPSHOT_RECORD__RECORD_FEATURE_LEVEL)
        rc = check_level(record->feature_level, s->known_level, e);
    else
        rc = load_nothing(&record->base, e);
    arena_reset(&s->decode);
    return rc;
}

/* Size of the record that begins at mem, head included; 0: the head is not complete. */
static size_t whole_size(const uint8_t *mem, size_t size)
{
    return size < RECORD_HEAD_BYTES ? 0 : RECORD_HEAD_BYTES + (size_t)get_u32(mem);
}

static void partial_add(struct store_loader *l, const uint8_t *mem, size_t size)
{
    if (l->partial_size + size > l->partial_capacity) {
        l->partial_capacity = MAX(l->partial_size + size, l->partial_capacity * 2);
        l->partial = xrealloc(l->partial, l->partial_capacity);
    }
    memcpy(l->partial + l->partial_size, mem, size);
    l->partial_size += size;
}

/* Completes the partial record from mem; returns how much of mem was used, or an error. */
static int64_t finish_partial(struct store_loader *l, const uint8_t *mem, size_t size,
                              struct err *e)
{
    size_t used = 0;

    while (l->partial_size > 0 && used < size) {
        size_t whole = whole_size(l->partial, l->partial_size);
        size_t wanted = whole != 0 ? whole : RECORD_HEAD_BYTES;

        if (whole > RECORD_HEAD_BYTES + (size_t)RECORD_BYTES_MAX)
            return err_set(e, ERR_CORRUPT, "snapshot: a record of %zu bytes", whole);
        size_t bytes = MIN(wanted - l->partial_size, size - used);
        partial_add(l, mem + used, bytes);
        used += bytes;
        whole = whole_size(l->partial, l->partial_size);
        if (whole == 0 || l->partial_size < whole)
            continue;
        int rc =
            load_record(l->store, l->partial + RECORD_HEAD_BYTES, whole - RECORD_HEAD_BYTES, e);
        if (rc < 0)
            return rc;
        l->partial_size = 0;
    }
    return (int64_t)used;
}

int store_loader_feed(struct store_loader *l, const uint8_t *mem, size_t size, struct err *e)
{
    int64_t used = finish_partial(l, mem, size, e);

    if (used < 0)
        return (int)used;
    mem += used;
    size -= (size_t)used;
    for (;;) {
        size_t whole = whole_size(mem, size);

        if (whole > RECORD_HEAD_BYTES + (size_t)RECORD_BYTES_MAX)
            return err_set(e, ERR_CORRUPT, "snapshot: a record of %zu bytes", whole);
        if (whole == 0 || whole > size)
            break;
        int rc = load_record(l->store, mem + RECORD_HEAD_BYTES, whole - RECORD_HEAD_BYTES, e);
        if (rc < 0)
            return rc;
        mem += whole;
        size -= whole;
    }
    if (size > 0)
        partial_add(l, mem, size);
    return 0;
}

static void set_loaded_version(struct store *s, uint64_t version)
{
    s->version = version;
    for (size_t i = 0; i < (size_t)kind_count(); i++)
        s->changed[i] = version;
    s->history.floor = version;
}

struct store *store_from_snapshot(const struct store_snapshot *snap)
{
    struct store *s = store_new();

    for (size_t i = 0; i < snap->object_count; i++) {
        const ProtobufCMessage *object = snap->objects[i];
        struct message_size size = message_measure(object);

        index_replace(s, table_add(s, object_kind(object), object_id(object)),
                      object_new(object, &size));
    }
    set_loaded_version(s, snap->version);
    return s;
}

int store_loader_finish(struct store_loader *l, uint64_t version, struct store *s, struct err *e)
{
    if (l->partial_size > 0)
        return err_set(e, ERR_CORRUPT, "snapshot: the last record is cut off");
    struct store old = *s;

    ASSERT(s->change_count == 0);
    int rc = check_level(level_of_cluster(l->store), s->known_level, e);
    if (rc < 0)
        return rc;
    *s = *l->store;
    s->known_level = old.known_level;
    *l->store = old; /* freed with the loader */
    set_loaded_version(s, version);
    return 0;
}

/* ---- comparing ---- */

struct store_check store_newest_check(const struct store *s)
{
    return s->checks[s->version / STORE_CHECK_VERSIONS % STORE_CHECKS];
}

uint64_t store_differs(const struct store *s)
{
    return s->differs;
}

uint64_t store_hash(const struct store *s)
{
    struct store_snapshot *snap = store_snapshot_take(s);
    enum { CHUNK_BYTES = 1 << 16 };
    uint8_t *mem = xmalloc(CHUNK_BYTES);
    uint64_t hash = s->version;

    for (size_t size; (size = store_snapshot_next(snap, mem, CHUNK_BYTES)) > 0;)
        hash = hash_bytes(mem, size, hash);
    free(mem);
    store_snapshot_free(snap);
    return hash;
}
