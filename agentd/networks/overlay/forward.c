/* Keeps two rules in iptables' chain FORWARD that accept packets from and to the routers' links
 * (sk*), and keeps them behind the operator's rules. With Docker, those are in DOCKER-USER, which
 * Docker jumps to first: Skep's rules follow that jump. Without Docker, they are all of FORWARD:
 * Skep's rules come last, but before a closing rule that refuses everything (which stands for a
 * policy). Rules that were loaded in another order are moved. */
#include "agentd/networks/overlay/egress.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/overlay/names.h"
#include "common/buf.h"
#include "common/json_member.h"

#define PATTERN NAMES_HOST_LINK "*"
#define CHAIN "FORWARD"
#define OPERATORS "DOCKER-USER"
#define DOCKERS "DOCKER"
#define COMMENT "skep"

enum { TEXT_BYTES_MAX = 1 << 20 };

/* Match keys of the two rules, in order: from the links, to the links. */
static const char *const keys[] = { "iifname", "oifname" };

struct rules { /* the rules of one chain, in order; borrowed */
    const json_t **items;
    size_t count;
    const char *family;
};

/* ---- reading ---- */

static bool has_chain(const json_t *all, const char *name)
{
    const json_t *item;
    size_t i;

    json_array_foreach(all, i, item)
    {
        if (strcmp(json_member_text(json_object_get(item, "chain"), "name"), name) == 0)
            return true;
    }
    return false;
}

static struct rules rules_of(const json_t *all, const char *family, const char *chain)
{
    struct rules r = { xcalloc(json_array_size(all) + 1, sizeof(*r.items)), 0, family };
    const json_t *item;
    size_t i;

    json_array_foreach(all, i, item)
    {
        const json_t *rule = json_object_get(item, "rule");

        if (rule != NULL && strcmp(json_member_text(rule, "chain"), chain) == 0)
            r.items[r.count++] = rule;
    }
    return r;
}

/* Finds the first statement of this name in a rule; NULL = none. */
static const json_t *statement(const json_t *rule, const char *name)
{
    const json_t *part, *found = NULL;
    size_t i;

    json_array_foreach(json_object_get(rule, "expr"), i, part)
    {
        if (found == NULL)
            found = json_object_get(part, name);
    }
    return found;
}

/* Returns the chain that the rule jumps to, or "". */
static const char *target(const json_t *rule)
{
    const json_t *jump = statement(rule, "jump");

    return json_member_text(jump != NULL ? jump : statement(rule, "goto"), "target");
}

/* Tells whether a rule is `iifname "sk*" [counter] accept` with nothing else but the given number
 * of iptables extensions. */
static bool accepts(const json_t *rule, const char *key, size_t extensions)
{
    const json_t *match = statement(rule, "match");
    size_t parts = json_array_size(json_object_get(rule, "expr"));

    return strcmp(json_member_text(json_object_get(json_object_get(match, "left"), "meta"), "key"),
                  key) == 0 &&
           strcmp(json_member_text(match, "right"), PATTERN) == 0 &&
           statement(rule, "accept") != NULL &&
           (extensions == 0) == (statement(rule, "xt") == NULL) &&
           parts == 2 + extensions + (size_t)(statement(rule, "counter") != NULL);
}

/* Tells whether Skep made a rule: it has the comment "skep", or an iptables comment, whose text nft
 * does not show. Rules get the latter when iptables saves and restores them. */
static bool is_ours(const json_t *rule)
{
    const char *extension = json_member_text(statement(rule, "xt"), "name");

    return strcmp(json_member_text(rule, "comment"), COMMENT) == 0 ||
           ((extension[0] == '\0' || strcmp(extension, "comment") == 0) &&
            (accepts(rule, keys[0], 1) || accepts(rule, keys[1], 1)));
}

/* Tells whether a rule drops or rejects every packet. Older versions of nft do not name iptables'
 * REJECT. */
static bool refuses_all(const json_t *rule)
{
    const json_t *extension = statement(rule, "xt");
    bool refuses = statement(rule, "drop") != NULL || statement(rule, "reject") != NULL ||
                   json_is_null(extension) ||
                   strcmp(json_member_text(extension, "name"), "REJECT") == 0;

    return refuses && json_array_size(json_object_get(rule, "expr")) ==
                          1 + (size_t)(statement(rule, "counter") != NULL);
}

/* Finds the two rules without a comment that agents of version 0.1.0 put before the operator's.
 * Hosts that saved their iptables rules since load them at every boot. */
static bool is_old(const struct rules *r, size_t i)
{
    size_t first = i > 0 && accepts(r->items[i], keys[0], 0) ? i - 1 : i;

    return strcmp(r->family, "ip") == 0 && first + 1 < r->count &&
           accepts(r->items[first], keys[1], 0) && accepts(r->items[first + 1], keys[0], 0) &&
           !is_ours(r->items[first]) && !is_ours(r->items[first + 1]);
}

/* ---- the right place ---- */

/* Tells whether our rule follows the last jump to DOCKER-USER. Between them may only be rules that
 * Docker inserted later and that accept packets. */
static bool follows(const struct rules *r, size_t ours)
{
    size_t i = ours;

    while (i-- > 0) {
        const char *to = target(r->items[i]);

        if (strcmp(to, OPERATORS) == 0)
            break;
        if (!is_ours(r->items[i]) && statement(r->items[i], "accept") == NULL &&
            strncmp(to, DOCKERS, strlen(DOCKERS)) != 0)
            return false;
    }
    while (++ours < r->count)
        if (strcmp(target(r->items[ours]), OPERATORS) == 0)
            return false;
    return i < r->count;
}

