/* Answers GET /api/health with what no stored object has: the hosts' usage, silent network paths,
 * and the ages of backups and of the root CA (Health in page/types.js). All pages share one answer
 * of the leader, which is asked only while a page is open. */
#ifndef SKEP_CTL_UI_HEALTH_H
#define SKEP_CTL_UI_HEALTH_H

#include "ctl/api/http/api.h"

enum { UI_HEALTH_KEEP_MS = 4000 };

api_handler ui_health;
/* Answers GET /api/problems with problems_json(). Each request asks the leader. */
api_handler ui_problems;
/* Answers GET /api/timeline with timeline_json() of the last day, and the leader's time as Now. */
api_handler ui_timeline;
/* Does the handler's work at a given time of the monotonic clock. The caller owns *ret. */
int ui_health_get(struct context *c, uint64_t now_ms, json_t **ret, struct err *e) MUST_CHECK;

#endif
