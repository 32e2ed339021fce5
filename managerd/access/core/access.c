/* Finds the rights of a caller, and the stack that owns an object. */
#include "managerd/access/core/access.h"

#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/labels.h"
#include "common/text_list.h"

const Skep__User *access_user_find(const struct store *s, const char *name)
{
    const Skep__Cluster *cluster = s != NULL ? store_cluster(s) : NULL;

    for (size_t i = 0; cluster != NULL && i < cluster->n_users; i++) {
        if (strcmp(cluster->users[i]->name, name) == 0)
            return cluster->users[i];
    }
    return NULL;
}

int access_resolve(const struct store *s, const struct access_claim *claim, int64_t now_ns,
                   struct access *ret, struct err *e)
{
    struct access who = { .role = claim->read_only ? ACCESS_VIEWER : ACCESS_ADMIN, .name = "" };

    if (claim->name[0] == '\0') {
        *ret = who;
        return 0;
    }
    const Skep__User *user = access_user_find(s, claim->name);

    /* A record that is older than the certificate may describe an earlier user of that name. */
    if (user == NULL || claim->issued_ns > user->created_at)
        return err_set(e, ERR_NOT_FOUND,
                       "the credential of user %.64s is not on record; ask an admin for a new one",
                       claim->name);
    bool other_role = user->deployer != NULL ? claim->read_only : claim->deployer;

    if (claim->issued_ns <= user->refused_until || other_role)
        return err_set(e, ERR_UNAUTHENTICATED,
                       "the credential of user %.64s was revoked; ask an admin for a new one",
                       claim->name);
    if (now_ns > user->expires_at)
        return err_set(e, ERR_UNAUTHENTICATED,
                       "the credential of user %.64s has expired; an admin renews it with 'ctl "
                       "user renew %.64s'",
                       claim->name, claim->name);
    if (user->deployer != NULL)
        who.role = ACCESS_DEPLOYER;
    else if (user->read_only)
        who.role = ACCESS_VIEWER;
    who.name = user->name;
    who.grants = user->deployer;
    *ret = who;
    return 0;
}

const char *access_role_name(enum access_role role)
{
    if (role == ACCESS_ADMIN)
        return "admin";
    return role == ACCESS_VIEWER ? "viewer" : "deployer";
}

bool access_is_deployer(const struct access *who)
{
    return who != NULL && who->role == ACCESS_DEPLOYER;
}

bool access_has_stack(const struct access *who, const char *stack)
{
    if (!access_is_deployer(who))
        return true;
    return stack[0] != '\0' && text_list_has(who->grants->stacks, who->grants->n_stacks, stack);
}

const char *access_stack_label(const Skep__Annotations *annotations)
{
    return labels_get(annotations, STACK_LABEL, "");
}

#define STACK_OF_SPEC(type, object)                                                                \
    (((const type *)(object))->spec != NULL                                                        \
         ? access_stack_label(((const type *)(object))->spec->annotations)                         \
         : "")

static const char *stack_of_service(const struct store *s, const char *id)
{
    const Skep__Service *service = store_service(s, id);

    return service != NULL ? STACK_OF_SPEC(Skep__Service, service) : "";
}

/* The tasks of a removed service stay in its stack until they have stopped. */
static const char *stack_of_revision(const struct store *s, const char *service_id,
                                     uint64_t version)
{
    if (store_service(s, service_id) != NULL)
        return stack_of_service(s, service_id);
    const Skep__Revision *revision = store_revision(s, service_id, version);

    return revision != NULL ? STACK_OF_SPEC(Skep__Revision, revision) : "";
}

const char *access_stack_of(const struct store *s, const ProtobufCMessage *object)
{
    const ProtobufCMessageDescriptor *type = object->descriptor;

    if (type == &skep__service__descriptor)
        return STACK_OF_SPEC(Skep__Service, object);
    if (type == &skep__network__descriptor)
        return STACK_OF_SPEC(Skep__Network, object);
    if (type == &skep__secret__descriptor)
        return STACK_OF_SPEC(Skep__Secret, object);
    if (type == &skep__config__descriptor)
        return STACK_OF_SPEC(Skep__Config, object);
    if (type == &skep__volume__descriptor)
        return ((const Skep__Volume *)object)->stack;
    if (type == &skep__mirror__descriptor)
        return ((const Skep__Mirror *)object)->stack;
    if (type == &skep__backup_run__descriptor)
        return ((const Skep__BackupRun *)object)->type == SKEP__BACKUP_RUN__TYPE__BACKUP
                   ? ((const Skep__BackupRun *)object)->stack
                   : "";
    if (type == &skep__project__descriptor)
        return ((const Skep__Project *)object)->name;
    if (type == &skep__image__descriptor)
        return ((const Skep__Image *)object)->stack;
    if (type == &skep__task__descriptor) {
        const Skep__Task *task = (const Skep__Task *)object;

        return stack_of_revision(s, task->service_id, task->spec_version);
    }
    if (type == &skep__revision__descriptor) {
        const Skep__Revision *revision = (const Skep__Revision *)object;

        return stack_of_revision(s, revision->service_id, revision->spec_version);
    }
    if (type == &skep__history__descriptor) {
        const Skep__History *history = (const Skep__History *)object;

        return history->stack[0] != '\0' ? history->stack : stack_of_service(s, history->id);
    }
    return "";
}

bool access_sees(const struct access *who, const struct store *s, const ProtobufCMessage *object)
{
    /* A kind that is not listed here is for admins. */
    static const Skep__Kind of_stacks[] = {
        SKEP__KIND__KIND_TASK,   SKEP__KIND__KIND_SERVICE,  SKEP__KIND__KIND_NETWORK,
        SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG,   SKEP__KIND__KIND_VOLUME,
        SKEP__KIND__KIND_IMAGE,  SKEP__KIND__KIND_REVISION, SKEP__KIND__KIND_HISTORY,
        SKEP__KIND__KIND_MIRROR, SKEP__KIND__KIND_PROJECT,
    };

    if (who == NULL || who->role == ACCESS_ADMIN)
        return true;
    Skep__Kind kind = object_kind(object);
    const Skep__Image *image = kind == SKEP__KIND__KIND_IMAGE ? (const Skep__Image *)object : NULL;

    for (size_t i = 0; image != NULL && i < image->n_projects; i++) {
        if (access_has_stack(who, image->projects[i]))
            return true;
    }
    for (size_t i = 0; i < ARRAY_LEN(of_stacks); i++) {
        if (kind == of_stacks[i])
            return access_has_stack(who, access_stack_of(s, object));
    }
    if (kind == SKEP__KIND__KIND_BACKUP_RUN)
        return access_is_deployer(who) && access_has_stack(who, access_stack_of(s, object));
    return kind == SKEP__KIND__KIND_NODE || kind == SKEP__KIND__KIND_CLUSTER;
}
