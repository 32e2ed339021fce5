#include "managerd/https/acme/uacme.h"

#include <errno.h>
#include <ftw.h>
#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/spawn.h"
#include "common/tls/acme_keys.h"
#include "common/tls/site.h"
#include "common/tls/x509.h"
#include "common/utf8.h"
#include "managerd/https/acme/steps.h"
#include "managerd/https/dns/text_record.h"
#include "managerd/images/logins/helper.h"

enum { OUTPUT_BYTES_MAX = 256 << 10, QUOTE_BYTES_MAX = 400, OPEN_FOLDERS_MAX = 4 };

/* uacme calls its hook as `HOOK begin|done|failed TYPE ...` for one type of challenge after the
 * other. Nothing below /run may be executed, so its hook is the shell, which takes the first word
 * for a script. Each is this one. */
static const char hook_script[] =
    "[ \"$1\" = \"$CHALLENGE\" ] && exec \"$HOOK\" \"$0\" \"$@\" 3<&- 2>>hook.log\n";

struct run {
    struct arena *arena;
    const struct uacme_order *order;
    char *folder;
    int account_fd;
    uint64_t deadline_ms;
    struct buf key, output;
    const char *csr;
    struct acme_client client; /* for the steps that uacme cannot take */
    bool hook_failed, finalizing;
};

Skep__AcmeAccount *uacme_create_account(struct arena *a)
{
    CLEANUP_BUF struct buf key = BUF_INIT(X509_PEM_BYTES_MAX);
    Skep__AcmeAccount *account = MESSAGE_NEW(a, acme_account);

    if (x509_generate_key(&key, NULL) < 0)
        return NULL;
    account->key_pem = (ProtobufCBinaryData){ key.size, arena_dup(a, key.data, key.size) };
    account->thumbprint = acme_key_thumbprint(a, buf_str(&key), NULL);
    return account->thumbprint != NULL ? account : NULL;
}

static int check_hook(const struct uacme_order *o, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", o->hook_dir, o->job.hook);

    if (strchr(o->job.hook, '/') != NULL)
        return err_set(e, ERR_INVALID, "a hook's name cannot contain a slash");
    return helper_check_program(path, e);
}

int uacme_check_installed(const char *path, struct err *e)
{
    if (access(path, X_OK) == 0)
        return 0;
    return err_set(e, ERR_NOT_FOUND,
                   "uacme is not installed; run 'apt install uacme' on every manager");
}

bool uacme_uses_dns(const struct issuer_job *job)
{
    return job->hook[0] != '\0' || job->dns != NULL;
}

int uacme_check_programs(const struct uacme_order *o, struct err *e)
{
    int rc = uacme_check_installed(UACME, e);

    if (rc == 0 && o->job.hook[0] != '\0')
        rc = check_hook(o, e);
    else if (rc == 0 && o->job.dns != NULL)
        rc = provider_check_installed(o->job.dns->provider, e);
    else if (rc == 0 && o->job.name[0] == '*')
        rc = err_set(e, ERR_PRECONDITION,
                     "a wildcard needs a DNS hook; run 'ctl cluster update --acme-dns-hook NAME', "
                     "or give its zone to 'ctl dns configure'");
    return rc < 0 ? err_because(e, REASON(ORDER_FAILED), rc) : 0;
}

/* ---- the folder ---- */

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)st;
    (void)type;
    (void)walk;
    (void)remove(path); /* what remains holds no key */
    return 0;
}

