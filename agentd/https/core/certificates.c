/* Completes the leader's routes with the certificates that it has sent before. */
#include "agentd/https/core/certificates.h"

#include <stdlib.h>
#include <string.h>

#include "common/message.h"

static int compare_certificates(const void *left, const void *right)
{
    const Skep__ProxyCertificate *a = *(Skep__ProxyCertificate *const *)left;
    const Skep__ProxyCertificate *b = *(Skep__ProxyCertificate *const *)right;

    if (a->digest != b->digest)
        return a->digest < b->digest ? -1 : 1;
    return strcmp(a->name, b->name);
}

bool proxy_certificates_find(const Skep__RoutesResponse *routes, uint64_t digest, size_t *ret_index)
{
    if (routes == NULL)
        return false;
    size_t low = 0;
    size_t high = routes->n_certificates;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (routes->certificates[middle]->digest < digest)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == routes->n_certificates || routes->certificates[low]->digest != digest)
        return false;
    *ret_index = low;
    return true;
}

Skep__RoutesResponse *proxy_certificates_merge(const Skep__RoutesResponse *routes,
                                               const Skep__RoutesResponse *former,
                                               bool *ret_complete)
{
    CLEANUP_ARENA struct arena a = { 0 };
    size_t count = routes->n_certificates;
    Skep__ProxyCertificate **sorted = arena_array(&a, count + 1, sizeof(void *));
    Skep__RoutesResponse merged = *routes;

    for (size_t i = 0; i < count; i++)
        sorted[i] = arena_dup(&a, routes->certificates[i], sizeof(**sorted));
    qsort(sorted, count, sizeof(void *), compare_certificates);
    *ret_complete = true;
    for (size_t i = 0; i < count;) {
        Skep__ProxyCertificate *first = sorted[i++];
        size_t known = 0;

        for (; i < count && sorted[i]->digest == first->digest; i++) {
            if (first->pem.len == 0)
                first->pem = sorted[i]->pem;
            sorted[i]->pem = (ProtobufCBinaryData){ 0 };
        }
        if (first->pem.len == 0 && proxy_certificates_find(former, first->digest, &known))
            first->pem = former->certificates[known]->pem;
        if (first->pem.len == 0)
            *ret_complete = false;
    }
    merged.certificates = sorted;
    return (Skep__RoutesResponse *)message_clone(&merged.base);
}
