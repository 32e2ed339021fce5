#include "common/restic/access.h"

#include <fnmatch.h>
#include <string.h>

#include "common/text.h"
#include "common/text_match.h"

#define WORD "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

enum { TEXT_BYTES_MAX = 1024, VARIABLES_MAX = 32, VALUES_BYTES_MAX = 64 << 10 };

/* These are patterns of fnmatch() with FNM_EXTMATCH. */
static const char addresses[] = "@(/|local:/|@(sftp|rest|s3|b2|azure|gs|swift|rclone):)?*";
static const char plain_variables[] =
    "@(AWS_?(DEFAULT_)REGION|AZURE_@(ACCOUNT_NAME|ENDPOINT_SUFFIX)|GOOGLE_PROJECT_ID|NO_PROXY|"
    "OS_*@(NAME|_ID|_URL)|ST_@(AUTH|USER)|RESTIC_@(COMPRESSION|PACK_SIZE|REST_USERNAME)|"
    "SSH_KNOWN_HOSTS|CA_CERTIFICATE)";
static const char secret_variables[] =
    "@(AWS_@(ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN)|B2_ACCOUNT_@(ID|KEY)|"
    "AZURE_ACCOUNT_@(KEY|SAS)|GOOGLE_@(ACCESS_TOKEN|CREDENTIALS)|HTTP?(S)_PROXY|ST_KEY|"
    "OS_@(PASSWORD|AUTH_TOKEN|APPLICATION_CREDENTIAL_SECRET)|RESTIC_REST_PASSWORD|SSH_PRIVATE_KEY)";

static bool matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* Tells whether text is NAME:PATH, with a name that rclone's file can have. rclone would take a
 * leading hyphen for an option, and a leading colon or a comma for settings, which can name a
 * program. It has no syntax outside ASCII. */
static bool is_rclone_remote(const char *text)
{
    size_t length = 0;

    while (text[length] != '\0' &&
           ((uint8_t)text[length] > 0x7f || strchr(WORD ".+@- ", text[length]) != NULL))
        length++;
    return length > 0 && text[0] != '-' && text[0] != ' ' && text[length - 1] != ' ' &&
           text[length] == ':' && text[length + 1] != '\0';
}

const char *restic_variable(const Skep__BackupAccess *access, const char *name)
{
    for (size_t i = access->n_env; i-- > 0;) {
        if (strcmp(access->env[i]->key, name) == 0)
            return access->env[i]->value[0] != '\0' ? access->env[i]->value : NULL;
    }
    return NULL;
}

const char *restic_ssh_target(struct arena *a, const char *repository)
{
    bool is_url = matches("sftp://*", repository);

    if (!matches(is_url ? "sftp://*/?*" : "sftp:*:?*", repository))
        return NULL;
    char *server = arena_strdup(a, repository + strlen(is_url ? "sftp://" : "sftp:"));
    const char *user = "root";
    const char *port = "22";

    server[strcspn(server, is_url ? "/" : ":")] = '\0';
    if (strchr(server, '@') != NULL)
        user = strsep(&server, "@");
    char *colon = strrchr(server, ':');

    if (colon != NULL && text_consists_of(colon + 1, "0123456789")) {
        *colon = '\0';
        port = colon + 1;
    }
    if (matches("\\[*\\]", server)) {
        server[strlen(server) - 1] = '\0';
        server++;
    }
    if (!text_consists_of(user, WORD ".-") || !text_consists_of(server, WORD ".-:") ||
        server[0] == '-')
        return NULL;
    return arena_printf(a, "-l %s -p %s %s", user, port, server);
}

static char *percent_encode(struct arena *a, const char *text)
{
    char *encoded = arena_array(a, strlen(text) + 1, 3);

    for (char *end = encoded; *text != '\0'; text++)
        end +=
            snprintf(end, 4, strchr(WORD ".-~", *text) != NULL ? "%c" : "%%%02X", (uint8_t)*text);
    return encoded;
}