void uacme_remove_folder(const char *path)
{
    (void)nftw(path, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

static char *path_of(const struct run *r, const char *name)
{
    return arena_printf(r->arena, "%s/%s", r->folder, name);
}

static int pass_account(struct run *r, struct err *e)
{
    const ProtobufCBinaryData *key = &r->order->job.account->key_pem;

    r->account_fd = memfd_create("acme-account", MFD_CLOEXEC);
    if (r->account_fd < 0 || !fd_write_all(r->account_fd, key->data, key->len) ||
        mkdir(path_of(r, "private"), 0700) < 0 ||
        symlink("/proc/self/fd/3", path_of(r, "private/key.pem")) < 0)
        return err_errno(e, errno, "cannot pass the account's key to uacme");
    return 0;
}

static int prepare(struct run *r, struct err *e)
{
    static const char *const scripts[] = { "begin", "done", "failed" };
    int rc = uacme_check_programs(r->order, e);

    if (rc == 0)
        rc = folder_make(r->order->work_dir, 0700, e);
    if (rc == 0 && mkdtemp(r->folder) == NULL)
        rc = err_errno(e, errno, "cannot create a folder in %.150s", r->order->work_dir);
    for (size_t i = 0; i < ARRAY_LEN(scripts) && rc == 0; i++)
        rc = buf_replace_file(r->folder, scripts[i], hook_script, e);
    if (rc == 0)
        rc = pass_account(r, e);
    if (rc == 0)
        rc = x509_generate_key(&r->key, e);
    if (rc < 0)
        return rc;
    r->csr = acme_key_csr(r->arena, buf_str(&r->key), r->order->job.name, e);
    return r->csr != NULL ? buf_replace_file(r->folder, "site.csr", r->csr, e) : -ERR_INTERNAL;
}

/* ---- running ---- */

static const char *challenge_type(const struct run *r)
{
    return uacme_uses_dns(&r->order->job) ? "dns-01" : "http-01";
}

/* The programs get nothing of managerd's environment. */
static int run_program(struct run *r, const char *const *argv, struct err *e)
{
    const struct uacme_order *o = r->order;
    /* A hook that declines makes uacme leave the order to continue_order(). */
    const char *no_hook = o->job.dns != NULL ? "HOOK=false" : "HOOK=true";
    const char *const env[] = {
        HELPER_PATH,
        arena_printf(r->arena, "HOME=%s", o->hook_dir),
        arena_printf(r->arena, "CHALLENGE=%s", challenge_type(r)),
        o->job.hook[0] != '\0' ? arena_printf(r->arena, "HOOK=%s/%s", o->hook_dir, o->job.hook)
                               : no_hook,
        NULL,
    };
    const struct spawn s = { .argv = argv,
                             .env = env,
                             .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_PIPE },
                             .extra_fd = &r->account_fd,
                             .own_group = true };
    const struct spawn_watch w = { .deadline_ms = r->deadline_ms,
                                   .cancel_fd = o->cancel_fd,
                                   .errors = &r->output };
    struct child child;

    buf_clear(&r->output);
    int rc = spawn_run(&s, &w, &child, e);

    if (rc == -ERR_TOO_BIG)
        rc = err_set(e, ERR_TOO_BIG, "uacme printed more than %d bytes", OUTPUT_BYTES_MAX);
    else if (rc == -ERR_TIMEOUT || rc == -ERR_CANCELED)
        rc = err_set(e, ERR_TIMEOUT, "the order did not finish within %u s", o->limit_s);
    else if (rc == 0 && child.status != 0)
        rc = err_set(e, ERR_UNAVAILABLE, "uacme exited with status %d", child.status);
    return rc;
}

/* argument may be NULL. */
static int run_uacme(struct run *r, const char *command, const char *argument, struct err *e)
{
    /* clang-format off */
    const char *const argv[] = {
        "/usr/bin/env", "--chdir", r->folder,
        UACME, "--verbose", "--yes", "--never-create", "--confdir", ".", "--hook", "/bin/sh",
        "--acme-url", r->order->job.directory, command, argument, NULL,
    };
    /* clang-format on */

    return run_program(r, argv, e);
}

/* Returns the rest of uacme's output after these words, or NULL. Its exit status is the same for
 * all failures, so only its words tell how far it came. */
static const char *output_after(const struct run *r, const char *words)
{
    const char *found = strstr(buf_str(&r->output), words);

    return found != NULL ? found + strlen(words) : NULL;
}

/* Orders take turns here, because a CA may refuse two registrations of one key at once. */
static int register_account(struct run *r, struct err *e)
{
    static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
    const Skep__AcmeBinding *binding = r->order->job.binding;

    (void)pthread_mutex_lock(&turn);
    int rc = binding != NULL ? acme_register_bound(&r->client, binding, e)
                             : run_uacme(r, "new", NULL, e);

    (void)pthread_mutex_unlock(&turn);
    if (rc == 0 || output_after(r, "Account already exists") != NULL) {
        acme_client_deinit(&r->client);
        return 0;
    }
    if (output_after(r, "requires external credentials") == NULL &&
        output_after(r, "error:externalAccountRequired") == NULL)
        return rc;
    buf_clear(&r->output); /* it advises an option of uacme */
    return err_set(e, ERR_PRECONDITION,
                   "the certificate authority needs an external account binding; give it with "
                   "'ctl cluster update --acme-eab-file FILE', where FILE holds KEYID:KEY");
}

/* ---- an order that uacme has given up ---- */

static const char *line_after(const struct run *r, const char *words)
{
    const char *rest = output_after(r, words);

    return rest != NULL ? arena_printf(r->arena, "%.*s", (int)strcspn(rest, "\n"), rest) : "";
}

static const char *domain_of(const struct issuer_job *job)
{
    return job->name[0] == '*' ? job->name + strlen("*.") : job->name;
}

static const char *challenge_name(const struct run *r)
{
    return arena_printf(r->arena, "_acme-challenge.%s", domain_of(&r->order->job));
}

/* A name and its wildcard share their challenges' name, and must not sweep each other's away. */
static const char *challenge_owner(const struct run *r)
{
    const struct issuer_job *job = &r->order->job;

    return arena_printf(r->arena, "%s%s", job->account->thumbprint, job->name[0] == '*' ? "" : "@");
}

static int ask_provider(struct run *r, bool begins, const char *value, struct err *e)
{
    const struct provider p = { r->arena, r->order->job.dns, r->order->cancel_fd };
    const char *name = challenge_name(r), *owner = challenge_owner(r);

    if (!begins)
        return text_record_remove_marked(&p, name, value, owner, e);
    int rc = text_record_add_marked(&p, name, value, owner, e);

    if (rc == 0)
        text_record_await(&p, name, value);
    return rc;
}

/* Calls the hook as uacme would, or the DNS provider. */
static int run_hook(struct run *r, const char *step, const char *token, struct err *e)
{
    const struct issuer_job *job = &r->order->job;
    const char *domain = domain_of(job);
    const char *value = acme_key_dns_value(r->arena, token, job->account->thumbprint);
    const char *const argv[] = { "/usr/bin/env", "--chdir", r->folder, "/bin/sh", step,
                                 "dns-01",       domain,    token,     value,     NULL };

    if (job->dns != NULL)
        return ask_provider(r, strcmp(step, "begin") == 0, value, e);
    return job->hook[0] != '\0' ? run_program(r, argv, e) : 0;
}

static int continue_order(struct run *r, struct err *e)
{
    const char *order = line_after(r, "order location: ");
    const char *authorization = line_after(r, "retrieving authorization at ");
    struct acme_challenge challenge;
    struct err ignored = { 0 };

    r->client.account_url = line_after(r, "account location: ");
    buf_clear(&r->output);
    int rc = acme_find_challenge(&r->client, authorization, challenge_type(r), &challenge, e);

    if (rc < 0)
        return rc;
    rc = run_hook(r, "begin", challenge.token, e);
    r->hook_failed = rc == -ERR_UNAVAILABLE;
    if (rc < 0)
        return rc;
    rc = acme_pass_challenge(&r->client, authorization, &challenge, e);
    (void)run_hook(r, rc == 0 ? "done" : "failed", challenge.token, &ignored);
    if (rc < 0)
        return rc;
    r->finalizing = true;
    rc = acme_finalize(&r->client, order, r->csr, e);
    return rc < 0 ? rc : buf_replace_file(r->folder, "site-cert.pem", r->client.body, e);
}

static int issue(struct run *r, struct err *e)
{
    /* The CA may have accepted an interrupted order's challenge, and then asks for no other. */
    if (r->order->job.dns != NULL)
        text_record_sweep(&(struct provider){ r->arena, r->order->job.dns, r->order->cancel_fd },
                          challenge_name(r), challenge_owner(r));
    int rc = run_uacme(r, "issue", "./site.csr", e);
    bool declined = r->order->job.dns != NULL && output_after(r, "no challenge completed") != NULL;

    if (rc < 0 && (declined || output_after(r, "failed to parse challenge") != NULL))
        return continue_order(r, e);
    r->finalizing = output_after(r, "finalizing order") != NULL;
    r->hook_failed =
        r->order->job.hook[0] != '\0' && output_after(r, "no challenge completed") != NULL;
    return rc;
}

/* ---- the result ---- */

/* Returns the CA's own words, or NULL. */
static const char *refusal_of(const struct run *r)
{
    const char *report = output_after(r, "the server reported the following error:");
    json_t *answer = report != NULL ? json_loads(report, JSON_DISABLE_EOF_CHECK, NULL)
                                    : json_incref(r->client.json);
    const json_t *inner = json_object_get(answer, "error");
    const char *detail =
        json_string_value(json_object_get(inner != NULL ? inner : answer, "detail"));

    if (detail != NULL)
        detail = utf8_clean_head(r->arena, detail, QUOTE_BYTES_MAX);
    json_decref(answer);
    return detail;
}

static struct order_result explain(const struct run *r, enum order_outcome outcome,
                                   const struct err *e)
{
    struct order_result result = { .outcome = outcome, .reason = REASON(ORDER_FAILED) };
    CLEANUP_BUF struct buf log = BUF_INIT(OUTPUT_BYTES_MAX);
    const char *refusal = refusal_of(r), *transport = output_after(r, "curl_get: ");
    const char *what = e->message, *words = helper_last_line(r->arena, buf_str(&r->output));

    if (refusal != NULL) {
        result.reason = REASON(CA_REFUSED);
        what = outcome == ORDER_NOT_PLACED && r->order->job.binding != NULL
                   ? "the certificate authority has refused the account; check the binding that "
                     "was given with --acme-eab-file"
                   : "the certificate authority has refused the order";
        words = refusal;
    } else if (transport != NULL) {
        what = "the leader cannot reach the certificate authority";
        words = utf8_clean_head(r->arena, transport,
                                MIN(strcspn(transport, "\n"), (size_t)QUOTE_BYTES_MAX));
    } else if (r->hook_failed) {
        what = "the DNS hook has failed";
        if (buf_read_file(&log, path_of(r, "hook.log"), NULL) == 0)
            words = helper_last_line(r->arena, buf_str(&log));
    }
    result.error = arena_printf(r->arena, "%s%s%s", what, words[0] != '\0' ? ": " : "", words);
    return result;
}

static struct order_result read_certificate(const struct run *r)
{
    CLEANUP_BUF struct buf chain = BUF_INIT(X509_PEM_BYTES_MAX),
                           both = BUF_INIT(SITE_PEM_BYTES_MAX);
    struct site_certificate site;
    struct err e = { 0 };

    if (buf_read_file(&chain, path_of(r, "site-cert.pem"), &e) < 0 ||
        buf_printf(&both, "%s%s", buf_str(&r->key), buf_str(&chain)) < 0 ||
        site_read(r->arena, both.data, both.size, &site, &e) < 0 ||
        site_check_name(&site, r->order->job.name, &e) < 0 ||
        site_check_time(&site, clock_wall_ns(), &e) < 0)
        return (struct order_result){
            .outcome = ORDER_LOST,
            .reason = REASON(ORDER_FAILED),
            .error = arena_printf(r->arena, "the new certificate cannot be used: %s", e.message),
        };
    return (struct order_result){ .outcome = ORDER_ISSUED,
                                  .directory = r->order->job.directory,
                                  .key_pem = arena_strdup(r->arena, buf_str(&r->key)),
                                  .chain_pem = arena_strdup(r->arena, buf_str(&chain)),
                                  .not_before_ns = site.not_before_ns,
                                  .not_after_ns = site.not_after_ns };
}

struct order_result uacme_order(struct arena *a, const struct uacme_order *o)
{
    struct run r = { .arena = a,
                     .order = o,
                     .folder = arena_printf(a, "%s/XXXXXX", o->work_dir),
                     .account_fd = -1,
                     .deadline_ms = clock_now_ms() + (uint64_t)o->limit_s * 1000,
                     .key = BUF_INIT(X509_PEM_BYTES_MAX),
                     .output = BUF_INIT(OUTPUT_BYTES_MAX) };
    const ProtobufCBinaryData *account_key = &o->job.account->key_pem;
    struct order_result result;
    struct err e = { 0 };

    r.client = (struct acme_client){
        .arena = a,
        .directory = o->job.directory,
        .key_pem = arena_printf(a, "%.*s", (int)account_key->len, (const char *)account_key->data),
        .deadline_ms = r.deadline_ms,
        .cancel_fd = o->cancel_fd,
    };
    if (prepare(&r, &e) < 0 || register_account(&r, &e) < 0)
        result = explain(&r, ORDER_NOT_PLACED, &e);
    else if (issue(&r, &e) == 0)
        result = read_certificate(&r);
    else
        result = explain(&r, r.finalizing ? ORDER_LOST : ORDER_FAILED, &e);
    acme_client_deinit(&r.client);
    uacme_remove_folder(r.folder);
    mem_cleanup_close(&r.account_fd);
    buf_deinit(&r.key);
    buf_deinit(&r.output);
    return result;
}
