#include "ctl/compose/seed.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/content_digest.h"
#include "common/folder.h"
#include "common/model/compose_rules.h"
#include "common/model/data.h"
#include "common/model/folder_volume.h"
#include "common/model/level.h"
#include "common/spawn.h"
#include "ctl/client/role.h"
#include "ctl/compose/checkout.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/edit_order.h"
#include "ctl/compose/send_notes.h"
#include "ctl/compose/stored_file.h"
#include "ctl/compose/volumes.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"
#include "ctl/ops/volume_archive.h"
#include "ctl/stack/mirrors.h"

enum { LOOK_MS = 5000 };

/* Returns an agent's short answer, or NULL. */
static const char *ask(struct ctl *c, const Skep__Node *node, const Skep__ExchangeArchive *archive,
                       struct err *e)
{
    struct exchange *x = NULL;
    char answer[32] = "";
    ssize_t n = -1;

    if (!engine_is_up(node) ||
        node->description->feature_level < (archive->digest ? LEVEL_7 : LEVEL_6))
        return NULL;
    if (volume_archive_open(ctl_context(c), node->id, archive, &x, e) == 0) {
        exchange_limit(x, LOOK_MS);
        for (n = 1; n > 0 && strlen(answer) < sizeof(answer) - 1;)
            n = exchange_read(x, answer + strlen(answer), sizeof(answer) - 1 - strlen(answer), e);
    }
    exchange_free(x);
    return n == 0 ? arena_strdup(&c->arena, answer) : NULL;
}

static enum host_path_state look(struct ctl *c, const Skep__Node *node, const char *path)
{
    Skep__ExchangeArchive archive = SKEP__EXCHANGE_ARCHIVE__INIT;

    archive.host_path = (char *)path;
    const char *answer = ask(c, node, &archive, &(struct err){ 0 });

    if (answer == NULL)
        return HOST_PATH_UNKNOWN;
    return strcmp(answer, "missing") == 0  ? HOST_PATH_MISSING
           : strcmp(answer, "empty") == 0  ? HOST_PATH_EMPTY
           : strcmp(answer, "filled") == 0 ? HOST_PATH_FILLED
                                           : HOST_PATH_UNKNOWN;
}

/* Any deployer counts, because it may have had this project's stack before. The managers check a
 * deployer's own commands. */
static bool has_deployers(struct ctl *c)
{
    Skep__Cluster *cluster = NULL;
    struct err e = { 0 };
    bool found = cluster_get(ctl_context(c), &cluster, &e) < 0;

    for (size_t i = 0; !found && i < cluster->n_users; i++)
        found = cluster->users[i]->deployer != NULL;
    return found && !role_is_deployer(c->client);
}

int seed_open(const struct project *p, const struct deployment *d, const struct objects *nodes,
              struct storage *ret, struct err *e)
{
    struct ctl *c = p->ctl;
    struct storage st = { .p = p,
                          .nodes = nodes,
                          .services = &d->there,
                          .send = compose_flag_list(c, "send"),
                          .available = cluster_need_level(ctl_context(c), LEVEL_6, "", NULL) == 0,
                          .has_deployers = has_deployers(c),
                          .look = look };
    int rc = folder_record_read(c, p->name, &d->there, &st.record, e);

    if (strcmp(c->cmd->name, "compose run") != 0)
        st.store = compose_flag_list(c, "store");
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_VOLUME, NULL, &st.volumes, e);
    if (rc < 0 && rc != -ERR_UNSUPPORTED) /* managers before 0.3.0 know no volumes */
        return rc;
    *ret = st;
    return 0;
}

/* ---- the local content ---- */

static bool exists_here(const struct stored *it)
{
    return access(it->source, F_OK) == 0;
}

/* A missing folder needs no volume beforehand, so the scheduler chooses its node. */
static bool needs_filling(const struct stored *it)
{
    if (it->user == NULL)
        return false;
    return it->tie != NULL || it->sends || it->edited ||
           (it->there == NULL && (it->has_parts || exists_here(it)));
}

