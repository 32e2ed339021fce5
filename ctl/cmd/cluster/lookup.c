#include "ctl/cmd/cluster/lookup.h"

#include <string.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/model/node.h"
#include "ctl/client/contexts.h"
#include "ctl/client/tunnel.h"
#include "ctl/client/workstation.h"
#include "ctl/cmd/cluster/askpass.h"
#include "ctl/cmd/cluster/heartbeat.h"
#include "ctl/cmd/cluster/playbook.h"
#include "ctl/ops/redact.h"

/* Has a URL and a node's ID in each line. Earlier releases read only LOOKUP_FILE_HOSTS. */
#define FILE_IDS "node-ids"
/* Exists if the cache was first made without `cluster create`. */
#define FILE_KEEPS "keeps-settings"
#define FILE_VISIT "visit.ini"

enum {
    LIST_BYTES_MAX = 1 << 20,
    ANSWER_BYTES_MAX = 64 << 10,
    NODES_BYTES_MAX = 64 << 20,
    TEXT_WIDTH = 200,
    VISIT_MS = 120 * 1000, /* sshd gives a user as long to answer the questions of ssh */
};

/* ---- the context and its cache ---- */

struct lookup lookup_new(struct ctl *c, const char *context)
{
    return (struct lookup){ .c = c, .context = context, .roster.arena = &c->arena };
}

int lookup_name(struct lookup *l, const char *text, struct err *e)
{
    struct roster_host *h = NULL;
    int rc = roster_add(&l->roster, text, &h, e);

    if (rc == 0)
        h->named = true;
    return rc;
}

int lookup_read(const struct lookup *l, const char *file, struct strings *list, struct err *e)
{
    struct arena *a = &l->c->arena;
    CLEANUP_BUF struct buf text = BUF_INIT(LIST_BYTES_MAX);
    int rc = buf_read_file(&text, arena_printf(a, "%s/%s", l->folder, file), e);
    char *rest = arena_strdup(a, buf_str(&text));

    while (rc == 0 && rest != NULL) {
        const char *word = strsep(&rest, " \t\r\n");

        if (word[0] != '\0')
            strings_add(a, list, word);
    }
    return rc;
}

static const char *path_of(const struct lookup *l, const char *file)
{
    return arena_printf(&l->c->arena, "%s/%s", l->folder, file);
}

static int load_cache(struct lookup *l, struct err *e)
{
    struct strings urls = { 0 }, ids = { 0 };
    int rc = lookup_read(l, LOOKUP_FILE_HOSTS, &urls, e);

    l->keeps = rc == -ERR_NOT_FOUND || access(path_of(l, FILE_KEEPS), F_OK) == 0;
    if (rc == 0)
        rc = lookup_read(l, FILE_IDS, &ids, e);
    rc = rc == -ERR_NOT_FOUND ? 0 : rc;
    for (size_t i = 0; rc == 0 && i < urls.count; i++) {
        struct roster_host *h = NULL;

        rc = roster_add(&l->roster, urls.items[i], &h, e);
        if (rc < 0)
            return err_wrap(e, rc, "%s/" LOOKUP_FILE_HOSTS, l->folder);
        h->cached = true;
        for (size_t k = 0; k + 1 < ids.count; k += 2) {
            if (strcmp(ids.items[k], h->url) == 0)
                h->last_id = ids.items[k + 1];
        }
    }
    return rc;
}

/* A manager that is named for TLS takes SSH at the same address. */
static int load_context_host(struct lookup *l, const char *text, struct err *e)
{
    struct roster_host *h = NULL;
    struct ssh_address parts;

    if (!hosts_is_ssh(text)) {
        const char *scheme = strstr(text, "://");

        l->by_tls = true;
        if (hosts_parse_ssh(&l->c->arena, scheme != NULL ? scheme + 3 : text, &parts, NULL) < 0)
            return 0; /* a socket */
        text = parts.host;
    }
    int rc = roster_add(&l->roster, text, &h, e);

    if (rc == 0)
        h->in_context = true;
    return rc;
}

int lookup_open(struct lookup *l, struct err *e)
{
    struct saved_context saved = { 0 };
    int rc = contexts_load(&l->c->arena, l->context, &saved, e);

    if (rc == 0)
        rc = contexts_make_folder(&l->c->arena, l->context, &l->folder, e);
    if (rc == 0)
        rc = load_cache(l, e);
    for (size_t i = 0; rc == 0 && i < saved.hosts.count; i++)
        rc = load_context_host(l, saved.hosts.items[i], e);
    if (rc < 0)
        return rc;
    (void)fprintf(l->c->out, "Find the cluster's hosts\n");
    askpass_start(l->c);
    return lookup_visit(l, e);
}

