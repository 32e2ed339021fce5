/* Reading of packed folders (common/model/file_tree.h): nothing crashes, and an accepted tree has a
 * root, and a folder as the parent of every other entry. */
#include <stdbool.h>
#include <string.h>

#include "common/assert.h"
#include "common/model/file_tree.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP_ARENA struct arena a = { 0 };
    bool is_folder[FILE_TREE_DEPTH_MAX + 1] = { false };
    const Skep__FileTree *tree = NULL;
    struct err e = { 0 };

    if (file_tree_read(&a, data, size, &tree, &e) < 0)
        return 0;
    ASSERT(tree->n_entries >= 1 && tree->n_entries <= FILE_TREE_ENTRIES_MAX);
    for (size_t i = 0; i < tree->n_entries; i++) {
        const Skep__FileTreeEntry *x = tree->entries[i];

        ASSERT((x->depth == 0) == (i == 0) && x->depth <= FILE_TREE_DEPTH_MAX);
        ASSERT(x->depth == 0 || (is_folder[x->depth - 1] && strchr(x->name, '/') == NULL));
        is_folder[x->depth] = x->type == SKEP__FILE_TREE_ENTRY__TYPE__FOLDER;
    }
    return 0;
}