/* Returns the digest of the volume's content, or NULL. Sets `passing` if its host is silent. */
static const char *ask_digest(struct storage *st, struct stored *it)
{
    const char *id = it->there->holder->node_id;
    const Skep__Node *node = objects_node(st->nodes, id);
    Skep__ExchangeArchive archive = SKEP__EXCHANGE_ARCHIVE__INIT;
    struct err e = { 0 };

    archive.volume = it->volume;
    archive.digest = true;
    it->passing = !engine_is_up(node) || strings_has(&st->silent, id);
    const char *digest = it->passing ? NULL : ask(st->p->ctl, node, &archive, &e);

    it->passing |= digest == NULL &&
                   (e.code == ERR_TIMEOUT || e.code == ERR_UNAVAILABLE || e.code == ERR_BUSY);
    if (it->passing)
        strings_add(&st->p->ctl->arena, &st->silent, id);
    return digest;
}

/* Sets `edited` or `unsent`, or neither if the volume has this checkout's content already. */
static void judge_edit(const struct seeding *s, struct stored *it, const struct folder_sent *sent)
{
    const struct storage *st = s->storage;
    struct ctl *c = st->p->ctl;

    it->edited = false;
    it->unsent = checkout_why_no_edit(st->p, sent);
    if (it->is_file == folder_exists(it->source))
        it->unsent = "one is a file and the other a folder";
    if (it->unsent == NULL && cluster_need_level(ctl_context(c), LEVEL_7, "", NULL) < 0)
        it->unsent = "sending edits needs feature level 7";
    if (it->unsent != NULL)
        return;
    const char *there = ask_digest(s->storage, it);

    if (it->passing)
        it->unsent = "its host does not answer";
    else if (there == NULL)
        it->unsent = "its host does not tell whether a container has changed it";
    else if (strcmp(there, content_digest(it->source, FOLDER_VOLUME_FILE).text) == 0)
        return;
    else if (strcmp(there, sent->content) != 0)
        it->unsent = "a container or a restore has changed it";
    else if (s->one_off || s->no_recreate || s->deployment->scales)
        it->unsent = "this command restarts no service";
    else if (volume_moving(it->there) != NULL)
        edit_put_off(it, "its volume is being moved");
    it->edited = it->unsent == NULL;
}

/* ---- the node ---- */

/* Returns the first new task of a service that mounts the volume, or NULL. */
static const Skep__PlanTask *planned_task(const Skep__PlanResponse *plan, const char *volume)
{
    for (size_t i = 0; plan != NULL && i < plan->n_services; i++) {
        const Skep__PlanService *s = plan->services[i];

        if (s->after != NULL && s->after->spec != NULL &&
            compose_mounts_volume(s->after->spec, volume) && s->n_tasks > 0 &&
            s->tasks[0]->action != SKEP__PLAN_TASK__ACTION__STOP)
            return s->tasks[0];
    }
    return NULL;
}

/* A new volume goes where the scheduler would put its service, which then follows it. */
static int choose_node(const struct seeding *s, const struct stored *it,
                       const Skep__PlanResponse *plan, const char **ret_id, struct err *e)
{
    const struct storage *st = s->storage;
    const Skep__PlanTask *task = planned_task(plan, it->volume);
    const Skep__Volume *other = compose_volume_of(&st->volumes, it->user, NULL);
    const char *id = compose_label(it->user, BINDS_LABEL_NODE);
    const Skep__Node *holder =
        it->there != NULL ? objects_node(st->nodes, it->there->holder->node_id) : NULL;

    if (it->tie != NULL)
        id = it->tie->node_id;
    else if (it->there != NULL && !engine_is_up(holder))
        return err_set(e, ERR_PRECONDITION,
                       "%.40s was not sent, because its volume is on %.40s, which is not ready; "
                       "wait for that node, or see in 'ctl status' what is left of the data",
                       it->key, it->there->holder->hostname);
    else if (it->there != NULL)
        id = it->there->holder->node_id;
    else if (task != NULL && task->node_id[0] == '\0')
        return err_set(e, ERR_PRECONDITION,
                       "%.40s was not sent, because its service cannot start: %s", it->key,
                       task->waits);
    else if (task != NULL)
        id = task->node_id;
    else if (id == NULL && other != NULL)
        id = other->holder->node_id;
    for (size_t i = 0; id == NULL && i < st->nodes->count; i++) {
        const Skep__Node *n = st->nodes->items[i]->node;

        if (node_takes_tasks(n))
            id = n->id;
    }
    if (id == NULL)
        return err_set(e, ERR_PRECONDITION, "no node can take %.60s; see 'ctl node ls'", it->key);
    *ret_id = id;
    return 0;
}

/* ---- signals ---- */

/* Nobody has asked for the stop that an edit needs, so a signal waits until the services have been
 * started again. A second Ctrl-C does not. */
