#include "common/model/dns_status.h"

#include <string.h>

#include "common/mem.h"

static const char *const words[] = {
    [DNS_STATUS_NONE] = "",         [DNS_STATUS_OUTSIDE] = "outside",
    [DNS_STATUS_PAUSED] = "paused", [DNS_STATUS_PENDING] = "pending",
    [DNS_STATUS_KEPT] = "kept",     [DNS_STATUS_FOREIGN] = "foreign",
    [DNS_STATUS_FAILED] = "failed",
};

const char *dns_status_word(enum dns_status status)
{
    return words[status];
}

enum dns_status dns_status_of_word(const char *word)
{
    for (size_t i = 0; i < ARRAY_LEN(words); i++) {
        if (strcmp(words[i], word) == 0)
            return (enum dns_status)i;
    }
    return DNS_STATUS_NONE;
}
