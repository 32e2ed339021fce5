#include "managerd/model/route_users.h"

#include <string.h>

#include "common/model/route_user.h"
#include "common/saved_text.h"

enum { USERS_MAX = 256 };

static Skep__ProxyUser *read_user(struct arena *a, char *line)
{
    char *hash = line;
    char *name = strsep(&hash, ":");

    if (hash == NULL || !route_user_valid(name, hash))
        return NULL;
    Skep__ProxyUser *user = MESSAGE_NEW(a, proxy_user);

    user->name = name;
    user->hash = hash;
    return user;
}

static int refuse_line(size_t number, struct err *e)
{
    return err_set(e, ERR_INVALID,
                   "line %zu is not USER:HASH with SHA-crypt, or bcrypt up to cost 10; make one "
                   "with: echo \"USER:$(openssl passwd -5)\"",
                   number);
}

int route_users_read(struct arena *a, ProtobufCBinaryData text, Skep__ProxyService *service,
                     struct err *e)
{
    Skep__ProxyUser *users[USERS_MAX];
    size_t count = 0;
    const char *decoded = "";

    if (saved_text_decode(a, text.data, text.len, &decoded, NULL) < 0)
        return refuse_line(1, e);
    char *rest = arena_strdup(a, decoded);

    for (size_t number = 1; rest != NULL; number++) {
        size_t length = strcspn(rest, "\r\n");
        char *line = rest;

        rest = line[length] == '\0' ? NULL : line + length + 1;
        if (strncmp(line + length, "\r\n", 2) == 0)
            rest++;
        if (saved_text_clean(a, line, length, &line, NULL) < 0)
            return refuse_line(number, e);
        if (line[0] == '\0' || line[0] == '#')
            continue;
        Skep__ProxyUser *user = read_user(a, line);

        if (user == NULL)
            return refuse_line(number, e);
        if (count == USERS_MAX)
            return err_set(e, ERR_INVALID, "it has more than %d users", USERS_MAX);
        for (size_t i = 0; i < count; i++) {
            if (strcmp(users[i]->name, user->name) == 0)
                return err_set(e, ERR_INVALID, "line %zu repeats a user; remove one line", number);
        }
        users[count++] = user;
    }
    if (count == 0)
        return refuse_line(1, e);
    service->users = arena_dup(a, users, count * sizeof(Skep__ProxyUser *));
    service->n_users = count;
    return 0;
}
