/* Asks the user for a confirmation, or for a line that is not to be shown. */
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/saved_text.h"
#include "ctl/cmd/cmd.h"

bool user_is_present(const struct ctl *c)
{
    return c->out_terminal != NULL && c->err_terminal != NULL && isatty(STDIN_FILENO);
}

bool user_confirms(struct ctl *c, const char *warning)
{
    char answer[16];

    (void)fprintf(c->out, "%s [y/N] ", warning);
    (void)fflush(c->out);
    return fgets(answer, sizeof(answer), stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}

/* Reads no further than the first line that is not empty, because a pipe may stay open. */
static bool read_saved_line(char *ret, size_t size)
{
    CLEANUP_ARENA struct arena a = { 0 };
    CLEANUP_BUF struct buf input = BUF_INIT(4 * size); /* has room for UTF-16 */
    char *text = NULL;

    for (bool more = true; more;) {
        int byte = getchar();

        more = byte != EOF && buf_append(&input, &(char){ (char)byte }, 1) == 0;
        if (more && byte != '\n')
            continue;
        /* In the UTF-16 of Windows, a line break has its second byte last. */
        if (more && input.data[0] == 0xff && buf_append(&input, &(char){ (char)getchar() }, 1) < 0)
            return false;
        if (saved_text_clean(&a, input.data, input.size, &text, NULL) < 0)
            return false;
        more = more && text[0] == '\0';
    }
    (void)snprintf(ret, size, "%.*s", (int)strcspn(text, "\n"), text);
    return input.size > 0;
}

bool read_secret_line(struct ctl *c, const char *prompt, char *ret, int size)
{
    struct termios before, silent;

    if (!isatty(STDIN_FILENO) || tcgetattr(STDIN_FILENO, &before) != 0)
        return read_saved_line(ret, (size_t)size);
    (void)fprintf(c->err, "%s", prompt);
    (void)fflush(c->err);
    silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent); /* else it is shown */
    bool ok = fgets(ret, size, stdin) != NULL;

    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    (void)fprintf(c->err, "\n");
    if (ok) /* a typed password keeps its spaces */
        ret[strcspn(ret, "\r\n")] = '\0';
    return ok;
}
