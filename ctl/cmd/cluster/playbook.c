#include "ctl/cmd/cluster/playbook.h"

#include <stdlib.h>

#include "common/spawn.h"
#include "ctl/cmd/cluster/askpass.h"
#include "ctl/ops/program.h"

enum { EXIT_NO_PROGRAM = 127 };

static int show(FILE *stream, const char *data, size_t size)
{
    (void)fwrite(data, 1, size, stream);
    (void)fflush(stream);
    return 0;
}

static int on_output(void *ctx, const char *data, size_t size, struct err *e)
{
    (void)e;
    return show(((struct ctl *)ctx)->out, data, size);
}

static int on_errors(void *ctx, const char *data, size_t size, struct err *e)
{
    (void)e;
    return show(((struct ctl *)ctx)->err, data, size);
}

/* Returns the program's exit status, or -ERR_*. */
static int run(struct ctl *c, const char *const argv[], struct err *e)
{
    const struct program program = {
        .argv = (char *const *)argv, .on_output = on_output, .on_errors = on_errors, .ctx = c
    };

    program_hold_signals();
    int rc = program_run(&program, e);

    program_release_signals();
    return rc;
}

int playbook_run(struct ctl *c, const struct playbook *p, struct err *e)
{
    CLEANUP_FREE char *folder = spawn_find("../share/skep/ansible", NULL);

    if (folder == NULL) /* ctl may run from the build tree */
        folder = spawn_find("../../deploy/ansible", NULL);
    if (folder == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "the playbook in share/skep/ansible is missing; reinstall Skep");
    const char *transfer = getenv("ANSIBLE_SSH_TRANSFER_METHOD");
    const char *const argv[] = {
        "env",
        "LC_ALL=C.UTF-8",            /* Ansible refuses other encodings */
        "PYTHONDONTWRITEBYTECODE=1", /* the playbook's folder belongs to the package */
        "ANSIBLE_STDOUT_CALLBACK=skep_progress",
        "ANSIBLE_DEPRECATION_WARNINGS=false",
        "ANSIBLE_HOST_PATTERN_MISMATCH=ignore",
        "ANSIBLE_PYTHON_INTERPRETER=auto_silent",
        "ANSIBLE_PIPELINING=true",
        /* A greeting in .bashrc breaks sftp and scp. */
        arena_printf(&c->arena, "ANSIBLE_SSH_TRANSFER_METHOD=%s",
                     transfer != NULL ? transfer : "piped"),
        "ansible-playbook",
        "--extra-vars={\"skep_ssh_aliases\": true}",
        arena_printf(&c->arena, "--inventory=%s", p->inventory),
        arena_printf(&c->arena, "--extra-vars=%s", p->variables),
        arena_printf(&c->arena, "%s/%s", folder, p->file != NULL ? p->file : "skep.yml"),
        NULL,
    };

    askpass_start(c);
    int status = run(c, argv, e);

    if (status == EXIT_NO_PROGRAM)
        return err_set(
            e, ERR_NOT_FOUND,
            "this command needs Ansible; install it with 'sudo apt install ansible-core'");
    if (status > 0)
        return err_set(e, ERR_PRECONDITION,
                       "The playbook has stopped. Remove the cause, and repeat this command to "
                       "continue. Variables go in group_vars/all.yml or host_vars/HOST.yml in %s",
                       p->folder);
    return status;
}