static const int signals[] = { SIGINT, SIGTERM, SIGHUP, SIGPIPE };
static struct sigaction former_actions[ARRAY_LEN(signals)];
static volatile sig_atomic_t caught;
static bool holds_signals;

static void on_signal(int number)
{
    caught = number;
}

static void hold_signals(void)
{
    for (size_t i = 0; !holds_signals && i < ARRAY_LEN(signals); i++) {
        const struct sigaction note = {
            .sa_handler = on_signal,
            .sa_flags = SA_RESTART | (signals[i] == SIGINT ? (int)SA_RESETHAND : 0)
        };

        if (sigaction(signals[i], NULL, &former_actions[i]) == 0 &&
            former_actions[i].sa_handler != SIG_IGN)
            (void)sigaction(signals[i], &note, NULL);
    }
    holds_signals = true;
}

static void release_signals(void)
{
    for (size_t i = 0; holds_signals && i < ARRAY_LEN(signals); i++)
        (void)sigaction(signals[i], &former_actions[i], NULL);
    holds_signals = false;
    if (caught != 0)
        (void)raise(caught);
}

/* ---- services that are in the way ---- */

static const char *host_path_of(const struct storage *st, const struct stored *it)
{
    return it->tie != NULL ? bind_path_rebase(st->p, it->source, it->tie->dir) : "";
}

static bool has_folder(const struct storage *st, const struct stored *it, const Skep__Service *s)
{
    const Skep__ContainerSpec *k = s->spec->task->container;

    for (size_t i = 0; it->tie != NULL && i < k->n_mounts; i++) {
        if (bind_path_below(k->mounts[i]->source, host_path_of(st, it)) != NULL)
            return true;
    }
    return false;
}

/* A service that kept the folder would go on with data that the others no longer see. */
static int check_users(const struct seeding *s, const struct stored *it, struct err *e)
{
    const struct objects *all = &s->deployment->there;

    if (it->tie != NULL && (s->no_recreate || it->user == NULL))
        return err_set(e, ERR_INVALID,
                       "storing %.60s in a volume changes its services; name them, and leave out "
                       "--no-recreate",
                       it->key);
    for (size_t i = 0; i < all->count; i++) {
        const Skep__Service *user = all->items[i]->service;

        if (has_folder(s->storage, it, user) &&
            deployment_planned(s->deployment, service_name(user)) == NULL)
            return err_set(e, ERR_PRECONDITION,
                           "%.60s mounts %.60s too; deploy it in the same command, or remove it",
                           service_name(user), it->key);
    }
    return 0;
}

static bool updates_without_gap(const Skep__ServiceSpec *spec)
{
    return service_has_several_replicas(spec) ||
           (spec->update != NULL && spec->update->order != SKEP__UPDATE_ORDER__ORDER_STOP_FIRST);
}

static int stop_users(const struct seeding *s, const struct stored *it, struct objects *stopped,
                      struct err *e)
{
    struct ctl *c = s->storage->p->ctl;
    const struct objects *all = &s->deployment->there;
    struct objects users = { 0 };

    for (size_t i = 0; i < all->count; i++) {
        Skep__Service *user = all->items[i]->service, *now = NULL;

        if (user->run_state != SKEP__RUN_STATE__RUN_ACTIVE || compose_is_one_off(user) ||
            !(compose_mounts_volume(user->spec, it->volume) || has_folder(s->storage, it, user)))
            continue;
        (void)fprintf(c->out, "Stopping service %s\n", service_name(user));
        if (it->edited && updates_without_gap(user->spec))
            (void)fprintf(
                c->err,
                "All replicas of %s stop for this edit; mount %s with :ro for a rolling update\n",
                compose_name(user->spec), it->key);
        int rc = service_get(ctl_context(c), user->id, &now, e);

        if (rc == -ERR_NOT_FOUND) /* it was an orphan */
            continue;
        if (rc < 0 || (rc = service_send_run(ctl_context(c), user->id, true, e)) < 0)
            return rc;
        user->start_count = now->start_count; /* an earlier edit may have raised it */
        user->run_state = SKEP__RUN_STATE__RUN_STOPPED;
        LIST_ADD(&c->arena, users.count, users.items, all->items[i]);
        LIST_ADD(&c->arena, stopped->count, stopped->items, all->items[i]);
    }
    return users.count > 0 ? wait_stopped(c, &users, UINT64_MAX, e) : 0;
}

