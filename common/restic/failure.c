#include "common/restic/failure.h"

#include <string.h>

#include "common/json_member.h"
#include "common/restic/access.h"
#include "common/restic/launch.h"
#include "common/utf8.h"

enum { SIGNS_MAX = 16 };

/* The first cause with a sign in a message counts. */
static const struct cause {
    enum err_code code;
    const char *text;
    const char *signs[SIGNS_MAX];
} causes[] = {
    { ERR_UNAUTHENTICATED,
      "the password does not open the repository; give the one that it was created with in "
      "--password-file",
      { "wrong password" } },
    { ERR_BUSY,
      "the repository is locked; wait for that restic, or run `restic unlock --remove-all` if it "
      "has ended",
      { "already locked" } },
    { ERR_NO_SPACE,
      "the repository or this host's disk is full; make room there",
      { "no space left", "quota exceeded", "insufficient storage", "minimum free",
        "cap exceeded" } },
    { ERR_IO, "restic cannot read every file", { "\"during\":\"archival\"" } },
    { ERR_PERMISSION,
      "the repository is read-only; managerd's unit lets it write only below /mnt, /media, /srv "
      "and /var/backups",
      { "read-only file system" } },
    { ERR_PERMISSION,
      "the repository's server is not trusted; check SSH_KNOWN_HOSTS or CA_CERTIFICATE in the env "
      "file",
      { "host key verification failed", "x509:" } },
    { ERR_PERMISSION,
      "the repository is read-only or refuses access; check its permissions and the env file",
      { "permission denied", "access denied", "forbidden", "unauthorized", "access key id",
        "signature we calculated" } },
    { ERR_NO_SPACE,
      "the repository's server cannot write; it may be full or read-only",
      { "SSH_FX_FAILURE" } },
    { ERR_UNSUPPORTED,
      "ssh is not installed on this host; install the package openssh-client",
      { "ssh: not found" } },
    { ERR_UNAVAILABLE,
      "the repository cannot be reached; check its address and its server",
      { "connection refused", "timed out", "timeout", "no route to host", "unreachable",
        "no such host", "could not resolve", "dial tcp", "connection reset", "connection lost",
        "broken pipe", "ssh command exited", "unable to start the sftp session",
        "service unavailable", "bad gateway", "\": EOF" } },
    { ERR_IO,
      "the repository's server has failed; it may be full",
      { "internal error", "internal server error", "Save(<" } },
    { ERR_NOT_FOUND,
      "this host finds no repository at that address; a folder must be mounted on every host",
      { "unable to open config file", "specified bucket does not exist" } },
    { ERR_CORRUPT,
      "the repository is damaged; `restic check --read-data` shows where",
      { "ciphertext verification failed", "invalid data returned", "does not match",
        "contains errors", "not found in", "is damaged", "<data/" } },
    { ERR_PRECONDITION,
      "the creation of the repository was interrupted, or its file config is lost; use an empty "
      "place",
      { "already contains keys" } },
    { ERR_IO,
      "rclone cannot open the remote; check that " RCLONE_CONFIG " defines it on every host",
      { "Failed to create file system", "error talking HTTP to rclone" } },
};

static size_t find_cause(const char *line)
{
    for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
        for (size_t j = 0; j < SIGNS_MAX && causes[i].signs[j] != NULL; j++) {
            if (strcasestr(line, causes[i].signs[j]) != NULL)
                return i;
        }
    }
    return ARRAY_LEN(causes);
}

/* Keeps the end of a long message, where Go's errors have their cause. */
static const char *quote(struct arena *a, const char *line, const Skep__BackupAccess *access,
                         size_t size_max)
{
    json_auto_t *json = json_loads(line, 0, NULL);
    const char *message = json_member_text(json, "message");
    char *text = restic_redact(a, access, message[0] != '\0' ? message : line);

    text[strcspn(text, "\n")] = '\0';
    utf8_clean(text);
    if (strncmp(text, "Fatal: ", 7) == 0)
        text += 7;
    return strlen(text) <= size_max ? text
                                    : arena_printf(a, "...%s", utf8_tail(text, size_max - 3));
}

int restic_explain(const char *messages, const Skep__BackupAccess *access, struct err *e)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    char *rest = arena_strdup(&arena, messages);
    const char *best_line = NULL;
    size_t best = ARRAY_LEN(causes);

    for (const char *line; (line = strsep(&rest, "\r\n")) != NULL;) {
        size_t cause = find_cause(line);

        /* restic 0.14 adds stack traces, whose paths begin with a tab. */
        if (line[0] == '\0' || line[0] == '\t')
            continue;
        if (best_line == NULL || cause < best ||
            (best == ARRAY_LEN(causes) && strstr(line, "Fatal: ") != NULL)) {
            best = cause;
            best_line = line;
        }
    }
    if (best_line == NULL)
        return err_set(e, ERR_IO, "restic has failed without a message");
    bool known = best < ARRAY_LEN(causes);
    const char *text = known ? causes[best].text : "restic has failed";
    size_t room = ERR_MESSAGE_BYTES_MAX - strlen(text) - sizeof(" ()");

    return err_set(e, known ? causes[best].code : ERR_IO, "%s (%s)", text,
                   quote(&arena, best_line, access, room));
}
