#include "managerd/https/dns/lexicon.h"

#include <ctype.h>
#include <jansson.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/spawn.h"
#include "managerd/images/logins/helper.h"
#include "managerd/model/dns_names.h"

enum {
    CALL_S_MAX = 30,
    OUTPUT_BYTES_MAX = 1 << 20,
    EXIT_USAGE = 2,
};

/* Debian 13 has no package, so there it comes from pipx. */
static const char *find_program(struct err *e)
{
    static const char *const paths[] = { "/usr/local/bin/lexicon", "/usr/bin/lexicon" };

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        if (access(paths[i], X_OK) == 0)
            return paths[i];
    }
    (void)err_set(e, ERR_NOT_FOUND,
                  "lexicon is not installed; on every manager, run 'apt install lexicon "
                  "python3-dnspython', or on Debian 13 'apt install pipx' and 'pipx install "
                  "--global dns-lexicon[full]'");
    return NULL;
}

int lexicon_check_installed(const char *provider, struct err *e)
{
    const char *program = find_program(e);

    if (program == NULL)
        return -ERR_NOT_FOUND;
    if (strcmp(provider, "ddns") == 0 && strcmp(program, "/usr/bin/lexicon") == 0 &&
        access("/usr/lib/python3/dist-packages/dns", F_OK) < 0)
        return err_set(e, ERR_NOT_FOUND,
                       "the provider ddns needs a module; run 'apt install python3-dnspython' on "
                       "every manager");
    return 0;
}

/* ---- running ---- */

static const char *const *environment(const struct provider *p)
{
    /* lexicon would download the list of public suffixes on every start. These two proxies are no
     * URLs, so that it contacts nobody and takes the list on this host. */
    static const char *const fixed[] = { HELPER_PATH, "https://publicsuffix.org_proxy=/",
                                         "https://raw.githubusercontent.com_proxy=/",
                                         "TLDEXTRACT_CACHE_PATH=", "PYTHONDONTWRITEBYTECODE=1" };
    const Skep__DnsSettings *d = p->settings;
    const char **env = arena_array(p->arena, ARRAY_LEN(fixed) + d->n_env + 1, sizeof(*env));

    memcpy(env, fixed, sizeof(fixed));
    for (size_t i = 0; i < d->n_env; i++)
        env[ARRAY_LEN(fixed) + i] =
            arena_printf(p->arena, "%s=%s", d->env[i]->key, d->env[i]->value);
    env[ARRAY_LEN(fixed) + d->n_env] = NULL;
    return env;
}

/* lexicon does not translate these two names into the providers' spellings. */
static const char *spell_name(const struct provider *p, const char *name, const char *zone)
{
    if (strcmp(p->settings->provider, "route53") == 0 && name[0] == '*')
        return arena_printf(p->arena, "\\052%s", name + 1);
    return strcmp(p->settings->provider, "gandi") == 0 && strcmp(name, zone) == 0 ? "@" : name;
}

static int run_program(const struct provider *p, const struct provider_call *call,
                       struct spawn_watch *w, struct child *ret_child, struct err *e)
{
    static const char *const actions[] = {
        [PROVIDER_LIST] = "list", [PROVIDER_CREATE] = "create", [PROVIDER_DELETE] = "delete"
    };
    const char *zone = dns_settings_zone(p->settings, call->name);
    /* clang-format off */
    const char *const argv[] = {
        find_program(e), "--config-dir=/usr/share", arena_printf(p->arena, "--delegated=%s", zone),
        p->settings->provider, actions[call->action], zone, call->type,
        "--output=JSON", "--log_level=CRITICAL",
        arena_printf(p->arena, "--name=%s", spell_name(p, call->name, zone)),
        arena_printf(p->arena, "--ttl=%u", dns_settings_ttl_s(p->settings)),
        call->value != NULL ? arena_printf(p->arena, "--content=%s", call->value) : NULL, NULL,
    };
    /* clang-format on */
    const struct spawn s = { .argv = argv,
                             .env = environment(p),
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_PIPE },
                             .own_group = true };

    if (argv[0] == NULL)
        return -ERR_NOT_FOUND;
    w->deadline_ms = clock_now_ms() + CALL_S_MAX * UINT64_C(1000);
    int rc = spawn_run(&s, w, ret_child, e);

    if (rc == -ERR_TIMEOUT)
        return err_set(e, ERR_TIMEOUT, "the provider has not answered within %d s", CALL_S_MAX);
    return rc < 0 ? err_wrap(e, rc, "lexicon") : 0;
}

static void add_value(struct arena *a, const json_t *content, struct provider_answer *answer)
{
    const char *text = json_string_value(content);

    /* A record of the provider's own kind has no text. */
    (void)provider_add_value(a, text != NULL ? text : "an alias", answer);
}

static struct provider_answer read_answer(struct arena *a, const struct provider_call *call,
                                          const char *output)
{
    const char *last = output + strlen(output);
    struct provider_answer answer = { 0 };

    /* Some providers print other lines first. */
    while (last > output && (last[-1] != '\n' || *last == '\0'))
        last--;
    json_t *result = json_loads(last, JSON_DECODE_ANY, NULL);

    if (call->action == PROVIDER_LIST && !json_is_array(result))
        answer.error = "lexicon has printed no list of records";
    else if (call->action == PROVIDER_CREATE && json_is_false(result))
        answer.error = "the provider has refused the record";
    for (size_t i = 0; call->action == PROVIDER_LIST && i < json_array_size(result); i++) {
        const json_t *content = json_object_get(json_array_get(result, i), "content");

        if (json_array_size(content) == 0)
            add_value(a, content, &answer);
        for (size_t k = 0; k < json_array_size(content); k++)
            add_value(a, json_array_get(content, k), &answer);
    }
    /* The other types would overwrite it in turn. */
    if (answer.count > 0 && strcmp(call->type, "A") == 0) {
        answer.traits = MESSAGE_NEW(a, dns_traits);
        answer.traits->ttl_seconds =
            (uint32_t)json_integer_value(json_object_get(json_array_get(result, 0), "ttl"));
    }
    json_decref(result);
    return answer;
}

