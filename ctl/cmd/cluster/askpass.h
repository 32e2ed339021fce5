/* Asks the user once for each passphrase, password and host key that a `cluster` command needs.
 *
 * Such a command runs many copies of ssh at once, also for jump hosts and after idle times. They
 * and the playbook put their questions through a link to ctl, to a process that keeps the answers
 * in its memory until the command ends. Beside the link, the file "asking" exists while the user
 * is being asked. */
#ifndef SKEP_CTL_CMD_CLUSTER_ASKPASS_H
#define SKEP_CTL_CMD_CLUSTER_ASKPASS_H

#include "ctl/cmd/cmd.h"

/* Starts that process unless it runs, and names the link in SSH_ASKPASS and SKEP_ASKPASS. A command
 * calls this before it connects to a manager. A failure is only a warning. */
void askpass_start(struct ctl *c);
/* Tells whether a question waits for the user's answer. Any thread. */
bool askpass_is_asking(void);

/* Tells whether ctl was started through the link. */
bool askpass_is_called(const char *argv0);
/* `LINK QUESTION [ASKER]` prints the answer. Whoever repeats a question has found the answer wrong,
 * so the user is asked again. The default asker is the calling ssh. Returns the exit status. */
int askpass_main(int argc, char **argv);

#endif
