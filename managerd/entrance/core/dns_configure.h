/* Turns `ctl dns configure` into a change of the store. Pure. */
#ifndef SKEP_MANAGERD_ENTRANCE_CORE_DNS_CONFIGURE_H
#define SKEP_MANAGERD_ENTRANCE_CORE_DNS_CONFIGURE_H

#include "managerd/model/control.h"

/* *ret_settings are the next ones, or NULL for a removal. They point into the request and the
 * store. No error quotes the variables. */
int dns_configure(const struct control_env *env, const Skep__DnsConfigureRequest *request,
                  struct store_tx *tx, const Skep__DnsSettings **ret_settings,
                  struct err *e) MUST_CHECK;

#endif
