#include "common/model/route_user.h"

#include <string.h>

enum { USER_CHARS_MAX = 64, SALT_CHARS_MAX = 16 };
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

bool route_user_valid(const char *name, const char *hash)
{
    size_t length = strspn(name, ALNUM "._@-");

    return length > 0 && length <= USER_CHARS_MAX && name[length] == '\0' && is_hash(hash);
}
