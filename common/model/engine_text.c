#include "common/model/engine_text.h"

#include <string.h>

Skep__Reason engine_text_reason(const char *message)
{
    static const struct {
        const char *words;
        Skep__Reason reason;
    } signs[] = {
        { "executable file not found", REASON(PROGRAM_NOT_FOUND) },
        { "no such file or directory", REASON(PROGRAM_NOT_FOUND) },
        { "permission denied", REASON(PROGRAM_NOT_EXECUTABLE) },
        { "is a directory", REASON(PROGRAM_NOT_EXECUTABLE) },
        { "is not running", REASON(NOT_RUNNING) },
        { "in use", REASON(IN_USE) },
    };

    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        if (strstr(message, signs[i].words) != NULL)
            return signs[i].reason;
    }
    return REASON(NONE);
}

Skep__Reason engine_text_start_reason(const char *message)
{
    const char *about_program = strstr(message, "exec: \"");

    return about_program != NULL ? engine_text_reason(about_program) : REASON(NONE);
}

bool engine_text_lacks_chains(const char *message)
{
    /* The words depend on the version of iptables. */
    return strstr(message, "No chain/target/match by that name") != NULL ||
           strstr(message, "Chain 'DOCKER' does not exist") != NULL;
}
