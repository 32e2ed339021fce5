/* Gives the table of commands to ctl/cli. */
#ifndef SKEP_CTL_COMMANDS_H
#define SKEP_CTL_COMMANDS_H

/* Call this before any function of ctl/cli/cli.h. */
void commands_register(void);

#endif