/* After a success, `up` starts those whose folder was copied, once they mount its volume. It
 * also starts those of --send after their migrations, and those that had failed. */
static void start_again(const struct seeding *s, const struct objects *stopped, bool failed)
{
    const struct storage *st = s->storage;
    struct ctl *c = st->p->ctl;

    for (size_t i = 0; i < stopped->count; i++) {
        Skep__Service *user = stopped->items[i]->service;
        struct err e = { 0 };
        const Skep__ServiceSpec *next = edit_pending_spec(s, service_name(user));
        bool left =
            next != NULL && ((st->send.count > 0 && edit_awaits_migration(next)) ||
                             (!updates_without_gap(next) && compose_has_given_up(user, s->tasks)));

        for (size_t k = 0; k < st->count; k++)
            left |= has_folder(st, st->items[k], user);
        if (left && !failed)
            continue;
        (void)fprintf(c->out, "Starting service %s\n", service_name(user));
        if (service_send_run(ctl_context(c), user->id, false, &e) == 0)
            user->run_state = SKEP__RUN_STATE__RUN_ACTIVE;
        else
            (void)fprintf(c->err, "Warning: %s stays stopped until 'ctl compose start': %s\n",
                          service_name(user), e.message);
    }
    release_signals();
}

/* ---- filling ---- */

static int send_local(struct ctl *c, const struct stored *it, Skep__VolumeRestoreRequest *m,
                      struct err *e)
{
    CLEANUP_FREE char *program = spawn_find("skep-tar", e);
    const char *const argv[] = { program, "pack", exists_here(it) ? it->source : "", "{}", NULL };
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_PIPE } };
    CLEANUP_BUF struct buf why = BUF_INIT(4096);
    struct child tar;
    int rc = program != NULL ? spawn_start(&s, &tar, e) : -ERR_NOT_FOUND;

    if (rc < 0)
        return rc;
    rc = volume_archive_upload(ctl_context(c), tar.pipes[STDOUT_FILENO], "", m, e);
    if (rc < 0)
        spawn_kill(&tar, SIGKILL);
    /* The agent can only say that the archive of a failed skep-tar is truncated. */
    if (rc < 0 && buf_read_all(&why, tar.pipes[STDERR_FILENO], NULL) == 0 && why.size > 0)
        rc = err_set(e, ERR_IO, "%.*s", (int)strcspn(buf_str(&why), "\n"), buf_str(&why));
    (void)spawn_wait(&tar);
    return rc;
}

/* Asks the managers whether anything still uses or moves the volume. */
static int check_free(struct ctl *c, const struct stored *it, const char *node_id, struct err *e)
{
    Skep__VolumeRestoreRequest m = SKEP__VOLUME_RESTORE_REQUEST__INIT;

    m.name = it->volume;
    m.node_id = (char *)node_id;
    m.replace = it->there != NULL;
    m.check_only = true;
    return context_send(ctl_context(c), METHOD(VOLUME_RESTORE), &m.base, NULL, e);
}

static int fill(const struct storage *st, const struct stored *it, const char *node_id,
                struct err *e)
{
    struct ctl *c = st->p->ctl;
    Skep__VolumeRestoreRequest m = SKEP__VOLUME_RESTORE_REQUEST__INIT;

    (void)fprintf(c->out, "%s %s to a volume on %s\n", it->tie != NULL ? "Copying" : "Sending",
                  it->tie != NULL ? host_path_of(st, it) : it->key,
                  objects_node_name(st->nodes, node_id));
    m.name = it->volume;
    m.node_id = (char *)node_id;
    m.replace = it->there != NULL;
    m.sent = m.replace;
    m.edited = it->edited;
    int rc = check_free(c, it, node_id, e);

    if (rc == 0)
        rc = it->tie != NULL
                 ? volume_archive_upload(ctl_context(c), -1, host_path_of(st, it), &m, e)
                 : send_local(c, it, &m, e);
    if (rc < 0)
        return err_wrap(e, rc, "%.40s was not stored", it->key);
    return context_send(ctl_context(c), METHOD(VOLUME_RESTORE), &m.base, NULL, e);
}

/* Says where the data is of a mount that the file no longer has. A command's mounts are not
 * recorded, because its options may have changed them. */
