/* Writes, checks and removes the files in the proxy's folder. It blocks. */
#ifndef SKEP_AGENTD_HTTPS_PROXY_FILES_H
#define SKEP_AGENTD_HTTPS_PROXY_FILES_H

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/haproxy.h"

struct proxy_files {
    const Skep__RoutesResponse *routes;
    struct proxy_table table;
    struct proxy_config config;
};

/* Checks the configuration, and gives its unchecked certificates a verdict. Without verdicts, it
 * reads no certificate. */
int proxy_files_check(struct haproxy *h, const struct proxy_files *f, enum proxy_verdict *verdicts,
                      struct err *e) MUST_CHECK;
/* Makes these the files with which HAProxy starts and reloads. */
int proxy_files_install(const char *folder, const struct proxy_files *f, struct err *e) MUST_CHECK;
bool proxy_files_installed(const char *folder);
/* Keeps HAProxy from starting or reloading with the present files. */
void proxy_files_uninstall(const char *folder);
/* Returns "" if the file cannot be read. */
const char *proxy_files_read(struct arena *a, const char *folder, const char *name);
/* Notes that HAProxy has loaded these certificates, so that they can stand in for rejected ones. */
bool proxy_files_record_served(const char *folder, const struct proxy_files *f);
/* Returns the noted certificates whose files still exist, as a crt-list. */
const char *proxy_files_served(struct arena *a, const char *folder);
/* Removes all files but these. With NULL it removes all, so that HAProxy is not started again. */
void proxy_files_prune(const char *folder, const struct proxy_files *kept);

#endif
