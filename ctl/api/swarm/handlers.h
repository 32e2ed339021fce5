/* Declares the handlers of requests that the managers answer. */
#ifndef SKEP_CTL_API_SWARM_HANDLERS_H
#define SKEP_CTL_API_SWARM_HANDLERS_H

#include "ctl/api/http/api.h"

api_handler api_ping, api_options, api_version, api_info;
api_handler api_services, api_service;
api_handler api_tasks, api_task;
api_handler api_nodes, api_node;
api_handler api_networks, api_network;
api_handler api_files, api_file;
api_handler api_logs, api_events;
api_handler api_swarm, api_swarm_key, api_swarm_update;
api_handler api_swarm_init, api_swarm_join, api_swarm_leave, api_swarm_unlock;
api_handler api_service_create, api_service_update, api_service_remove;
api_handler api_node_update, api_node_remove;
api_handler api_network_create, api_network_remove, api_network_connect, api_networks_prune;
api_handler api_file_create, api_file_update, api_file_remove;
/* Tells whether the path is about secrets or configs. */
Skep__Kind api_file_kind(const struct api_request *r);

#endif
