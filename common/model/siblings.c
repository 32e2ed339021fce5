#include "common/model/siblings.h"

#include <ctype.h>
#include <string.h>

#define DIGITS "0123456789"

bool siblings_considered(const Skep__ServiceSpec *spec)
{
    return compose_keeps_replicas(spec) && spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED;
}

/* Digests differ while an update is under way, and names differ if each service builds the image.
 */
bool siblings_same_image(const char *a, const char *b)
{
    size_t a_size = strcspn(a, "@"), b_size = strcspn(b, "@");

    return (a_size == b_size && strncmp(a, b, a_size) == 0) ||
           (a[a_size] != '\0' && strcmp(a + a_size, b + b_size) == 0);
}

static bool is_storage(const Skep__Mount *m)
{
    return m->source[0] != '\0' && !mount_is_engine_socket(m) &&
           (m->type == SKEP__MOUNT__TYPE__VOLUME || m->type == SKEP__MOUNT__TYPE__BIND);
}

static bool share_storage(const Skep__ContainerSpec *a, const Skep__ContainerSpec *b)
{
    for (size_t i = 0; i < a->n_mounts; i++) {
        for (size_t k = 0; is_storage(a->mounts[i]) && k < b->n_mounts; k++) {
            if (strcmp(a->mounts[i]->source, b->mounts[k]->source) == 0 &&
                (!a->mounts[i]->read_only || !b->mounts[k]->read_only))
                return true;
        }
    }
    return false;
}

static bool writes_at(const Skep__ContainerSpec *c, const char *target)
{
    for (size_t i = 0; i < c->n_mounts; i++) {
        if (is_storage(c->mounts[i]) && !c->mounts[i]->read_only &&
            strcmp(c->mounts[i]->target, target) == 0)
            return true;
    }
    return false;
}

static bool same_words(char *const *a, size_t a_count, char *const *b, size_t b_count)
{
    bool same = a_count == b_count;

    for (size_t i = 0; i < a_count && same; i++)
        same = strcmp(a[i], b[i]) == 0;
    return same;
}

/* A copy runs the command of its source, and keeps its data at the same path. A worker, or a helper
 * that writes dumps, does not. */
static bool run_alike(const Skep__ContainerSpec *x, const Skep__ContainerSpec *y)
{
    bool found = false;

    if (!same_words(x->command, x->n_command, y->command, y->n_command) ||
        !same_words(x->args, x->n_args, y->args, y->n_args))
        return false;
    for (size_t i = 0; i < x->n_mounts && !found; i++)
        found = writes_at(x, x->mounts[i]->target) && writes_at(y, x->mounts[i]->target);
    return found;
}

bool siblings_is_numbered(const Skep__ServiceSpec *spec)
{
    return strpbrk(compose_label(spec, PROJECT_LABEL_SERVICE), DIGITS) != NULL;
}

static bool same_but_digits(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += strspn(a, DIGITS);
        b += strspn(b, DIGITS);
        if (*a != *b || *a == '\0')
            return *a == *b;
    }
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = text; word[0] != '\0' && (at = strcasestr(at, word)) != NULL; at++) {
        if ((at == text || !isalpha((unsigned char)at[-1])) &&
            !isalpha((unsigned char)at[strlen(word)]))
            return true;
    }
    return false;
}

static bool settings_have(const Skep__ContainerSpec *c, const char *word)
{
    bool found = false;

    for (size_t i = 0; i < c->n_command && !found; i++)
        found = has_word(c->command[i], word);
    for (size_t i = 0; i < c->n_args && !found; i++)
        found = has_word(c->args[i], word);
    for (size_t i = 0; i < c->n_env && !found; i++)
        found = has_word(c->env[i], word);
    return found;
}

/* Finds the name as the host in "db", "db:5432", "host=db" or "pg://me@db/shop", and not in a path,
 * a scheme or a longer name. An HTTP address is that of an API, which a client calls. */
static bool has_host(const char *value, const char *name)
{
    if (strcasestr(value, "http://") != NULL || strcasestr(value, "https://") != NULL)
        return false;
    for (const char *at = value; name[0] != '\0' && (at = strstr(at, name)) != NULL; at++) {
        const char *end = at + strlen(name);
        bool begins = at == value || strchr("=@, ", at[-1]) != NULL ||
                      (at - value >= 2 && at[-1] == '/' && at[-2] == '/');

        if (begins && (*end == ':' ? isdigit((unsigned char)end[1]) : strchr("/, ", *end) != NULL))
            return true;
    }
    return false;
}

/* Tells whether a variable of a has b as a host. One that b has too says nothing of their relation:
 * POSTGRES_USER may equal a service's name. */
static bool points_to(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    const Skep__ContainerSpec *x = a->task->container, *y = b->task->container;
    bool found = false;

    for (size_t i = 0; i < x->n_env && !found; i++) {
        size_t size = strcspn(x->env[i], "=");

        found = has_host(x->env[i] + size, compose_label(b, PROJECT_LABEL_SERVICE));
        for (size_t k = 0; k < y->n_env && found; k++)
            found = strncmp(x->env[i], y->env[k], size + 1) != 0;
    }
    return found;
}

/* Tells whether a's name or settings make it a member of a cluster with b. */
static bool joins(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    static const char *const roles[] = { "primary",  "secondary", "master", "slave",
                                         "replica",  "standby",   "leader", "follower",
                                         "sentinel", "arbiter",   NULL };
    static const char *const links[] = { "cluster",       "replication", "replicaof", "slaveof",
                                         "pg_basebackup", "join",        "seeds",     "peers",
                                         "quorum",        "replSet",     NULL };
    const char *name = compose_label(a, PROJECT_LABEL_SERVICE);
    const char *other = compose_label(b, PROJECT_LABEL_SERVICE);
    const Skep__ContainerSpec *c = a->task->container;
    size_t size = strlen(name);
    bool found =
        size > 0 && size == strlen(other) && strncmp(name, other, size - 1) == 0 &&
        (size == 1 || !isalpha((unsigned char)name[size - 2])); /* as in mongo-a and mongo-b */

    /* A list of members, such as ZOO_SERVERS, names both in one value. "db-test" alone is no list.
     */
    bool distinct = !has_word(name, other) && !has_word(other, name);

    for (size_t i = 0; distinct && i < c->n_env && !found; i++) {
        const char *value = c->env[i] + strcspn(c->env[i], "=");

        found = has_word(value, name) && has_word(value, other);
    }
    for (const char *const *role = roles; *role != NULL && !found; role++)
        found = has_word(name, *role);
    for (const char *const *link = links; *link != NULL && !found; link++)
        found = settings_have(c, *link) &&
                (settings_have(c, other) || settings_have(b->task->container, *link));
    return found || (run_alike(c, b->task->container) && points_to(a, b));
}

enum kinship siblings_kinship(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    if (!siblings_same_image(a->task->container->image, b->task->container->image) ||
        a->task->network_of[0] != '\0' || b->task->network_of[0] != '\0' ||
        share_storage(a->task->container, b->task->container))
        return KINSHIP_NONE;
    if (same_but_digits(compose_label(a, PROJECT_LABEL_SERVICE),
                        compose_label(b, PROJECT_LABEL_SERVICE)))
        return KINSHIP_ROLE;
    int numbered = siblings_is_numbered(a) + siblings_is_numbered(b);

    if (numbered < 2 && !joins(a, b) && !joins(b, a))
        return KINSHIP_NONE;
    return numbered == 0 ? KINSHIP_ROLE : KINSHIP_IMAGE;
}
