/* Names what agents and ctl must agree on in the result of `ctl network check`. */
#ifndef SKEP_COMMON_MODEL_NETWORK_CHECK_H
#define SKEP_COMMON_MODEL_NETWORK_CHECK_H

/* Marks a finding, as NetworkDifference.what, that may be the operator's intention or that does no
 * harm at present. It does not make the check fail. */
#define NETWORK_CHECK_WARNING "warning"

#endif
