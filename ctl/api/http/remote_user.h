/* Describes a client of the TLS endpoint. */
#ifndef SKEP_CTL_API_HTTP_REMOTE_USER_H
#define SKEP_CTL_API_HTTP_REMOTE_USER_H

#include "common/tls/tls.h"

struct remote_user {
    struct tls_user certificate;
    char address[64]; /* ip:port */
};

#endif
