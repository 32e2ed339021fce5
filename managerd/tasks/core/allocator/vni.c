/* Chooses the VNIs of networks. */
#include <stdio.h>

#include "common/text.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/allocator/internal.h"

/* 0: it is not given. */
static uint64_t wanted_vni(const Skep__NetworkSpec *spec)
{
    const char *option = network_option(spec, NETWORK_VNI);
    uint64_t vni = 0;

    return option != NULL && text_parse_u64(option, &vni, NULL) == 0 ? vni : 0; /* validated */
}

uint32_t vni_choose(struct allocator *a, const Skep__NetworkSpec *spec, char *reason)
{
    uint64_t vni = wanted_vni(spec);

    if (vni != 0 && claim(a, &a->vnis, vni))
        return (uint32_t)vni;
    if (vni != 0)
        (void)snprintf(reason, TEXT_BYTES_MAX, "VNI %u is used by another network", (unsigned)vni);
    else if (claim_next(a, &a->vnis, &vni))
        return (uint32_t)vni;
    else
        (void)snprintf(reason, TEXT_BYTES_MAX, "all VNIs from %d to %d are in use",
                       ALLOCATOR_VNI_FIRST, ALLOCATOR_VNI_LAST);
    return 0;
}

void vni_take(struct allocator *a, const struct net *n)
{
    if (n->vni != 0)
        numbers_take(&a->vnis, n->vni);
}

void vni_give(struct allocator *a, const struct net *n)
{
    if (n->vni != 0)
        numbers_give(&a->vnis, n->vni);
}
