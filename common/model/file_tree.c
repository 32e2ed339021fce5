#include "common/model/file_tree.h"

#include <limits.h>
#include <string.h>

#include "common/message.h"

/* Counts the entries without unpacking them: two bytes unpack to a struct of eighty. Returns false
 * when there are too many, or when the data is anything but a list of entries. */
static bool has_few_entries(const uint8_t *data, size_t size)
{
    size_t at = 0, count = 0;

    while (at < size && data[at++] == 0x0a && ++count <= FILE_TREE_ENTRIES_MAX) {
        size_t length = 0;
        bool more = true;

        for (unsigned shift = 0; more && at < size && shift < 28; shift += 7) {
            length |= (size_t)(data[at] & 0x7f) << shift;
            more = (data[at++] & 0x80) != 0;
        }
        if (more || length > size - at)
            return false;
        at += length;
        if (at == size)
            return true;
    }
    return false;
}

static bool is_name(const char *name)
{
    return name[0] != '\0' && strchr(name, '/') == NULL && strlen(name) <= NAME_MAX &&
           strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

/* `before` is the preceding entry, or NULL for the root. */
static bool is_valid(const Skep__FileTreeEntry *x, const Skep__FileTreeEntry *before)
{
    bool is_link = x->type == SKEP__FILE_TREE_ENTRY__TYPE__SYMLINK;

    if ((unsigned)x->type > SKEP__FILE_TREE_ENTRY__TYPE__SYMLINK || x->mode > 07777)
        return false;
    if (before == NULL) /* the engine would follow a link on the host */
        return x->depth == 0 && !is_link;
    uint32_t deepest = before->depth + (before->type == SKEP__FILE_TREE_ENTRY__TYPE__FOLDER);

    return x->depth >= 1 && x->depth <= deepest && x->depth <= FILE_TREE_DEPTH_MAX &&
           is_name(x->name) && (!is_link || x->target[0] != '\0');
}

int file_tree_read(struct arena *a, const void *data, size_t size, const Skep__FileTree **ret,
                   struct err *e)
{
    ProtobufCAllocator allocator = message_arena_allocator(a);
    const Skep__FileTree *tree =
        has_few_entries(data, size) ? skep__file_tree__unpack(&allocator, size, data) : NULL;

    if (tree == NULL)
        return err_set(e, ERR_INVALID, "the data is not a packed folder of at most %d entries",
                       FILE_TREE_ENTRIES_MAX);
    for (size_t i = 0; i < tree->n_entries; i++) {
        if (!is_valid(tree->entries[i], i > 0 ? tree->entries[i - 1] : NULL))
            return err_set(e, ERR_INVALID, "entry %zu of the packed folder is not valid", i + 1);
    }
    *ret = tree;
    return 0;
}