/* restic 0.14 takes the login of a REST server only in the address. */
const char *restic_address(struct arena *a, const Skep__BackupAccess *access)
{
    const char *user = restic_variable(access, "RESTIC_REST_USERNAME");
    const char *password = restic_variable(access, "RESTIC_REST_PASSWORD");

    if (user == NULL || password == NULL || !matches("rest:*://*", access->repository))
        return access->repository;
    const char *server = strstr(access->repository, "://") + 3;

    return arena_printf(a, "%.*s%s:%s@%s", (int)(server - access->repository), access->repository,
                        percent_encode(a, user), percent_encode(a, password), server);
}

static int check_variables(const Skep__BackupAccess *access, struct err *e)
{
    size_t size = 0;

    for (size_t i = 0; i < access->n_env; i++) {
        const char *name = access->env[i]->key;

        size += strlen(access->env[i]->value);
        if (i == VARIABLES_MAX || size > VALUES_BYTES_MAX)
            return err_set(e, ERR_INVALID, "the env file may have at most %d variables and %d KiB",
                           VARIABLES_MAX, VALUES_BYTES_MAX >> 10);
        if (strlen(name) >= TEXT_SHORT_MAX || !text_consists_of(name, WORD))
            return err_set(e, ERR_INVALID, "variable %zu of the env file has no valid name", i + 1);
        if (!matches(plain_variables, name) && !matches(secret_variables, name))
            return err_set(
                e, ERR_INVALID,
                "the env file may contain only the settings of a repository's server; remove %s",
                name);
    }
    return 0;
}

static int require_both(const Skep__BackupAccess *access, const char *first, const char *second,
                        struct err *e)
{
    if (restic_variable(access, first) == NULL || restic_variable(access, second) == NULL)
        return err_set(e, ERR_INVALID, "this repository needs an --env-file with %s and %s", first,
                       second);
    return 0;
}

int restic_check_access(const Skep__BackupAccess *access, struct err *e)
{
    CLEANUP_ARENA struct arena arena = { 0 };
    const char *address = access != NULL ? access->repository : "";

    if (access == NULL || strlen(address) > TEXT_BYTES_MAX || !text_printable(address) ||
        !matches(addresses, address) ||
        (matches("rclone:*", address) && !is_rclone_remote(address + strlen("rclone:"))))
        return err_set(e, ERR_INVALID,
                       "the repository must be an absolute path, or begin with sftp:, s3:, rest:, "
                       "b2:, azure:, gs:, swift: or rclone:NAME:");
    if (matches("*://*:*@*", address))
        return err_set(
            e, ERR_INVALID,
            "the repository's address is shown to operators, so it cannot contain a password; use "
            "--env-file, for a REST server with RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD");
    if (access->password[0] == '\0' || strlen(access->password) > TEXT_BYTES_MAX)
        return err_set(e, ERR_INVALID,
                       "the repository needs a password of 1 to %d bytes; use --password-file",
                       TEXT_BYTES_MAX);
    if (check_variables(access, e) < 0)
        return -ERR_INVALID;
    /* Without keys, restic would look for credentials that differ from host to host. */
    if (matches("s3:*", address))
        return require_both(access, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", e);
    if (!matches("sftp:*", address))
        return 0;
    if (restic_ssh_target(&arena, address) == NULL)
        return err_set(
            e, ERR_INVALID,
            "an SFTP repository has the form sftp:USER@HOST:PATH or sftp://USER@HOST:PORT/PATH");
    return require_both(access, "SSH_PRIVATE_KEY", "SSH_KNOWN_HOSTS", e);
}

/* Searches the original, because one secret may be a part of another. */
static void hide(const char *original, char *copy, const char *secret)
{
    if (secret[0] == '\0')
        return;
    for (const char *at = original; (at = strstr(at, secret)) != NULL; at++)
        memset(copy + (at - original), '*', strlen(secret));
}

char *restic_redact(struct arena *a, const Skep__BackupAccess *access, const char *text)
{
    char *copy = arena_strdup(a, text);

    hide(text, copy, access->password);
    for (size_t i = 0; i < access->n_env; i++) {
        if (matches(plain_variables, access->env[i]->key))
            continue;
        hide(text, copy, access->env[i]->value);
        hide(text, copy, percent_encode(a, access->env[i]->value));
    }
    /* A URL may carry a signature in its query, in another order than the variable has. */
    for (char *at = copy; (at = strstr(at, "sig=")) != NULL;)
        memset(at, '*', strcspn(at, "&\" \n"));
    return copy;
}
