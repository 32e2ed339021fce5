/* Gives the status of a rebalancing its JSON form. */
#ifndef SKEP_CTL_JSON_JSON_REBALANCE_H
#define SKEP_CTL_JSON_JSON_REBALANCE_H

#include <jansson.h>

#include "proto/rebalance.pb-c.h"

/* The caller owns the result. */
json_t *rebalance_status_json(const Skep__RebalanceStatus *status);

#endif
