#include "ctl/cmd/cluster/playbook.h"

#include <stdlib.h>
#include <string.h>

#include "common/spawn.h"
#include "ctl/client/workstation.h"
#include "ctl/cmd/cluster/askpass.h"
#include "ctl/ops/program.h"

#define CONTROL_FOLDER "ANSIBLE_SSH_CONTROL_PATH_DIR"

enum { ANSIBLE_MINOR_MIN = 14 };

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
    const char *sockets = NULL;

    program_hold_signals();
    /* By default, Ansible keeps ssh's sockets in ~/.ansible/cp. */
    if (getenv(CONTROL_FOLDER) == NULL && !workstation_suits_sockets(getenv("HOME")))
        sockets = workstation_make_folder(&c->arena, "ssh", NULL);
    if (sockets != NULL)
        (void)setenv(CONTROL_FOLDER, sockets, 1);
    int rc = program_run(&program, e);

    if (sockets != NULL) {
        (void)unsetenv(CONTROL_FOLDER);
        (void)workstation_remove_folder(sockets);
    }
    program_release_signals();
    return rc;
}

/* The first line is "ansible-playbook 2.10.8" or "ansible-playbook [core 2.12.0]". */
static int check_version(struct arena *a, struct err *e)
{
    const char *number = strpbrk(program_version(a, "ansible-playbook"), "0123456789");

    if (number == NULL || strncmp(number, "2.", 2) != 0 ||
        strtol(number + 2, NULL, 10) >= ANSIBLE_MINOR_MIN)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "The playbook has stopped. It is made for Ansible 2.%d or later, not %.*s; if "
                   "that is the cause, remove it, install pipx, "
                   "run 'pipx install ansible-core && pipx ensurepath', and log in again",
                   ANSIBLE_MINOR_MIN, (int)strspn(number, "0123456789."), number);
}

static char *find_folder(void)
{
    char *folder = spawn_find("../share/skep/ansible", NULL);

    /* ctl may run from the build tree. */
    return folder != NULL ? folder : spawn_find("../../deploy/ansible", NULL);
}

int playbook_check(struct ctl *c, struct err *e)
{
    const char *const argv[] = { "/bin/sh", "-c", "command -v ansible-playbook >/dev/null", NULL };
    CLEANUP_FREE char *folder = find_folder();

    if (folder == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "the playbook in share/skep/ansible is missing; reinstall Skep, and link to "
                       "ctl instead of copying it");
    int status = run(c, argv, e);

    return status <= 0 ? status
                       : err_set(e, ERR_NOT_FOUND, "this command needs Ansible; %s",
                                 workstation_advice(TOOL_ANSIBLE));
}

int playbook_run(struct ctl *c, const struct playbook *p, struct err *e)
{
    int rc = playbook_check(c, e);

    if (rc < 0)
        return rc;
    CLEANUP_FREE char *folder = find_folder();
    const char *transfer = getenv("ANSIBLE_SSH_TRANSFER_METHOD");
    const char *const argv[] = {
        "env",
        workstation_utf8(),          /* Ansible refuses other encodings */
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

    if (status > 0 && check_version(&c->arena, e) < 0)
        return -ERR_PRECONDITION;
    if (status <= 0)
        return status;
    /* An error's message has no room for a long path. */
    (void)fprintf(c->err, "Variables go in group_vars/all.yml or host_vars/HOST.yml in %s\n",
                  p->folder);
    return err_set(
        e, ERR_PRECONDITION,
        "The playbook has stopped. Remove the cause, and repeat this command to continue.");
}
