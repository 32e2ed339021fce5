/* Starts the server of `ctl ui` from its options, and prints its address. */
#ifndef SKEP_CTL_API_UI_SERVER_H
#define SKEP_CTL_API_UI_SERVER_H

#include "common/flags.h"
#include "ctl/client/client.h"

/* The server runs in other threads until the process ends; f and managers must live as long. */
int ui_server_start(const struct flags *f, const struct client_options *managers,
                    struct err *e) MUST_CHECK;

#endif
