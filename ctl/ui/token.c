#include "ctl/ui/token.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/random.h"
#include "common/text.h"

enum { ADDRESS_BYTES_MAX = 1024 };

static void draw_token(char ret[UI_TOKEN_CHARS + 1])
{
    unsigned char random[UI_TOKEN_CHARS / 2];

    random_bytes(random, sizeof(random));
    text_format_hex(ret, random, sizeof(random));
}

int ui_token_load(const char *path, char ret[UI_TOKEN_CHARS + 1], struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    char address[ADDRESS_BYTES_MAX] = "";
    struct stat st;

    if (fd < 0 && errno == ENOENT) {
        draw_token(ret);
        return 0;
    }
    if (fd < 0 || fstat(fd, &st) < 0 || read(fd, address, sizeof(address) - 1) < 0)
        return err_errno(e, errno, "read %s", path);
    const char *query = strstr(address, UI_TOKEN_QUERY);
    const char *token = query != NULL ? query + strlen(UI_TOKEN_QUERY) : "";

    if (strspn(token, "0123456789abcdef") != UI_TOKEN_CHARS)
        return err_set(e, ERR_INVALID, "%s has no address of 'ctl ui'; name another file", path);
    if (st.st_uid != geteuid() || (st.st_mode & (S_IRWXG | S_IRWXO)) != 0)
        return err_set(e, ERR_PERMISSION,
                       "other users have access to %s; remove it to get a new token", path);
    (void)snprintf(ret, UI_TOKEN_CHARS + 1, "%s", token);
    return 0;
}

int ui_token_save(const char *path, const char *address, struct err *e)
{
    CLEANUP_FREE char *directory = xstrdup(path);
    CLEANUP_FREE char *name = xstrdup(path);

    return buf_replace_file(dirname(directory), basename(name), address, e);
}
