/* Records the changes and notes of an import, and tries each change on the copy of the store. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/message.h"
#include "managerd/backups/core/import/internal.h"

enum { NOTES_MAX = 200, NOTE_BYTES_MAX = 1024 };

void *import_copy(struct import *im, const void *message)
{
    return message_clone_arena(im->arena, message);
}

void import_put(struct import *im, const void *object)
{
    if (im->rc < 0 || im->only_data)
        return;
    ProtobufCMessage *copy = import_copy(im, object);
    struct store_tx *tx = store_tx_new();

    if (store_get(im->trial, object_kind(copy), object_id(copy)) != NULL) {
        store_tx_update(tx, copy, 0, 0);
    } else {
        message_field_clear(
            copy, protobuf_c_message_descriptor_get_field_by_name(copy->descriptor, "meta"));
        store_tx_create(tx, copy);
    }
    im->rc =
        store_apply(im->trial, store_version(im->trial) + 1, store_tx_message(tx), NULL, im->e);
    store_tx_free(tx);
    ARRAY_RESERVE(im->changes, im->change_count, im->change_capacity, 64);
    im->changes[im->change_count++] = copy;
}

void import_note(struct import *im, const char *format, ...)
{
    char text[NOTE_BYTES_MAX] = "further notes are left out";
    va_list args;

    if (im->note_count > NOTES_MAX)
        return;
    va_start(args, format);
    if (im->note_count < NOTES_MAX)
        (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    ARRAY_RESERVE(im->notes, im->note_count, im->note_capacity, 16);
    im->notes[im->note_count++] =
        arena_printf(im->arena, "%c%s.", toupper((unsigned char)text[0]), text + 1);
}

const void *import_counterpart(const struct import *im, const void *former)
{
    Skep__Kind kind = object_kind(former);
    const ProtobufCMessage *same = store_get(im->trial, kind, object_id(former));

    if (same != NULL || !kind_has(kind, KIND_UNIQUE_NAMES))
        return same;
    return store_find_name(im->trial, kind, object_name(former));
}

Skep__KeyValue *import_find_label(const Skep__Annotations *annotations, const char *key)
{
    for (size_t i = 0; annotations != NULL && i < annotations->n_labels; i++) {
        if (strcmp(annotations->labels[i]->key, key) == 0)
            return annotations->labels[i];
    }
    return NULL;
}

bool import_awaits_start(const Skep__Service *service)
{
    return service->run_state == SKEP__RUN_STATE__RUN_STOPPED && service->start_count == 0;
}