static int write_lines(const struct lookup *l, const char *file, const struct strings *lines,
                       struct err *e)
{
    struct arena *a = &l->c->arena;

    return buf_replace_file(l->folder, file, arena_printf(a, "%s\n", strings_join(a, lines, "\n")),
                            e);
}

int lookup_save(const struct lookup *l, struct err *e)
{
    const struct roster_memory m = roster_remember(&l->roster);
    const struct saved_context context = { .name = l->context, .hosts = m.managers };
    int rc = write_lines(l, FILE_IDS, &m.ids, e);

    if (!l->keeps)
        (void)unlink(path_of(l, FILE_KEEPS));
    else if (rc == 0)
        rc = buf_replace_file(l->folder, FILE_KEEPS, "", e);
    if (rc == 0)
        rc = write_lines(l, LOOKUP_FILE_HOSTS, &m.urls, e);
    if (rc < 0 || l->by_tls || m.managers.count == 0)
        return rc;
    rc = contexts_save(&l->c->arena, &context, e);
    if (rc == 0 && l->c->tunnel != NULL)
        contexts_bind(&l->c->arena, l->context, l->c->tunnel->cluster);
    return rc;
}

/* ---- visits ---- */

/* A jump host's refusal comes before ssh's own last words. */
static const char *reason_in(struct arena *a, const char *errors)
{
    const char *reason = "the login gives no shell";

    for (char *rest = arena_strdup(a, errors); rest != NULL;) {
        const char *line = strsep(&rest, "\r\n");

        if (line[0] != '\0' && strstr(line, "by UNKNOWN port") == NULL)
            reason = line;
    }
    return redact_printable(a, reason, TEXT_WIDTH);
}

static int visit(struct arena *a, struct roster_host *h, struct err *e)
{
    CLEANUP_BUF struct buf output = BUF_INIT(ANSWER_BYTES_MAX);
    CLEANUP_BUF struct buf errors = BUF_INIT(ANSWER_BYTES_MAX);
    struct strings options = { 0 };
    struct child ssh;
    struct err why = { 0 };

    strings_add(a, &options, "-oConnectTimeout=10");
    strings_add(a, &options, "-oServerAliveCountMax=5");
    if (h->jump != NULL)
        strings_add(a, &options, arena_printf(a, "-oProxyJump=%s", h->jump));
    /* The account's own shell may be any. */
    const struct spawn s = { .argv = hosts_ssh_argv(a, &h->ssh, &options, "sh"),
                             .streams = { SPAWN_PIPE, SPAWN_PIPE, SPAWN_PIPE },
                             .input = roster_question };
    const struct spawn_watch w = { .deadline_ms = clock_now_ms() + VISIT_MS,
                                   .output = &output,
                                   .errors = &errors };
    int rc = spawn_run(&s, &w, &ssh, &why);

    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "ssh is not installed; %s", workstation_advice(TOOL_SSH));
    roster_note_answer(a, h, rc == 0 ? buf_str(&output) : "");
    h->error = reason_in(a, rc == 0 ? buf_str(&errors) : why.message);
    return 0;
}

static const char *inventory_line(struct arena *a, const struct roster_host *h)
{
    const char *line = arena_printf(a, "%s ansible_host=%s", h->name, h->ssh.host);

    if (h->ssh.user != NULL)
        line = arena_printf(a, "%s ansible_user=%s", line, h->ssh.user);
    if (h->ssh.port != NULL)
        line = arena_printf(a, "%s ansible_port=%s", line, h->ssh.port);
    if (h->jump != NULL)
        line = arena_printf(a, "%s ansible_ssh_common_args=-oProxyJump=%s", line, h->jump);
    return line;
}

/* A key, a port or a jump host may be set only in host_vars/, group_vars/ or ansible.cfg. After a
 * failure, the host keeps the error of ssh. */
static void visit_with_ansible(const struct lookup *l, struct roster_host *h)
{
    struct arena *a = &l->c->arena;
    const char *inventory = arena_printf(a, "%s/" FILE_VISIT, l->folder);
    /* Ansible would take the question's braces for a template. */
    const char *script =
        base64_encode(a, roster_question, strlen(roster_question), BASE64_STANDARD);
    const char *const argv[] = { "env",
                                 workstation_utf8(),
                                 "ANSIBLE_LOAD_CALLBACK_PLUGINS=false",
                                 "ANSIBLE_NOCOLOR=true",
                                 "ANSIBLE_SSH_CONTROL_PATH=none",
                                 "ansible",
                                 arena_printf(a, "--inventory=%s", inventory),
                                 "--module-name=raw",
                                 arena_printf(a, "--args=echo %s | base64 -d | sh", script),
                                 "skep",
                                 NULL };
    CLEANUP_BUF struct buf output = BUF_INIT(ANSWER_BYTES_MAX);
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL } };
    const struct spawn_watch w = { .deadline_ms = clock_now_ms() + VISIT_MS, .output = &output };
    struct child ansible;
    struct err e = { 0 };

    if (buf_replace_file(l->folder, FILE_VISIT,
                         arena_printf(a, "[skep]\n%s\n", inventory_line(a, h)), &e) == 0 &&
        spawn_run(&s, &w, &ansible, &e) == 0)
        roster_note_answer(a, h, buf_str(&output));
    (void)unlink(inventory);
    h->needs_ansible = h->answer != ROSTER_NO_LOGIN;
}

