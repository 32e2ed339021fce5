/* Makes a repository ready for a cluster. Every step looks at what is there, and the nodes'
 * password follows from the user's, so a repetition after a crash adds nothing twice. */
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/json_member.h"
#include "common/text.h"
#include "common/tls/password.h"
#include "managerd/repository/internal.h"

static int read_id(struct operation *op)
{
    int rc = operation_read(op, RESTIC_ARGS("cat", "config"));

    if (rc < 0)
        return rc;
    json_auto_t *config = json_loads(operation_output(op), 0, NULL);

    op->access->repository_id = arena_strdup(&op->arena, json_member_text(config, "id"));
    if (!restic_is_id(op->access->repository_id))
        return err_set(&op->result.error, ERR_PROTO, "restic has printed no id of the repository");
    return 0;
}

static int create(struct operation *op)
{
    const struct restic_command c = { .args = RESTIC_ARGS("init"), .stall_ms = 2 * BRIEF_STALL_MS };
    int rc = operation_run(op, c);

    return rc < 0 ? rc : read_id(op);
}

/* This cluster's retention would remove the backups of the other. */
static int check_owner(struct operation *op)
{
    struct listing l = { 0 };
    int rc = operation_list(op, &l);
    const struct listed *state = listing_newest_state(&l);

    if (state == NULL ||
        (state->cluster_id != NULL && strcmp(state->cluster_id, op->cluster_id) == 0))
        return rc;
    return err_set(&op->result.error, ERR_PRECONDITION,
                   "the repository holds the backups of another cluster; bring that back with `ctl "
                   "backup restore --repository`, or choose another repository");
}

static int read_key_id(struct operation *op, Skep__BackupAccess *access)
{
    const struct restic_command c = { .access = access,
                                      .args = RESTIC_ARGS("key", "list", "--json", "--no-lock"),
                                      .stall_ms = BRIEF_STALL_MS };
    int rc = operation_run_locked(op, c);

    if (rc < 0)
        return rc;
    json_auto_t *keys = json_loads(operation_output(op), 0, NULL);

    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);

        if (json_is_true(json_object_get(key, "current")))
            access->key_id = arena_strdup(&op->arena, json_member_text(key, "id"));
    }
    return 0;
}

static int add_key(struct operation *op, Skep__BackupAccess *node)
{
    CLEANUP_CLOSE int fd = memfd_create("password", MFD_CLOEXEC);
    const struct restic_command c = {
        .args = RESTIC_ARGS("key", "add", "--user=nodes", "--host", RESTIC_HOST,
                            "--new-password-file=/proc/self/fd/0"),
        .input_fd = &fd,
        .stall_ms = 2 * BRIEF_STALL_MS,
    };

    if (fd < 0 || !fd_write_all(fd, node->password, strlen(node->password)))
        return err_errno(&op->result.error, errno, "cannot hold the nodes' password in memory");
    int rc = operation_run_locked(op, c);

    return rc < 0 ? rc : read_key_id(op, node);
}

static int provide_node_key(struct operation *op)
{
    Skep__BackupAccess node = *op->access;
    const char *salt = arena_printf(&op->arena, "nodes of %s", node.repository_id);
    uint8_t key[AEAD_KEY_BYTES];

    password_derive(op->access->password, salt, strlen(salt), key);
    node.password = arena_alloc(&op->arena, 2 * sizeof(key) + 1);
    node.key_id = (char *)protobuf_c_empty_string;
    text_format_hex(node.password, key, sizeof(key));
    int rc = read_key_id(op, &node);

    if (rc == -ERR_UNAUTHENTICATED)
        rc = add_key(op, &node);
    op->result.node_password = node.password;
    op->result.node_key_id = node.key_id;
    return rc;
}

int operation_open(struct operation *op)
{
    const char *own_id = op->access->repository_id;

    op->access->key_id = (char *)protobuf_c_empty_string;
    int rc = read_id(op);

    if (rc == -ERR_NOT_FOUND)
        rc = create(op);
    else if (rc == 0 && strcmp(own_id, op->access->repository_id) != 0)
        rc = check_owner(op);
    if (rc == 0)
        rc = read_key_id(op, op->access);
    return rc < 0 ? rc : provide_node_key(op);
}
