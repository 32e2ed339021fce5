/* Implements skep-tar, which agentd runs for the backup and the restore of a volume.
 *
 *   skep-tar pack DIRECTORY DESCRIPTION    writes the archive to standard output
 *   skep-tar unpack DIRECTORY              reads it from standard input
 *   skep-tar check                         only verifies it
 *
 * DESCRIPTION is a JSON object with the volume's "Labels". A failure prints its reason to standard
 * error. On success, unpack prints {"Labels": {...}, "Size": BYTES} there. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agentd/volumes/tar/tar.h"

static int pack(const char *directory, const char *description, struct err *e)
{
    json_t *o = json_loads(description, 0, NULL);
    int rc = tar_pack(directory, json_object_get(o, "Labels"), STDOUT_FILENO, e);

    json_decref(o);
    return rc;
}

static int unpack(const char *directory, struct err *e)
{
    struct tar_summary s;
    int rc = tar_unpack(directory, STDIN_FILENO, &s, e);

    if (rc < 0)
        return rc;
    json_t *o = json_pack("{so,sI}", "Labels", s.labels, "Size", (json_int_t)s.size_bytes);

    if (directory != NULL && json_dumpf(o, stderr, JSON_COMPACT) < 0)
        rc = err_set(e, ERR_IO, "cannot report the result");
    json_decref(o);
    return rc;
}

int main(int argc, char **argv)
{
    struct err e = { 0 };
    int rc;

    if (argc == 4 && strcmp(argv[1], "pack") == 0)
        rc = pack(argv[2], argv[3], &e);
    else if (argc == 3 && strcmp(argv[1], "unpack") == 0)
        rc = unpack(argv[2], &e);
    else if (argc == 2 && strcmp(argv[1], "check") == 0)
        rc = unpack(NULL, &e);
    else
        rc = err_set(&e, ERR_INVALID, "usage: skep-tar check <BACKUP");
    if (rc < 0)
        (void)fprintf(stderr, "%s\n", err_message(&e, rc));
    return rc < 0;
}
