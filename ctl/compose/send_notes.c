#include "ctl/compose/send_notes.h"

#include <string.h>

#include "common/shell_quote.h"
#include "ctl/compose/checkout.h"
#include "ctl/compose/stored_file.h"
#include "ctl/compose/volumes.h"
#include "ctl/show/consent.h"
#include "ctl/show/heading.h"

enum { LOOKS_MAX = 15, PAUSE_MS = 200 };

const char *send_options(struct arena *a, const struct stored *it)
{
    const struct strings *parts = it->files.count > 0 ? &it->files : &it->written_parts;
    const char *options =
        it->files.count > 0 ? "" : arena_printf(a, " --send %s", shell_quote(a, it->key));

    for (size_t i = 0; i < parts->count; i++)
        options = arena_printf(a, "%s --send %s", options, shell_quote(a, parts->items[i]));
    return options;
}

void send_tell(const struct seeding *s, const struct stored *it, const char *node_id)
{
    struct ctl *c = s->storage->p->ctl;
    const char *host = node_id != NULL     ? objects_node_name(s->storage->nodes, node_id)
                       : it->there != NULL ? it->there->holder->hostname
                                           : NULL;
    /* The advice must not overwrite the checkout. */
    const char *to = strcmp(it->mounted_key, ".") == 0 ? "./fetched" : it->mounted_key;
    const char *how = s->one_off
                          ? arena_printf(&c->arena, "ctl backup export %s FILE.tar", it->volume)
                          : arena_printf(&c->arena, "ctl compose cp %s:%s%s %s",
                                         compose_name(it->user), shell_quote(&c->arena, it->target),
                                         it->mounts_file ? "" : "/.", shell_quote(&c->arena, to));

    (void)fprintf(heading_routine(c), "%s %s in the volume %s%s%s; '%s' %s\n", it->key,
                  host != NULL ? "is" : "starts empty", it->volume, host != NULL ? " on " : "",
                  host != NULL ? host : "", how,
                  c->out_terminal != NULL ? "copies it to this machine" : "fetches it");
    if (it->tie != NULL)
        return;
    if (it->there != NULL && node_id != NULL)
        (void)fprintf(c->err, "Its former data stays on %s until 'ctl volume prune'%s\n", host,
                      it->edited ? ", or for five edits" : "");
    if (it->unsent == NULL)
        return;
    if (it->passing) {
        (void)fprintf(c->err,
                      "Warning: the edit of %s was not sent, because %s; run 'ctl compose up -d' "
                      "again later\n",
                      it->key, it->unsent);
        return;
    }
    const char *edits = stored_file_edits(s->storage, it);

    (void)fprintf(
        c->err,
        "Warning: this checkout's %s is not what %s, and the cluster keeps its own data, because "
        "%s; '%s%s' %s\n",
        it->key,
        checkout_differs(s->storage->p, folder_record_find_sent(&s->storage->record, it->key))
            ? "was sent"
            : "its containers have",
        it->unsent, edits[0] != '\0' ? "ctl compose up -d" : "up",
        edits[0] != '\0' ? edits : send_options(&c->arena, it),
        edits[0] != '\0' ? "sends only these files, and so removes what containers wrote to them"
                         : "replaces that, and so removes what containers wrote there; the path of "
                           "a file sends only that file");
    if (it->could_travel)
        (void)fprintf(c->err,
                      "To have it sent at every 'up', delete its data with 'ctl compose down' and "
                      "'ctl volume rm %s'\n",
                      it->volume);
}

int send_confirm(const struct storage *st, const struct stored *it, const char *digest,
                 const char *obstacle, struct err *e)
{
    struct arena *a = &st->p->ctl->arena;
    const struct folder_sent *sent = folder_record_find_sent(&st->record, it->key);
    char *risk = arena_printf(
        a, "%s is protected: this replaces %s, with whatever containers have written there; %s",
        st->p->name, it->sends ? it->key : strings_join(a, &it->files, ", "),
        it->sends ? "'ctl volume failover' can bring that back" : "~/.skep-replaced keeps a copy");
    bool unchanged =
        digest != NULL && sent != NULL && digest[0] != '\0' && strcmp(digest, sent->content) == 0;

    if (obstacle != NULL)
        risk = arena_printf(a, "%s; %s, so correct it or roll it back first", risk, obstacle);
    if (obstacle != NULL && !client_is_dry(st->p->ctl->client))
        return consent_ask(st->p->ctl, &risk, 1, e);
    return consent_ask_or_warn(st->p->ctl, &risk, !unchanged || obstacle != NULL, e);
}

void send_tell_way_back(struct ctl *c, const struct stored *it)
{
    for (int i = 0; (it->sends || it->tie != NULL) && it->replaced && i < LOOKS_MAX &&
                    client_sleep(c->client, PAUSE_MS, NULL) == 0;
         i++) {
        struct objects all = { 0 };
        int rc = object_list(ctl_context(c), SKEP__KIND__KIND_VOLUME, NULL, &all, NULL);
        const Skep__Volume *v = rc == 0 ? compose_volume_named(&all, it->volume) : NULL;
        const Skep__VolumeCopy *last =
            v != NULL && v->n_copies > 0 ? v->copies[v->n_copies - 1] : NULL;
        bool is_new = last != NULL && last->role == SKEP__VOLUME_COPY__ROLE__SUPERSEDED;

        for (size_t k = 0; is_new && k < it->there->n_copies; k++)
            is_new = strcmp(last->id, it->there->copies[k]->id) != 0;
        if (is_new) {
            (void)fprintf(c->err,
                          "'ctl volume failover %s --from %.12s' brings the former %s back\n",
                          it->volume, last->id, it->key);
            return;
        }
    }
}