#define BAD_TOKEN                                                                                  \
    "LEXICON_DDNS_AUTH_TOKEN must be ALGORITHM:NAME:SECRET of a TSIG key, such as "                \
    "hmac-sha256:skep:c2VjcmV0"
#define BAD_SERVER "LEXICON_DDNS_DDNS_SERVER must be the IP address of the zone's primary server"
#define NO_SERVER                                                                                  \
    "the name server does not answer; check LEXICON_DDNS_DDNS_SERVER, and that the managers "      \
    "reach its TCP port 53"

/* The provider ddns checks nothing, so its errors are Python's. Returns NULL for an unknown one. */
static const char *explain_ddns(const char *errors)
{
    static const char *const causes[][2] = {
        { "ConnectionRefusedError", NO_SERVER },
        { "No route to host", NO_SERVER },
        { "Network is unreachable", NO_SERVER },
        { "dns.exception.Timeout", NO_SERVER },
        { "dns.tsig.PeerBadTime", "the name server's clock differs from the leader's" },
        { "dns.tsig.PeerBad",
          "the name server does not accept the key in LEXICON_DDNS_AUTH_TOKEN" },
        { "--ddns-server", BAD_SERVER },
        { "af_for_address", BAD_SERVER },
        { "values to unpack", BAD_TOKEN },
        { "has no attribute 'split'", BAD_TOKEN },
        { "binascii.Error", BAD_TOKEN },
        { "KeyError: <DNS name", BAD_TOKEN }, /* of the algorithm */
    };

    for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
        if (strstr(errors, causes[i][0]) != NULL)
            return causes[i][1];
    }
    return NULL;
}

const char *lexicon_explain(const struct provider *p, int status, const char *errors)
{
    const char *cause = strcmp(p->settings->provider, "ddns") == 0 ? explain_ddns(errors) : NULL;

    if (status == EXIT_USAGE && strstr(errors, "invalid choice") != NULL)
        return arena_printf(p->arena, "'lexicon --help' lists no provider %s",
                            p->settings->provider);
    /* Its own advice names the package of another project. */
    if (strstr(errors, "extra dependencies that are missing") != NULL)
        return arena_printf(p->arena,
                            "lexicon lacks a Python module for %s; on every manager, install it "
                            "(python3-boto3 for route53, python3-zeep for gransy)",
                            p->settings->provider);
    /* Debian's newer tldextract has no list of its own, and only recommends this package. */
    if (strstr(errors, ".tld_set_snapshot") != NULL)
        return "lexicon lacks the list of public suffixes; run 'apt install publicsuffix' on every "
               "manager";
    if (cause != NULL)
        return cause;
    if (strcmp(p->settings->provider, "gandi") == 0 &&
        (strstr(errors, "401 Client") || strstr(errors, "403 Client") || strstr(errors, "xmlrpc")))
        return arena_printf(p->arena,
                            "Gandi's tokens need lexicon 3.18 and LEXICON_GANDI_API_PROTOCOL=rest; "
                            "lexicon has failed: %s",
                            provider_quote(p, errors));
    return arena_printf(p->arena, "lexicon has failed: %s", provider_quote(p, errors));
}

struct provider_answer lexicon_call(const struct provider *p, const struct provider_call *call)
{
    CLEANUP_BUF struct buf output = BUF_INIT(OUTPUT_BYTES_MAX), errors = BUF_INIT(OUTPUT_BYTES_MAX);
    struct spawn_watch w = { .cancel_fd = p->cancel_fd, .output = &output, .errors = &errors };
    struct child child = { 0 };
    struct err e = { 0 };
    int rc = lexicon_check_installed(p->settings->provider, &e);

    if (rc == 0)
        rc = run_program(p, call, &w, &child, &e);
    if (rc < 0)
        return (struct provider_answer){ .error = arena_strdup(p->arena, e.message) };
    if (child.status == 0)
        return read_answer(p->arena, call, buf_str(&output));
    return (struct provider_answer){ .error = lexicon_explain(p, child.status, buf_str(&errors)) };
}

const char *lexicon_unknown_variable(const struct provider *p)
{
    CLEANUP_BUF struct buf help = BUF_INIT(OUTPUT_BYTES_MAX);
    const char *const argv[] = { find_program(NULL), p->settings->provider, "--help", NULL };
    const struct spawn s = { .argv = argv,
                             .env = environment(p),
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL },
                             .own_group = true };
    struct spawn_watch w = { .cancel_fd = p->cancel_fd,
                             .output = &help,
                             .deadline_ms = clock_now_ms() + CALL_S_MAX * UINT64_C(1000) };
    struct child child = { 0 };

    if (argv[0] == NULL || spawn_run(&s, &w, &child, NULL) < 0 || child.status != 0)
        return NULL;
    char *options = arena_strdup(p->arena, buf_str(&help));

    for (char *c = options; *c != '\0'; c++)
        *c = (char)(*c == '-' ? '_' : *c == '\n' ? ' ' : toupper((unsigned char)*c));
    for (size_t i = 0; i < p->settings->n_env; i++) {
        const char *key = p->settings->env[i]->key;
        size_t prefix = strlen("LEXICON__") + strlen(p->settings->provider);

        if (strcmp(key, DNS_TTL_VARIABLE) != 0 &&
            strstr(options, arena_printf(p->arena, " __%s ", key + prefix)) == NULL)
            return key;
    }
    return NULL;
}
