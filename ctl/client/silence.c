#include "ctl/client/silence.h"

#include <string.h>

struct silence silence;

void silence_break(const char *what, const char *name)
{
    static _Thread_local char said[SILENCE_TEXT_BYTES];
    static _Thread_local unsigned said_at;
    char text[SILENCE_TEXT_BYTES];
    FILE *terminal = silence.terminal;

    (void)snprintf(text, sizeof(text), "Waiting for %s%s", what, name);
    if (terminal == NULL || (said_at == silence.writes && strcmp(text, said) == 0))
        return;
    (void)fprintf(terminal, "%s\n", text);
    memcpy(said, text, sizeof(said));
    said_at = silence.writes;
}