static void record_uses(const struct seeding *s, struct folder_sent *sent)
{
    struct ctl *c = s->storage->p->ctl;
    struct strings uses = { 0 };

    for (size_t i = 0; i < s->storage->count; i++) {
        if (strcmp(s->storage->items[i]->key, sent->key) == 0)
            uses = s->storage->items[i]->uses;
    }
    for (size_t i = 0; i < sent->uses.count; i++) {
        const char *use = sent->uses.items[i], *target = strchr(use, ':') + 1;
        const char *service = arena_printf(&c->arena, "%.*s", (int)(target - 1 - use), use);

        if (strings_has(&uses, use))
            continue;
        if (compose_planned(&s->deployment->plan, service) != NULL)
            (void)fprintf(c->err,
                          "Warning: %s no longer has the stored %s at %s; that data stays in the "
                          "volume %s\n",
                          service, sent->key, target, sent->volume);
        else
            strings_add(&c->arena, &uses, use);
    }
    strings_sort(&uses); /* so that an unchanged project writes nothing */
    if (!s->one_off)
        sent->uses = uses;
}

/* Its services stop first, because many write their settings when they end. */
static int send_files(const struct seeding *s, struct stored *it, struct objects *stopped,
                      struct err *e)
{
    struct storage *st = s->storage;
    struct folder_sent *sent = folder_record_add_sent(&st->record, it->key);
    int rc = stored_file_send(st, it, true, e);

    hold_signals();
    if (rc < 0 || (rc = stop_users(s, it, stopped, e)) < 0 ||
        (rc = stored_file_send(st, it, false, e)) < 0)
        return rc;
    it->replaced = true;
    if (stored_file_edits(st, it)[0] == '\0')
        checkout_settle(st->p, sent);
    return 0;
}

static int send_one(const struct seeding *s, struct stored *it, const Skep__PlanResponse *plan,
                    struct objects *stopped, struct err *e)
{
    struct storage *st = s->storage;
    struct ctl *c = st->p->ctl;
    struct folder_sent next = { .key = it->key };
    const char *node_id = NULL;
    int rc = 0;

    if (it->files.count > 0)
        return send_files(s, it, stopped, e);
    if (it->edited)
        hold_signals();
    if (needs_filling(it))
        rc = choose_node(s, it, plan, &node_id, e);
    if (rc == 0 && it->sends && it->there != NULL && ask_digest(st, it) == NULL && it->passing)
        rc = err_set(e, ERR_PRECONDITION,
                     "%.60s was not sent, because %.40s does not answer; try again later", it->key,
                     it->there->holder->hostname);
    if (rc == 0 && needs_filling(it)) {
        /* No service stops for a folder that cannot be packed. */
        CLEANUP_FREE char *packer = it->tie == NULL ? spawn_find("skep-tar", e) : NULL;

        rc = it->tie != NULL || packer != NULL ? stop_users(s, it, stopped, e) : -ERR_NOT_FOUND;
    }
    /* A container may have written since the first look, as many do when they stop. */
    if (rc == 0 && it->edited && check_free(c, it, node_id, e) == 0) {
        judge_edit(s, it, folder_record_find_sent(&st->record, it->key));
    } else if (it->edited) {
        edit_put_off(it, "a command, a move or a restore is using its volume at present");
    }
    if (rc == 0 && needs_filling(it)) {
        checkout_note(st->p, it->tie != NULL, &next);
        rc = fill(st, it, node_id, e);
    }
    if (rc < 0)
        return rc;
    struct folder_sent *sent = folder_record_add_sent(&st->record, it->key);

    sent->volume = it->volume;
    if (needs_filling(it)) {
        it->replaced = it->there != NULL;
        sent->replaced = it->replaced && cluster_need_level(ctl_context(c), LEVEL_7, "", NULL) == 0;
        sent->digest = next.digest;
        sent->content = next.content;
        sent->files = next.files;
        sent->checkout = it->edited ? sent->checkout : next.checkout;
    }
    if (it->target != NULL) /* `restart` plans no mounts */
        send_tell(s, it, needs_filling(it) ? node_id : NULL);
    return caught != 0 ? err_set(e, ERR_CANCELED, "interrupted") : 0;
}

/* Tells whether a restore or a failover may have undone the last edit. */
static bool may_have_gone_back(const struct storage *st, const struct stored *it,
                               const struct folder_sent *sent)
{
    return sent->replaced && it->there->sent_at == 0 && checkout_why_no_edit(st->p, sent) == NULL;
}

