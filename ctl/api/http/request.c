/* Parses a request target into version, path and query parameters. Pure. */
#include "ctl/api/http/api.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "ctl/json/size.h"

static int hex_digit(char c)
{
    return c >= '0' && c <= '9'   ? c - '0'
           : c >= 'a' && c <= 'f' ? c - 'a' + 10
           : c >= 'A' && c <= 'F' ? c - 'A' + 10
                                  : -1;
}

/* Decodes percent-encoded text. plus: '+' means a space, as in query parameters. */
static int decode(struct arena *a, const char *text, size_t size, bool plus, char **ret,
                  struct err *e)
{
    char *out = arena_alloc(a, size + 1);
    size_t n = 0;

    for (size_t i = 0; i < size; i++) {
        int high, low;

        if (text[i] != '%') {
            out[n++] = plus && text[i] == '+' ? ' ' : text[i];
            continue;
        }
        high = i + 2 < size ? hex_digit(text[i + 1]) : -1;
        low = i + 2 < size ? hex_digit(text[i + 2]) : -1;
        if (high < 0 || low < 0)
            return err_set(e, ERR_INVALID, "invalid URL escape \"%.3s\"", text + i);
        if (high == 0 && low == 0)
            return err_set(e, ERR_INVALID, "invalid URL escape \"%%00\"");
        out[n++] = (char)(high * 16 + low);
        i += 2;
    }
    out[n] = '\0';
    *ret = out;
    return 0;
}

/* Parses "v1.41" as 41. Returns false when text is not a version. */
static bool parse_version(const char *text, size_t size, uint64_t *ret)
{
    char number[8];

    if (size < 4 || size - 3 >= sizeof(number) || strncmp(text, "v1.", 3) != 0)
        return false;
    memcpy(number, text + 3, size - 3);
    number[size - 3] = '\0';
    return text_parse_u64(number, ret, NULL) == 0;
}

static int check_version(uint64_t minor, struct err *e)
{
    if (minor > API_VERSION_MAX)
        return err_set(e, ERR_INVALID,
                       "client version 1.%" PRIu64
                       " is too new. Maximum supported API version is 1.%d",
                       minor, API_VERSION_MAX);
    if (minor < API_VERSION_MIN)
        return err_set(e, ERR_INVALID,
                       "client version 1.%" PRIu64
                       " is too old. Minimum supported API version is 1.%d, please upgrade your "
                       "client to a newer version",
                       minor, API_VERSION_MIN);
    return 0;
}

static int parse_path(struct api_request *r, const char *path, size_t size, struct err *e)
{
    const char *end = path + size;

    while (path < end) {
        const char *slash = memchr(path, '/', (size_t)(end - path));
        size_t length = (size_t)((slash != NULL ? slash : end) - path);
        char *segment = NULL;
        int rc = decode(r->c->arena, path, length, false, &segment, e);

        if (rc < 0)
            return rc;
        if (strcmp(segment, "..") == 0 || strcmp(segment, ".") == 0)
            return err_set(e, ERR_INVALID, "invalid path: \"%s\" names nothing here", segment);
        if (r->path.count == API_SEGMENTS_MAX)
            return err_set(e, ERR_INVALID, "invalid path: more than %d parts", API_SEGMENTS_MAX);
        if (segment[0] != '\0')
            strings_add(r->c->arena, &r->path, segment);
        path += length + 1;
    }
    return 0;
}

static int parse_params(struct api_request *r, const char *text, struct err *e)
{
    r->params = arena_array(r->c->arena, API_PARAMS_MAX, sizeof(*r->params));
    while (text[0] != '\0') {
        size_t size = strcspn(text, "&");
        const char *equals = memchr(text, '=', size);
        size_t name_size = equals != NULL ? (size_t)(equals - text) : size;
        char *name = NULL, *value = NULL;
        int rc = decode(r->c->arena, text, name_size, true, &name, e);

        if (rc == 0 && equals != NULL)
            rc = decode(r->c->arena, equals + 1, size - name_size - 1, true, &value, e);
        if (rc < 0)
            return rc;
        if (r->param_count == API_PARAMS_MAX)
            return err_set(e, ERR_INVALID, "more than %d parameters", API_PARAMS_MAX);
        if (name[0] != '\0')
            r->params[r->param_count++] = (struct api_param){ name, value != NULL ? value : "" };
        text += size + (text[size] == '&');
    }
    return 0;
}

