/* Declares the options and the manual texts that the commands of secrets and configs share. */
#ifndef SKEP_CTL_SECRET_FLAGS_H
#define SKEP_CTL_SECRET_FLAGS_H

#include "common/flags.h"

extern const struct flag file_create_flags[], file_update_flags[], file_versions_flags[];

/* clang-format off */
#define TEMPLATES                                                                                  \
    " With --template-driver golang every task gets the content with its {{...}} filled in: fields as " \
    "{{.Node.Hostname}}, {{.Service.Name}} and {{.Task.Slot}}, {{env \"NAME\"}}, {{secret \"TARGET\"}} and " \
    "{{config \"TARGET\"}} of the same service, {{if eq A B}}...{{else}}...{{end}}, and what else Go's " \
    "text/template has, but define, template, block, break and continue. The result has at most 1000 KiB."

#define FILE_UPDATES(what)                                                                         \
    "Services that use the " what " by name get the new version by their own rolling update, and keep " \
    "their image. Services that use NAME@NUMBER stay at that version. Equal content changes nothing. " \
    "The command waits until every task has the new version. If the update of a service fails, the " \
    "previous version comes back in all services, and the exit status is 1. Ctrl-C leaves the update " \
    "running in the background."
#define FILE_VERSIONS                                                                              \
    "A version is kept while a service, a task or a revision in a service's history uses it."
#define FILE_REMOVES                                                                               \
    "Refused while services use them. NAME removes all versions. NAME@NUMBER destroys one older " \
    "version, after which no rollback can return to it."
/* clang-format on */

#endif
