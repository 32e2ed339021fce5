/* Names the states of a routed name's DNS records, which travel as words in RouteStatus. Pure. */
#ifndef SKEP_COMMON_MODEL_DNS_STATUS_H
#define SKEP_COMMON_MODEL_DNS_STATUS_H

enum dns_status {
    DNS_STATUS_NONE, /* the cluster has no provider */
    DNS_STATUS_OUTSIDE,
    DNS_STATUS_PAUSED,
    DNS_STATUS_PENDING,
    DNS_STATUS_KEPT,
    DNS_STATUS_FOREIGN,
    DNS_STATUS_FAILED,
};

const char *dns_status_word(enum dns_status status);
/* Returns DNS_STATUS_NONE for a word that only a later release knows. */
enum dns_status dns_status_of_word(const char *word);

#endif