static int try_logins(const struct lookup *l, struct roster_host *h, struct err *e)
{
    struct heartbeat beat = { .out = l->c->out,
                              .step = arena_printf(&l->c->arena, "%s: Log in", h->url) };

    heartbeat_start(&beat);
    int rc = visit(&l->c->arena, h, e);

    /* ConnectTimeout runs while the user answers the questions about a jump host. */
    if (rc == 0 && h->answer == ROSTER_NO_LOGIN && beat.has_asked &&
        strstr(h->error, "timed out") != NULL)
        rc = visit(&l->c->arena, h, e);
    if (rc == 0 && h->answer == ROSTER_NO_LOGIN && (h->cached || h->named))
        visit_with_ansible(l, h);
    heartbeat_stop(&beat);
    return rc;
}

int lookup_visit(struct lookup *l, struct err *e)
{
    struct roster_host *h;
    int rc = 0;

    while (rc == 0 && (h = roster_next_visit(&l->roster)) != NULL) {
        rc = try_logins(l, h, e);
        if (rc == 0 && h->answer == ROSTER_NO_LOGIN)
            (void)fprintf(l->c->out, "  No login at %s%s%s\n", h->url,
                          h->jump != NULL ? " through " : "", h->jump != NULL ? h->jump : "");
    }
    return rc;
}

/* ---- the nodes ---- */

int lookup_connect(struct lookup *l, const struct strings *urls, struct err *e)
{
    struct ctl *c = l->c;
    const struct id cluster =
        c->tunnel != NULL ? c->tunnel->cluster : contexts_cluster(&c->arena, l->context);

    tunnel_close(TAKE_PTR(c->tunnel));
    return tunnel_open(&c->arena, urls, cluster, &c->tunnel, e);
}

int lookup_open_client(const struct lookup *l, struct err *e)
{
    struct ctl *c = l->c;
    const struct client_options o = { .host = c->tunnel->socket,
                                      .name = c->tunnel->host,
                                      .timeout_ns = flags_duration(c->globals, "timeout"),
                                      .any_manager = true };

    c->client = client_open(&o, e);
    return c->client != NULL ? 0 : -e->code;
}

static struct roster_node describe(struct arena *a, const Skep__Node *n)
{
    const Skep__ManagerStatus *m = n->manager;
    const char *address = m != NULL ? roster_ip(a, m->address) : "";
    struct roster_node d = {
        .id = id_from_str(n->id),
        .ready = node_is_ready(n),
        .down = node_is_down(n),
        .active = n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE,
        .manager = n->spec->desired_role == SKEP__NODE_ROLE__ROLE_MANAGER,
        .leader = m != NULL && m->leader,
        .unreachable = m != NULL && m->reachability == SKEP__REACHABILITY__REACHABILITY_UNREACHABLE,
        .created_at = n->meta != NULL ? n->meta->created_at : 0,
    };

    if (address[0] == '\0' && n->status != NULL)
        address = roster_ip(a, n->status->address);
    (void)snprintf(d.address, sizeof(d.address), "%s", address);
    (void)snprintf(d.name, sizeof(d.name), "%s",
                   node_name(n)[0] != '\0' ? redact_printable(a, node_name(n), TEXT_WIDTH) : n->id);
    return d;
}

/* Writes a struct err, and then the nodes. */
static void write_nodes(const void *options)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct objects nodes = { 0 };
    struct err e = { 0 };
    struct context c = { .client = client_open(options, &e), .arena = &a, .warnings = stderr };

    if (c.client != NULL && object_list(&c, SKEP__KIND__KIND_NODE, NULL, &nodes, &e) == 0)
        e = (struct err){ 0 };
    bool ok = fd_write_all(STDOUT_FILENO, &e, sizeof(e));

    for (size_t i = 0; ok && e.code == 0 && i < nodes.count; i++) {
        const Skep__Node *n = nodes.items[i]->node;

        if (n->spec != NULL && id_valid(n->id)) {
            const struct roster_node d = describe(&a, n);

            ok = fd_write_all(STDOUT_FILENO, &d, sizeof(d));
        }
    }
}

