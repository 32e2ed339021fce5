/* Implements `token create`, `ls` and `revoke`: manages limited join tokens. */
#include <inttypes.h>
#include <string.h>

#include "common/id.h"
#include "common/model/limited_token.h"
#include "common/random.h"
#include "common/tls/crypto.h"
#include "common/model/token.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/swarm/swarm.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"

/* ---- create ---- */

static int read_options(struct ctl *c, Skep__TokenCreateRequest *body, struct err *e)
{
    const char *role = flags_string(c->flags, "role");
    int rc = 0;

    if (strcmp(role, "manager") == 0)
        body->role = SKEP__NODE_ROLE__ROLE_MANAGER;
    else if (strcmp(role, "worker") != 0)
        return err_set(e, ERR_INVALID, "unknown role %.40s: use worker or manager", role);
    body->description = arena_strdup(&c->arena, flags_string(c->flags, "description"));
    body->lifetime = flags_duration(c->flags, "expires");
    body->max_uses = flags_u64(c->flags, "uses");
    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "label"); i++)
        rc = parse_label(&c->arena, flags_list_at(c->flags, "label", i), &body->n_labels,
                         &body->labels, e);
    return rc;
}

/* Makes the token here, so that the managers get only its hash. */
static const char *make_token(struct arena *a, char *root_digest, Skep__TokenCreateRequest *body)
{
    char *text = arena_alloc(a, TOKEN_CHARS + 1);
    uint8_t random[TOKEN_SECRET_BYTES];

    random_bytes(random, sizeof(random));
    struct token token = token_make(root_digest, random);

    token_format(&token, text);
    body->hash = (ProtobufCBinaryData){ .len = SHA256_BYTES, .data = arena_alloc(a, SHA256_BYTES) };
    sha256_of(text, TOKEN_CHARS, body->hash.data);
    body->root_digest = root_digest;
    return text;
}

static struct id new_id(void)
{
    struct prng prng;
    uint64_t seed;

    random_bytes(&seed, sizeof(seed));
    prng_init(&prng, seed);
    return id_from_prng(&prng);
}

static int token_create(struct ctl *c)
{
    Skep__TokenCreateRequest body = SKEP__TOKEN_CREATE_REQUEST__INIT;
    Skep__Cluster *cluster = NULL;
    struct id id = new_id();
    struct err e = { 0 };
    int rc = read_options(c, &body, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = cluster_get(ctl_context(c), &cluster, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (cluster->root_ca == NULL || strlen(cluster->root_ca->digest) != TOKEN_DIGEST_CHARS)
        return ctl_fail(c, "this cluster has no root CA, so no host can join it");
    const char *token = make_token(&c->arena, cluster->root_ca->digest, &body);

    body.id = id.s;
    rc = context_send(ctl_context(c), METHOD(TOKEN_CREATE), &body.base, NULL, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (cluster->next_root_ca != NULL)
        (void)fprintf(c->err, "Warning: the root CA is being rotated. The token stops working when "
                              "the rotation ends.\n");
    if (flags_bool(c->flags, "quiet"))
        (void)fprintf(c->out, "%s\n", token);
    else
        (void)fprintf(c->out,
                      "Created token %.12s. It is shown only this once.\n"
                      "To add a %s to this swarm, run the following command:\n\n"
                      "    ctl swarm join --token %s %s\n\n",
                      id.s, flags_string(c->flags, "role"), token, swarm_join_address(c));
    return 0;
}

/* ---- revoke ---- */

static int revoke_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    Skep__TokenRevokeRequest body = SKEP__TOKEN_REVOKE_REQUEST__INIT;

    (void)ctx; /* each argument stands alone */
    body.ref = arena_strdup(&c->arena, ref);
    int rc = context_send(ctl_context(c), METHOD(TOKEN_REVOKE), &body.base, NULL, e);

    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return rc;
}

static int token_revoke(struct ctl *c)
{
    return ctl_client(c) != NULL ? ctl_each(c, revoke_one, NULL) : CMD_EXIT_FAILED;
}

/* ---- ls ---- */

static const struct column columns[] = {
    { "ID", "ID" },
    { "Role", "ROLE" },
    { "Status", "STATUS" },
    { "Uses", "USES" },
    { "ExpiresAt", "EXPIRES" },
    { "CreatedAt", "CREATED" },
    { "Labels", "LABELS" },
    { "Description", "DESCRIPTION" },
    { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.ID}}\t{{.Role}}\t{{.Status}}\t{{.Uses}}\t{{.ExpiresAt}}\t{{.Labels}}\t"
             "{{.Description}}",
    .raw = "id: {{.ID}}\nrole: {{.Role}}\nstatus: {{.Status}}\nuses: {{.Uses}}\n"
           "expires_at: {{.ExpiresAt}}\ncreated_at: {{.CreatedAt}}\nlabels: {{.Labels}}\n"
           "description: {{.Description}}\n",
};

static json_t *row(struct ctl *c, const Skep__LimitedToken *t)
{
    struct arena *a = &c->arena;
    const char *uses = t->max_uses != 0
                           ? arena_printf(a, "%" PRIu64 "/%" PRIu64, t->uses, t->max_uses)
                           : arena_printf(a, "%" PRIu64, t->uses);
    json_t *o =
        json_pack("{ssssssssssss}", "ID", id_short(a, t->id), "Role",
                  t->role == SKEP__NODE_ROLE__ROLE_MANAGER ? "manager" : "worker", "Status",
                  limited_state_text(limited_token_state(t, c->now_ns)), "Uses", uses, "ExpiresAt",
                  time_or_never(a, t->expires_at), "CreatedAt", time_or_never(a, t->created_at));

    (void)json_object_set_new(o, "Labels",
                              json_string(terminal_line(a, kv_text(a, t->n_labels, t->labels))));
    (void)json_object_set_new(o, "Description", json_string(terminal_line(a, t->description)));
    return o;
}

static int token_ls(struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = cluster_get(ctl_context(c), &cluster, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    for (size_t i = 0; i < cluster->n_limited_tokens; i++)
        (void)json_array_append_new(rows, row(c, cluster->limited_tokens[i]));
    return output_rows(c, &listing, rows);
}

/* clang-format off */
const struct cmd command_token_create = {
    .name = "token create", .run = token_create,
    .summary = "Create a join token with labels, an expiry and a number of uses",
    .details = "The token is shown only once. Hosts use it like those of 'ctl swarm join-token'.",
    OPTIONS(STR("description", 0, NULL, NULL, "Note to show in ctl token ls", NULL),
            OPT("expires", FLAG_DURATION, "24h", "Time until the token expires; 0 for never"),
            LIST("label", 'l', NULL, "Label of each node that joins with the token (\"key=value\")", NULL),
            BOOL("quiet", 'q', "Only display the token"),
            STR("role", 0, NULL, "worker", "Role of the nodes (\"worker\", \"manager\")", "worker|manager"),
            OPT("uses", FLAG_U64, NULL, "Number of nodes that can join; 0 for no limit")),
};

const struct cmd command_token_ls = {
    .name = "token ls", .alias = "token list", .run = token_ls,
    .summary = "List the limited join tokens",
    OPTIONS(FLAG_FORMAT(""),
            BOOL("quiet", 'q', "Only display IDs")),
};

const struct cmd command_token_revoke = {
    .name = "token revoke", .alias = "token rm", .run = token_revoke, ARGS(1, CMD_ARGS_ANY, "ID [ID...]"),
    .complete = "token",
    .summary = "Revoke join tokens; their nodes stay",
};
/* clang-format on */
