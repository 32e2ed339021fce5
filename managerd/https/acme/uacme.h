/* Orders one certificate with the program uacme. It never sees the certificate's key, and reads the
 * account's key from an anonymous file in memory. The calls block. Any thread. */
#ifndef SKEP_MANAGERD_HTTPS_ACME_UACME_H
#define SKEP_MANAGERD_HTTPS_ACME_UACME_H

#include "managerd/https/core/issuer.h"

#define UACME "/usr/bin/uacme"
#define UACME_HOOK_DIR "/etc/skep/acme-hooks"

struct uacme_order {
    struct issuer_job job;
    const char *hook_dir;
    const char *work_dir; /* gets a folder for the time of the order */
    unsigned limit_s;
    const int *cancel_fd; /* of the job; may be NULL */
};

/* Returns a new key with its thumbprint, or NULL. The first order registers it. */
Skep__AcmeAccount *uacme_create_account(struct arena *a);
int uacme_check_installed(const char *path, struct err *e) MUST_CHECK;
bool uacme_uses_dns(const struct issuer_job *job);
/* Checks that the programs are installed which the order needs. */
int uacme_check_programs(const struct uacme_order *o, struct err *e) MUST_CHECK;
struct order_result uacme_order(struct arena *a, const struct uacme_order *o);
/* Removes a folder with all that orders have left in it. */
void uacme_remove_folder(const char *path);

#endif
