#include "managerd/store/route_users.h"

#include <string.h>

enum { USERS_MAX = 256, USER_CHARS_MAX = 64, SALT_CHARS_MAX = 16 };
enum { SHA256_CHARS = 43, SHA512_CHARS = 86, BCRYPT_CHARS = 53 };

#define DIGITS "0123456789"
#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS
#define CRYPT_CHARS ALNUM "./"

static bool is_encoded(const char *text, size_t length)
{
    return strspn(text, CRYPT_CHARS) == length && text[length] == '\0';
}

static bool is_salted(const char *text, size_t length)
{
    size_t salt = strspn(text, CRYPT_CHARS);

    return salt > 0 && salt <= SALT_CHARS_MAX && text[salt] == '$' &&
           is_encoded(text + salt + 1, length);
}

/* The proxy computes the hash for every request, so an expensive one would stall all routes. That
 * rules out a number of rounds, and a high cost of bcrypt. */
static bool is_hash(const char *hash)
{
    if (strncmp(hash, "$5$", 3) == 0)
        return is_salted(hash + 3, SHA256_CHARS);
    if (strncmp(hash, "$6$", 3) == 0)
        return is_salted(hash + 3, SHA512_CHARS);
    if (strncmp(hash, "$2", 2) != 0 || strspn(hash + 2, "aby") != 1 || hash[3] != '$')
        return false;
    const char *cost = hash + 4;

    return strspn(cost, DIGITS) == 2 && strncmp(cost, "04", 2) >= 0 &&
           strncmp(cost, "10", 2) <= 0 && cost[2] == '$' && is_encoded(cost + 3, BCRYPT_CHARS);
}

static Skep__ProxyUser *read_user(struct arena *a, char *line)
{
    size_t length = strspn(line, ALNUM "._@-");

    if (length == 0 || length > USER_CHARS_MAX || line[length] != ':' ||
        !is_hash(line + length + 1))
        return NULL;
    Skep__ProxyUser *user = MESSAGE_NEW(a, proxy_user);

    line[length] = '\0';
    user->name = line;
    user->hash = line + length + 1;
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

    if (text.len == 0 || memchr(text.data, '\0', text.len) != NULL)
        return refuse_line(1, e);
    char *rest = memcpy(arena_alloc(a, text.len + 1), text.data, text.len);

    for (size_t number = 1; rest != NULL; number++) {
        char *line = strsep(&rest, "\n");
        size_t length = strlen(line);

        if (length > 0 && line[length - 1] == '\r')
            line[length - 1] = '\0';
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
