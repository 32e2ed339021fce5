/* Runs one of Skep's Ansible playbooks for a `cluster` command, and shows its progress. */
#ifndef SKEP_CTL_CMD_CLUSTER_PLAYBOOK_H
#define SKEP_CTL_CMD_CLUSTER_PLAYBOOK_H

#include "ctl/cmd/cmd.h"

struct playbook {
    const char *file;      /* in deploy/ansible; NULL means skep.yml */
    const char *folder;    /* where the user may keep group_vars and host_vars */
    const char *inventory; /* the path of the file */
    const char *variables; /* a JSON object */
};

/* Fails if this machine lacks Ansible or the playbooks. */
int playbook_check(struct ctl *c, struct err *e) MUST_CHECK;
/* Returns 0 if the playbook has succeeded, or -ERR_*. */
int playbook_run(struct ctl *c, const struct playbook *p, struct err *e) MUST_CHECK;

#endif