/* A client's threads would keep this process from opening another tunnel, so a child asks. */
static int list_nodes(struct lookup *l, struct err *e)
{
    const struct client_options o = { .host = l->c->tunnel->socket,
                                      .name = l->c->tunnel->host,
                                      .timeout_ns = flags_duration(l->c->globals, "timeout") };
    const struct spawn s = { .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_SAME }, .ctx = &o };
    CLEANUP_BUF struct buf answer = BUF_INIT(NODES_BYTES_MAX);
    struct roster *r = &l->roster;
    struct child child;
    int rc = spawn_function(&s, write_nodes, &child, e);

    if (rc < 0)
        return rc;
    rc = buf_read_all(&answer, child.pipes[STDOUT_FILENO], e);
    if (spawn_wait(&child) != 0 || rc < 0 || answer.size < sizeof(*e))
        return err_set(e, ERR_IO, "the process that lists the nodes has ended unexpectedly");
    memcpy(e, answer.data, sizeof(*e));
    r->node_count = (answer.size - sizeof(*e)) / sizeof(*r->nodes);
    r->nodes = arena_array(r->arena, r->node_count + 1, sizeof(*r->nodes));
    memcpy(r->nodes, answer.data + sizeof(*e), r->node_count * sizeof(*r->nodes));
    return -e->code;
}

int lookup_find_nodes(struct lookup *l, struct err *e)
{
    struct roster *r = &l->roster;
    struct strings urls = { 0 };

    for (size_t i = 0; i < r->host_count; i++) {
        const struct roster_host *h = r->hosts[i];

        if ((h->is_manager || h->answer == ROSTER_SILENT) && roster_is_trusted(h) &&
            roster_is_direct(h))
            strings_add(r->arena, &urls, h->url);
    }
    if (urls.count == 0)
        return err_set(e, ERR_UNAVAILABLE, "No manager of context %s answers.", l->context);
    int rc = lookup_connect(l, &urls, e);

    if (rc == 0)
        rc = list_nodes(l, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < r->host_count; i++) {
        if (strcmp(r->hosts[i]->url, l->c->tunnel->host) == 0)
            r->guide = r->hosts[i];
    }
    return lookup_visit(l, e);
}

int lookup_fail(const struct lookup *l, const struct err *e)
{
    static const char *const answers[] = { [ROSTER_UNVISITED] = "",
                                           [ROSTER_IDLE] = "it belongs to no cluster",
                                           [ROSTER_SILENT] = "its managerd does not answer",
                                           [ROSTER_MEMBER] = "it is a worker" };
    int status = ctl_error(l->c, -e->code, e);

    for (size_t i = 0; i < l->roster.host_count; i++) {
        const struct roster_host *h = l->roster.hosts[i];

        if (roster_is_trusted(h) && !h->is_manager)
            (void)fprintf(l->c->err, "  %s: %s\n", h->url,
                          h->answer == ROSTER_NO_LOGIN ? h->error
                          : h->answer == ROSTER_EMPTY  ? roster_why_empty(&l->c->arena, h)
                                                       : answers[h->answer]);
        else if (h->needs_ansible)
            (void)fprintf(l->c->err,
                          "  %s: only Ansible can log in; put its settings in ~/.ssh/config\n",
                          h->url);
    }
    (void)fprintf(l->c->err,
                  "If the cluster has other managers now, name one with 'ctl context create "
                  "--force %s USER@HOST'. If most of them are lost, see \"Recover from a loss\" in "
                  "the manual.\n",
                  l->context);
    return status;
}

/* ---- the playbook ---- */

void lookup_include(const struct lookup *l, struct lookup_run *run, struct roster_host *h)
{
    for (size_t i = 0; i < run->host_count; i++) {
        if (strcmp(run->hosts[i]->name, h->name) == 0)
            return;
    }
    LIST_ADD(&l->c->arena, run->host_count, run->hosts, h);
}

int lookup_play(const struct lookup *l, const struct lookup_run *run, struct err *e)
{
    struct arena *a = &l->c->arena;
    CLEANUP_FREE char *variables = json_dumps(run->variables, JSON_COMPACT);
    struct playbook playbook = { .file = run->file,
                                 .folder = l->folder,
                                 .inventory =
                                     arena_printf(a, "%s/" LOOKUP_FILE_INVENTORY, l->folder),
                                 .variables = variables };
    struct strings lines = { 0 };

    strings_add(
        a, &lines,
        "# ctl rewrites this file. Variables belong in group_vars/ and host_vars/.\n[skep]");
    for (size_t i = 0; i < run->host_count; i++)
        strings_add(a, &lines, inventory_line(a, run->hosts[i]));
    int rc = write_lines(l, LOOKUP_FILE_INVENTORY, &lines, e);

    return rc < 0 ? rc : playbook_run(l->c, &playbook, e);
}