static int seed_one(const struct seeding *s, struct stored *it, const Skep__PlanResponse *plan,
                    struct objects *stopped, struct err *e)
{
    struct storage *st = s->storage;
    struct ctl *c = st->p->ctl;

    if (it->there != NULL && !needs_filling(it) && it->files.count == 0) {
        struct folder_sent *known = folder_record_add_sent(&st->record, it->key);

        if (checkout_differs(st->p, known) || may_have_gone_back(st, it, known))
            judge_edit(s, it, known);
        else if (known->content[0] == '\0' &&
                 cluster_need_level(ctl_context(c), LEVEL_7, "", NULL) == 0)
            checkout_adopt(st->p, known);
    }
    const char *obstacle = edit_obstacle(s, it);

    if (it->edited && obstacle != NULL)
        edit_put_off(it, obstacle);
    if (it->edited || it->files.count > 0 || (it->sends && it->there != NULL && it->tie == NULL))
        edit_order(s, it);
    if ((needs_filling(it) || it->files.count > 0) && client_is_dry(c->client)) {
        (void)fprintf(c->err, "%s would be copied into the volume %s%s\n",
                      it->files.count > 0 ? strings_join(&c->arena, &it->files, ", ") : it->key,
                      it->volume, it->there != NULL ? ", which restarts its services" : "");
        for (size_t i = 0; it->there != NULL && i < st->services->count; i++) {
            const Skep__Service *user = st->services->items[i]->service;

            if (compose_mounts_volume(user->spec, it->volume))
                strings_add(&c->arena, &s->deployment->forced, service_name(user));
        }
        it->late = false;
        return 0;
    }
    return it->late ? 0 : send_one(s, it, plan, stopped, e);
}

static int send_late(const struct seeding *s, const Skep__ServiceSpec *next,
                     struct objects *stopped, struct err *e)
{
    struct storage *st = s->storage;
    struct stored **due = NULL;
    struct err unrecorded = { 0 };
    size_t count = 0;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < st->count; i++) {
        struct stored *it = st->items[i];

        if (!it->late || (next != NULL && !compose_mounts_volume(next, it->volume)) ||
            !edit_is_due(s, it))
            continue;
        rc = edit_await(s, it, e);
        LIST_ADD(&st->p->ctl->arena, count, due, it);
    }
    if (rc < 0 || count == 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        due[i]->late = false;
        rc = send_one(s, due[i], NULL, stopped, e);
    }
    int written = folder_record_write(&st->record, rc == 0 ? e : &unrecorded);

    start_again(s, stopped, rc < 0 || written < 0);
    return rc < 0 ? rc : written;
}

int seed_late(const struct seeding *s, const Skep__ServiceSpec *next, struct err *e)
{
    int rc = send_late(s, next, &(struct objects){ 0 }, e);

    for (size_t i = 0; next == NULL && i < s->storage->count; i++)
        send_tell_way_back(s->storage->p->ctl, s->storage->items[i]);
    return rc;
}

bool seed_replaced(const struct storage *st, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < st->count; i++) {
        if (st->items[i]->replaced && compose_mounts_volume(spec, st->items[i]->volume))
            return true;
    }
    return false;
}

void seed_tell_failure(const struct storage *st)
{
    for (size_t i = 0; i < st->count; i++) {
        const struct stored *it = st->items[i];

        if (it->late)
            (void)fprintf(st->p->ctl->err,
                          "The edit of %s was not sent; %s sends it once the "
                          "dependencies of its services are ready\n",
                          it->key, it->edited ? "'ctl compose up -d'" : "the same command");
        else if (it->replaced)
            (void)fprintf(st->p->ctl->err,
                          "%s keeps what was sent, even after a rollback; to undo an edit, take it "
                          "back here and run 'ctl compose up -d%s'\n",
                          it->key, send_options(&st->p->ctl->arena, it));
    }
}

/* The managers learn a folder's size from its copy. If they refuse the mirror then, the services
 * must start again with their folders, and not stay stopped. */
static int leave_folders(const struct seeding *s, struct err *e)
{
    const struct storage *st = s->storage;
    struct ctl *c = st->p->ctl;
    bool copied = false;

    for (size_t i = 0; i < st->count; i++)
        copied |= st->items[i]->tie != NULL;
    if (!copied || client_is_dry(c->client))
        return 0;
    int rc = stack_mirrors_asked(&s->deployment->plan)
                 ? deployment_rehearse(s->deployment, s->deploy, s->ctx, e)
                 : 0;

    for (size_t i = 0; rc == 0 && i < st->count; i++) {
        const struct stored *it = st->items[i];

        if (it->tie != NULL)
            (void)fprintf(c->err, "%s stays on %s, but is no longer used\n", host_path_of(st, it),
                          it->tie->hostname);
    }
    return rc;
}

