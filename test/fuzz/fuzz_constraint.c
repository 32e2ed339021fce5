/* Fuzzes constraint expressions: an error names a column, and a valid expression is matched against
 * a node whose label has the text after the first newline. */
#include <string.h>

#include "common/assert.h"
#include "common/model/expression.h"
#include "managerd/model/constraint.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[2 * EXPRESSION_BYTES_MAX] = "", key[] = "a";
    Skep__KeyValue label = SKEP__KEY_VALUE__INIT, *labels = &label;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT;
    Skep__Node node = SKEP__NODE__INIT;
    struct err e = { 0 };
    struct expression x;

    if (size > 0 && size < sizeof(text))
        memcpy(text, data, size);
    char *newline = strchr(text, '\n');

    if (newline != NULL) {
        *newline = '\0';
        label.value = newline + 1;
    }
    if (expression_check(text, 0, &x, &e) < 0)
        ASSERT(e.code == ERR_INVALID && strncmp(e.message, "column ", 7) == 0);
    label.key = key;
    annotations.n_labels = 1;
    annotations.labels = &labels;
    spec.annotations = &annotations;
    node.spec = &spec;
    if (node_rule_match(&(struct node_rule){ .expression = text }, &node))
        ASSERT(expression_parse(text, 0, &x, NULL) == 0);
    return 0;
}