/* Strips a prefix like "/node/w3" into r->node; the rest of the path is for that node's engine. */
static int take_node(struct api_request *r, const char **uri, struct err *e)
{
    const char *name = *uri + strlen("/node/");
    size_t size;
    char *node = NULL;
    int rc;

    if (strncmp(*uri, "/node/", strlen("/node/")) != 0)
        return 0;
    size = strcspn(name, "/?#");
    rc = decode(r->c->arena, name, size, false, &node, e);
    if (rc == 0 && (node[0] == '\0' || name[size] != '/'))
        return err_set(e, ERR_INVALID, "invalid path: write /node/NAME/ and what is asked of it");
    r->node = node;
    *uri = name + size;
    return rc;
}

/* Skips the "http://host" that clients send when they take this server for a proxy. */
static const char *skip_host(const char *uri)
{
    static const char scheme[] = "http://";

    if (strncmp(uri, scheme, strlen(scheme)) != 0)
        return uri;
    uri += strlen(scheme);
    return uri + strcspn(uri, "/");
}

int api_request_parse(struct api_request *r, const char *uri, struct err *e)
{
    const char *slash, *params;
    uint64_t minor = API_VERSION_MAX;
    size_t path_size;

    uri = skip_host(uri);
    int rc =
        uri[0] == '/' ? take_node(r, &uri, e) : err_set(e, ERR_INVALID, "invalid request target");

    if (rc < 0)
        return rc;
    path_size = strcspn(uri, "?#");
    if (uri[path_size] == '#') /* an engine would take the rest for part of the path */
        return err_set(e, ERR_INVALID, "invalid path: write \"#\" as %%23");
    params = uri[path_size] == '?' ? uri + path_size + 1 : "";
    slash = memchr(uri + 1, '/', path_size - 1);
    r->tail = arena_strdup(r->c->arena, uri);
    if (slash != NULL && parse_version(uri + 1, (size_t)(slash - uri) - 1, &minor)) {
        rc = check_version(minor, e);
        r->tail += slash - uri;
        path_size -= (size_t)(slash - uri);
        uri = slash;
    }
    r->version = (uint32_t)minor;
    if (rc == 0)
        rc = parse_path(r, uri, path_size, e);
    return rc < 0 ? rc : parse_params(r, params, e);
}

const char *api_param(const struct api_request *r, const char *name)
{
    for (size_t i = 0; i < r->param_count; i++) {
        if (strcmp(r->params[i].name, name) == 0)
            return r->params[i].value;
    }
    return "";
}

bool api_param_true(const struct api_request *r, const char *name)
{
    static const char *const no[] = { "", "0", "no", "false", "none" };
    const char *value = api_param(r, name);

    for (size_t i = 0; i < ARRAY_LEN(no); i++) {
        if (strcasecmp(value, no[i]) == 0)
            return false;
    }
    return true;
}

int api_param_version(const struct api_request *r, const char *what, uint64_t *ret, struct err *e)
{
    const char *value = api_param(r, "version");

    if (text_parse_u64(value, ret, NULL) < 0)
        return err_set(
            e, ERR_INVALID,
            "invalid %s version '%.40s': strconv.ParseUint: parsing \"%.40s\": invalid syntax",
            what, value, value);
    return 0;
}

int api_body(const struct api_request *r, json_t **ret, struct err *e)
{
    json_error_t where;
    json_t *body;

    if (r->body_size == 0)
        return err_set(e, ERR_INVALID, "got EOF while reading request body");
    int rc = json_check_size(r->body, r->body_size, e);

    if (rc < 0)
        return rc;
    body = json_loadb(r->body, r->body_size, 0, &where);
    if (body == NULL)
        return err_set(e, ERR_INVALID, "invalid JSON: %.160s near byte %d", where.text,
                       where.position);
    if (!json_is_object(body)) {
        json_decref(body);
        return err_set(e, ERR_INVALID, "invalid JSON: the body is no object");
    }
    *ret = body;
    return 0;
}
