/* Finds the programs that are installed with agentd. */
#ifndef SKEP_AGENTD_PROGRAMS_H
#define SKEP_AGENTD_PROGRAMS_H

/* Looks beside this program, then in ../libexec/skep. Returns a malloc'ed path, or NULL. */
char *programs_find(const char *name);

#endif
