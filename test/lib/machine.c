/* Tells whether this machine can run a test. */
#include "test/lib/machine.h"

#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

enum { NODE_MAJOR_MIN = 26 }; /* as in test/ui/package.json */

/* Tries the rights in a child, because root lacks them in a container without privileges. */
static bool has_namespaces(void)
{
    int status = -1;
    pid_t child = geteuid() == 0 ? fork() : -1;

    if (child == 0)
        _exit(unshare(CLONE_NEWNS | CLONE_NEWNET) < 0 ||
              mount("", "/", "", MS_REC | MS_PRIVATE, NULL) < 0);
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static bool has_node(void)
{
    // NOLINTNEXTLINE(bugprone-command-processor): the command is a constant.
    FILE *out = popen("node --version 2>/dev/null", "re");
    char version[32] = "";

    if (out == NULL)
        return false;
    if (fgets(version, sizeof(version), out) == NULL)
        version[0] = '\0';
    (void)pclose(out);
    return version[0] == 'v' && strtol(version + 1, NULL, 10) >= NODE_MAJOR_MIN;
}

static bool has_program(const char *name)
{
    char path[PATH_MAX];

    for (const char *at = getenv("PATH"); at != NULL && *at != '\0'; at += strspn(at, ":")) {
        int length = (int)strcspn(at, ":");

        (void)snprintf(path, sizeof(path), "%.*s/%s", length, at, name);
        if (access(path, X_OK) == 0)
            return true;
        at += length;
    }
    return false;
}

const char *machine_lacks(const char *words)
{
    static char reason[128];
    char word[100];

    for (int length; sscanf(words, "%99s%n", word, &length) == 1; words += length) {
        if (strcmp(word, "root") == 0) {
            if (!has_namespaces())
                return "it needs root, with the right to create namespaces";
        } else if (strcmp(word, "node") == 0) {
            if (has_node())
                continue;
            (void)snprintf(reason, sizeof(reason), "it needs Node.js %d or later in PATH",
                           NODE_MAJOR_MIN);
            return reason;
        } else if (word[0] == '/' ? access(word, F_OK) < 0 : !has_program(word)) {
            (void)snprintf(reason, sizeof(reason), "it needs %s", word);
            return reason;
        }
    }
    return NULL;
}
