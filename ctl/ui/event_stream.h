/* Streams the cluster's events, as `ctl events` shows them. */
#ifndef SKEP_CTL_UI_EVENT_STREAM_H
#define SKEP_CTL_UI_EVENT_STREAM_H

#include "ctl/api/http/api.h"

enum { UI_EVENTS_MAX = 1000 }; /* in one message; the page keeps as many */

/* Sends server-sent events named `events`: {missed, events: [{key, time, type, action, id,
 * attributes}]}, oldest first. The first message has the recent events. The stream ends when the
 * manager fails; the page then asks again, and recognizes the events that it has by their keys. */
api_handler ui_event_stream;

#endif