/* Returns the last rule that is not Skep's if it refuses every packet, else NULL. */
static const json_t *closing_rule(const struct rules *r)
{
    size_t i = r->count;

    while (i > 0 && is_ours(r->items[i - 1]))
        i--;
    return i > 0 && refuses_all(r->items[i - 1]) ? r->items[i - 1] : NULL;
}

/* Tells whether Skep's rule comes after all others except the closing rule. */
static bool is_last(const struct rules *r, size_t ours)
{
    size_t behind = 0;

    for (size_t i = ours + 1; i < r->count; i++)
        behind += !is_ours(r->items[i]);
    return behind == (size_t)(closing_rule(r) != NULL);
}

/* Returns what is wrong with Skep's rules, or NULL. */
static const char *problem_of(const struct rules *r, const struct rules *operators, bool docker)
{
    size_t found[ARRAY_LEN(keys)] = { 0 }, ours = 0;
    bool misplaced = false;

    for (size_t i = 0; i < r->count; i++) {
        misplaced |= is_old(r, i);
        if (!is_ours(r->items[i]))
            continue;
        ours++;
        misplaced |= docker ? !follows(r, i) : !is_last(r, i);
        for (size_t k = 0; k < ARRAY_LEN(keys); k++)
            found[k] += accepts(r->items[i], keys[k], 0);
    }
    for (size_t i = 0; i < operators->count; i++)
        misplaced |= is_old(operators, i);
    if (misplaced)
        return "differs: not where the operator's rules come first";
    if (found[0] == 0 || found[1] == 0)
        return "missing";
    return ours > ARRAY_LEN(keys) ? "differs: more than once" : NULL;
}

/* ---- writing ---- */

static json_int_t handle_of(const json_t *rule)
{
    return json_integer_value(json_object_get(rule, "handle"));
}

static int write_removal(struct buf *text, const struct rules *forward,
                         const struct rules *operators)
{
    int rc = 0;

    for (size_t i = 0; i < forward->count && rc == 0; i++)
        if (is_ours(forward->items[i]) || is_old(forward, i))
            rc = buf_printf(text, "delete rule %s filter " CHAIN " handle %lld\n", forward->family,
                            (long long)handle_of(forward->items[i]));
    for (size_t i = 0; i < operators->count && rc == 0; i++)
        if (is_old(operators, i))
            rc = buf_printf(text, "delete rule %s filter " OPERATORS " handle %lld\n",
                            operators->family, (long long)handle_of(operators->items[i]));
    return rc;
}

static int write_rules(struct buf *text, const struct rules *r, bool docker)
{
    const json_t *jump = NULL, *closing = docker ? NULL : closing_rule(r);
    char place[48] = "";
    int rc = 0;

    for (size_t i = 0; docker && i < r->count; i++)
        if (strcmp(target(r->items[i]), OPERATORS) == 0)
            jump = r->items[i];
    if (jump != NULL || closing != NULL)
        (void)snprintf(place, sizeof(place), "handle %lld",
                       (long long)handle_of(jump != NULL ? jump : closing));
    for (size_t k = 0; k < ARRAY_LEN(keys) && rc == 0; k++)
        rc = buf_printf(text,
                        "%s rule %s filter " CHAIN " %s %s \"" PATTERN
                        "\" counter accept comment \"" COMMENT "\"\n",
                        jump != NULL || (!docker && closing == NULL) ? "add" : "insert", r->family,
                        place, keys[k]);
    if (docker && jump == NULL && rc == 0) /* somebody flushed FORWARD: restore Docker's jump */
        rc = buf_printf(text, "insert rule %s filter " CHAIN " counter jump " OPERATORS "\n",
                        r->family);
    return rc;
}

int forward_check(struct nft *nft, const char *family, struct differences *d, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(TEXT_BYTES_MAX);
    json_t *all = NULL;
    int rc = nft_dump_family(nft, family, "filter", &all, e);

    if (rc == -ERR_NOT_FOUND)
        return 0;
    if (rc < 0)
        return err_wrap(e, rc, "%stables' table filter", family);
    struct rules forward = rules_of(all, family, CHAIN),
                 operators = rules_of(all, family, OPERATORS);
    bool docker = has_chain(all, OPERATORS);
    const char *problem = has_chain(all, CHAIN) ? problem_of(&forward, &operators, docker) : NULL;
    if (problem != NULL) {
        differences_add(d, strcmp(family, "ip") == 0 ? "iptables" : "ip6tables", problem,
                        "rules for " NAMES_HOST_LINK "+ in " CHAIN);
        rc = write_removal(&text, &forward, &operators);
        if (rc == 0)
            rc = write_rules(&text, &forward, docker);
        if (rc == 0 && d->repair)
            rc = nft_apply(nft, buf_str(&text), e);
    }
    free(forward.items);
    free(operators.items);
    json_decref(all);
    return rc < 0 ? err_wrap(e, rc, "%stables' chain " CHAIN, family) : 0;
}

void forward_remove(struct nft *nft, const char *family)
{
    CLEANUP_BUF struct buf text = BUF_INIT(TEXT_BYTES_MAX);
    json_t *all = NULL;

    if (nft_dump_family(nft, family, "filter", &all, NULL) < 0)
        return;
    struct rules forward = rules_of(all, family, CHAIN),
                 operators = rules_of(all, family, OPERATORS);
    int rc = write_removal(&text, &forward, &operators);
    free(forward.items);
    free(operators.items);
    json_decref(all);
    if (rc == 0 && text.size > 0 && nft_apply(nft, buf_str(&text), NULL) < 0)
        return; /* a rule whose devices are gone does no harm */
}
