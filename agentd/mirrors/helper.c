/* Sets the program that DRBD's module calls on events, while this host has mirrors. There is one
 * for all devices. The usual one, drbdadm, fails for a device that it does not know, and the kernel
 * then refuses to resynchronise it. Our script passes other devices' events on to the former one.
 */
#include "agentd/mirrors/internal.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARAMETER "/sys/module/drbd/parameters/usermode_helper"
#define NAME "skep-drbd-helper"
#define FORMER_IS "\nformer='"

enum { PARAMETER_BYTES = 80, SCRIPT_BYTES_MAX = 4096 };

/* Status 0 leaves a primary frozen after "fence-peer". The script then ends the link, as the agent
 * would (keep_primary() in core/side.c), because the agent may not be running. */
#define SCRIPT                                                                                     \
    "#!/bin/sh\n"                                                                                  \
    "# The kernel calls this for DRBD's events. Skep's agent has written it." FORMER_IS "%s'\n"    \
    "case $2 in\n" RESOURCE_PREFIX "*)\n"                                                          \
    "    if [ \"$1\" = fence-peer ] && " DRBDSETUP " status \"$2\" | grep -q suspended:; then\n"   \
    "        set -- $(" DRBDSETUP " show \"$2\" |\n"                                               \
    "            sed -n 's/^[[:space:]]*address[[:space:]]*\\(ipv.\\) \\(.*\\);/\\1:\\2/p')\n"     \
    "        " DRBDSETUP " disconnect \"$2\" \"$1\" --force &\n"                                   \
    "    fi\n"                                                                                     \
    "    ;;\n"                                                                                     \
    "minor-7[0-9][0-9][0-9][0-9][0-9]) ;;\n"                                                       \
    "*) [ ! -x \"$former\" ] || exec \"$former\" \"$@\" ;;\n"                                      \
    "esac\n"                                                                                       \
    "exit 0\n"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Returns the helper that the host had before ours, to be freed. */
static char *find_former(bool *ret_is_ours)
{
    CLEANUP_BUF struct buf text = BUF_INIT(SCRIPT_BYTES_MAX), script = BUF_INIT(SCRIPT_BYTES_MAX);
    const char *line = buf_read_file(&text, PARAMETER, NULL) == 0 ? buf_str(&text) : "";
    CLEANUP_FREE char *present = xstrndup(line, strcspn(line, "\n'"));

    *ret_is_ours = strcmp(basename(present), NAME) == 0;
    if (!*ret_is_ours)
        return TAKE_PTR(present);
    line = buf_read_file(&script, present, NULL) == 0 ? strstr(buf_str(&script), FORMER_IS) : NULL;
    if (line == NULL)
        return xstrdup("/sbin/drbdadm");
    line += strlen(FORMER_IS);
    return xstrndup(line, strcspn(line, "'"));
}

static int install(const char *state_dir, struct err *e)
{
    bool is_ours;
    CLEANUP_FREE char *former = find_former(&is_ours);
    CLEANUP_FREE char *script = xasprintf(SCRIPT, former);
    CLEANUP_FREE char *path = xasprintf("%s/" NAME, state_dir);
    CLEANUP_FREE char *draft = xasprintf("%s.new", path);

    if (strlen(path) >= PARAMETER_BYTES || path[0] != '/')
        return err_set(e, ERR_INVALID, "DRBD needs an absolute --state-dir of at most %zu bytes",
                       PARAMETER_BYTES - sizeof("/" NAME));
    /* The kernel must never find the script without its mode. */
    int rc = buf_replace_file(state_dir, basename(draft), script, e);

    if (rc == 0 && (chmod(draft, S_IRWXU) < 0 || rename(draft, path) < 0 || access(path, X_OK) < 0))
        return err_errno(e, errno, "make %s executable", path);
    return rc < 0 ? rc : sysfs_write(PARAMETER, path, e);
}

int helper_install(const char *state_dir, struct err *e)
{
    (void)pthread_mutex_lock(&lock);
    int rc = install(state_dir, e);

    (void)pthread_mutex_unlock(&lock);
    return rc;
}

void helper_remove(void)
{
    CLEANUP_BUF struct buf proc = BUF_INIT(PROC_BYTES_MAX);
    bool is_ours;

    (void)pthread_mutex_lock(&lock);
    CLEANUP_FREE char *former = find_former(&is_ours);

    /* If this fails, the script stays and does no harm. */
    if (is_ours && buf_read_file(&proc, DRBD_PROC, NULL) == 0 &&
        !drbd_state_has_any(buf_str(&proc), MINOR_FIRST, MINOR_COUNT))
        (void)!sysfs_write(PARAMETER, former, NULL);
    (void)pthread_mutex_unlock(&lock);
}