/* Keeps the ties that the deployment ends, but not those whose paths have volumes now. */
static void record_ties(const struct seeding *s, bool failed)
{
    struct storage *st = s->storage;

    for (size_t i = 0; !s->one_off && i < st->services->count; i++) {
        const Skep__Service *there = st->services->items[i]->service;
        const Skep__ServiceSpec *next = deployment_planned(s->deployment, service_name(there));

        if (next != NULL || compose_is_orphan(st->p, there))
            folder_record_keep_ties(&st->record, there->spec, next);
    }
    for (size_t i = 0; !failed && i < st->count; i++) {
        if (st->items[i]->user != NULL)
            folder_record_drop_ties(&st->record, st->p, st->items[i]->source);
    }
}

int seed_volumes(const struct seeding *s, struct err *e)
{
    struct storage *st = s->storage;
    const Skep__PlanResponse *plan = NULL;
    struct objects stopped = { 0 };
    struct err unrecorded = { 0 };
    bool needs_node = false;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < st->count; i++) {
        struct stored *it = st->items[i];

        rc = check_users(s, it, e);
        if (rc == 0 && s->deployment->protects && it->there != NULL &&
            (it->sends || it->files.count > 0))
            rc = send_confirm(st, it, ask_digest(st, it), edit_obstacle(s, it), e);
        needs_node |= needs_filling(it) && it->there == NULL && it->tie == NULL;
    }
    if (rc == 0 && needs_node && !client_is_dry(st->p->ctl->client))
        plan = deployment_foresee(s->deployment, s->deploy, s->ctx);
    folder_record_forget_deleted(&st->record, &st->volumes);
    for (size_t i = 0; rc == 0 && i < st->count; i++)
        rc = st->items[i]->user != NULL ? seed_one(s, st->items[i], plan, &stopped, e) : 0;
    if (rc == 0)
        rc = leave_folders(s, e);
    for (struct folder_sent *sent = st->record.sent; rc == 0 && sent != NULL; sent = sent->next)
        record_uses(s, sent);
    record_ties(s, rc < 0);
    int written = folder_record_write(&st->record, rc == 0 ? e : &unrecorded);

    rc = rc < 0 ? rc : written;
    start_again(s, &stopped, rc < 0);
    return rc;
}

int seed_edits(const struct project *p, const struct objects *all, const struct objects *services,
               struct objects *restarted, struct err *e)
{
    struct objects nodes = { 0 }, tasks = { 0 }, later = { 0 };
    struct storage st = { .p = p, .nodes = &nodes, .services = all };
    const struct seeding s = { .storage = &st,
                               .tasks = &tasks,
                               .deployment = &(struct deployment){ .there = *all } };
    struct err unrecorded = { 0 };
    bool sent = false;

    if (folder_record_read(p->ctl, p->name, all, &st.record, &unrecorded) < 0 ||
        st.record.sent == NULL)
        return 0;
    int rc = object_list(ctl_context(p->ctl), SKEP__KIND__KIND_NODE, NULL, &nodes, e);

    if (rc == 0)
        rc = object_list(ctl_context(p->ctl), SKEP__KIND__KIND_VOLUME, NULL, &st.volumes, e);
    if (rc == 0)
        rc = compose_tasks(ctl_context(p->ctl), all, &tasks, e);
    stored_find_mounted(&st, services);
    for (size_t i = 0; rc == 0 && i < st.count; i++) {
        rc = seed_one(&s, st.items[i], NULL, restarted, e);
        sent |= st.items[i]->edited;
    }
    int written = sent ? folder_record_write(&st.record, rc == 0 ? e : &unrecorded) : 0;

    start_again(&s, restarted, rc < 0);
    if (rc == 0 && written == 0)
        rc = send_late(&s, NULL, &later, e);
    for (size_t i = 0; i < later.count; i++)
        LIST_ADD(&p->ctl->arena, restarted->count, restarted->items, later.items[i]);
    if (rc < 0)
        seed_tell_failure(&st);
    return rc < 0 ? rc : written;
}
