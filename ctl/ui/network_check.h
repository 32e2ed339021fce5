/* Runs `ctl network check` for the page. */
#ifndef SKEP_CTL_UI_NETWORK_CHECK_H
#define SKEP_CTL_UI_NETWORK_CHECK_H

#include "ctl/api/http/api.h"

/* Answers {checked, unchecked: [{node, error}], problems: [{node, network, what, object, problem}],
 * warnings, omitted}. Warnings have the form of problems. Nodes and networks are IDs; the network
 * "" stands for the host's own tables. */
api_handler ui_network_check;

#endif
