/* Makes the token of `ctl ui`, and keeps it across restarts as part of the address in a file. */
#ifndef SKEP_CTL_UI_TOKEN_H
#define SKEP_CTL_UI_TOKEN_H

#include "ctl/ui/guard.h"

#define UI_TOKEN_QUERY "/?token="

/* Takes the token from the address in the file, or draws one if path is "" or does not exist.
 * Refuses a file that another user could have read or written. */
int ui_token_load(const char *path, char ret[UI_TOKEN_CHARS + 1], struct err *e) MUST_CHECK;
/* Replaces the file, with mode 0600. */
int ui_token_save(const char *path, const char *address, struct err *e) MUST_CHECK;

#endif
