/* Resolves an image's tag to its current digest. The engine of this host asks the registry: it has
 * the mirrors, certificates and proxies. With the digest in its spec, every node runs the same
 * content, and a tag that moved is a change. */
#include "ctl/spec/image.h"

#include <jansson.h>
#include <string.h>

#include <curl/curl.h>

#include "common/buf.h"
#include "ctl/ops/image.h"
#include "ctl/parse/parse.h"
#include "ctl/spec/spec.h"
#include "ctl/cli/cli.h"

#define ENGINE_SOCKET "/var/run/docker.sock"
#define UNIX_PREFIX "unix://"

enum { ANSWER_BYTES_MAX = 1 << 20, ANSWER_SECONDS_MAX = 20 };

static size_t take_answer(char *bytes, size_t size, size_t count, void *to)
{
    return buf_append(to, bytes, size * count) == 0 ? count : 0;
}

static const char *engine_socket(void)
{
    const char *host = getenv("DOCKER_HOST");

    return host != NULL && strncmp(host, UNIX_PREFIX, strlen(UNIX_PREFIX)) == 0
               ? host + strlen(UNIX_PREFIX)
               : ENGINE_SOCKET;
}

/* Reads an image's platforms as docker's client does: an image for "arm" runs on several
 * architectures, whose names differ. */
static void take_platforms(struct arena *a, const json_t *list, struct image *to)
{
    const json_t *from;
    size_t i;

    to->platforms = arena_array(a, json_array_size(list) + 1, sizeof(Skep__Platform *));
    json_array_foreach(list, i, from)
    {
        const char *arch = json_string_value(json_object_get(from, "architecture"));
        const char *os = json_string_value(json_object_get(from, "os"));

        if (arch == NULL || os == NULL || strcmp(arch, "unknown") == 0)
            continue; /* attestations */
        Skep__Platform *p = ARENA_NEW(a, Skep__Platform);

        skep__platform__init(p);
        p->architecture = arena_strdup(a, strcmp(arch, "arm") == 0 ? "" : arch);
        p->os = arena_strdup(a, os);
        to->platforms[to->platform_count++] = p;
    }
}

/* Returns the reason for a failed lookup as one line of text, or NULL when no engine runs here. */
static const char *failure_reason(struct arena *a, CURLcode rc, const json_t *answer)
{
    const char *message = json_string_value(json_object_get(answer, "message"));

    if (rc == CURLE_COULDNT_CONNECT)
        return NULL;
    if (rc != CURLE_OK)
        return arena_printf(a, "The request to the engine failed: %s", curl_easy_strerror(rc));
    char *text =
        arena_printf(a, "The engine said: %.400s", message != NULL ? message : "no digest");
    for (char *p = text; *p != '\0'; p++) {
        if ((unsigned char)*p < ' ')
            *p = ' ';
    }
    return text;
}

/* Fills in name and platforms; false when there is no engine, no registry or no such image. */
static bool ask_engine(struct arena *a, const char *registry_auth, struct image *to,
                       const char **ret_reason)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(ANSWER_BYTES_MAX);
    CURL *curl = curl_easy_init();
    struct curl_slist *headers = NULL;
    const char *digest = NULL;
    json_t *root = NULL;

    if (curl == NULL)
        return false;
    if (registry_auth[0] != '\0')
        headers = curl_slist_append(NULL, arena_printf(a, "X-Registry-Auth: %s", registry_auth));
    (void)curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, engine_socket());
    (void)curl_easy_setopt(curl, CURLOPT_URL,
                           arena_printf(a, "http://engine/distribution/%s/json", to->asked));
    (void)curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    (void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)ANSWER_SECONDS_MAX);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_answer);
    (void)curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
    CURLcode rc = curl_easy_perform(curl);
    if (rc == CURLE_OK)
        root = json_loads(buf_str(&answer), 0, NULL);
    digest = json_string_value(json_object_get(json_object_get(root, "Descriptor"), "digest"));
    if (digest != NULL) {
        to->name = arena_printf(a, "%s@%s", to->asked, digest);
        take_platforms(a, json_object_get(root, "Platforms"), to);
    }
    *ret_reason = failure_reason(a, rc, root);
    json_decref(root);
    curl_slist_free_all(headers);
    curl_easy_cleanup(curl);
    return to->name[0] != '\0';
}

/* Returns the tasks' registry credentials, else the operator's own, which serve this lookup only
 * and go nowhere else. */
static const char *credentials(struct ctl *c, const Skep__ContainerSpec *k, struct err *e)
{
    const char *own = "";

    if (k->registry_auth[0] != '\0')
        return k->registry_auth;
    if (registry_auth_read(c, k->image, &own, e) < 0)
        return "";
    *e = (struct err){ 0 };
    return own;
}

static void say_unresolved(const struct ctl *c, const char *image, const char *reason,
                           const struct err *credentials_error)
{
    if (reason == NULL)
        (void)fprintf(
            c->err,
            "No Docker engine answers on this host, so nobody looks up what %s stands for "
            "now: nodes pull it for themselves, and running tasks keep what they have. "
            "Run ctl where an engine is.\n",
            image);
    else
        (void)fprintf(c->err,
                      "image %s could not be accessed on a registry to record its digest. Each "
                      "node will access it independently, possibly leading to different nodes "
                      "running different versions of the image. %s\n",
                      image, reason);
    if (reason != NULL && credentials_error->code != 0)
        (void)fprintf(c->err, "The lookup used no credentials: %s\n", credentials_error->message);
}

/* Fills in name and platforms if the image was built in the cluster or pushed into it. */
static bool ask_cluster(struct ctl *c, struct image *to)
{
    struct cluster_image found;

    if (c->client == NULL || image_find(ctl_context(c), to->asked, &found, NULL) < 0)
        return false;
    to->name = found.reference;
    to->platforms = arena_dup(&c->arena, &found.platform, sizeof(Skep__Platform *));
    to->platform_count = 1;
    return true;
}

const struct image *image_resolve(struct images *known, struct ctl *c, const Skep__ContainerSpec *k)
{
    struct image *image = known->first;
    struct err e = { 0 };

    while (image != NULL && strcmp(image->asked, k->image) != 0)
        image = image->next;
    if (image == NULL) {
        image = ARENA_NEW(&c->arena, struct image);
        *image = (struct image){ .next = known->first, .asked = k->image, .name = "" };
        known->first = image;
        if (ask_cluster(c, image))
            return image;
        if (strchr(k->image, '@') != NULL)
            image->name = k->image;
        else if (!ask_engine(&c->arena, credentials(c, k, &e), image, &image->reason) &&
                 !known->quiet)
            say_unresolved(c, k->image, image->reason, &e);
    }
    return image->name[0] != '\0' ? image : NULL;
}

void image_put(const struct image *image, struct arena *a, Skep__TaskSpec *task)
{
    task->container->image = arena_strdup(a, image->name);
    task->placement->platforms = image->platforms;
    task->placement->n_platforms = image->platform_count;
}
