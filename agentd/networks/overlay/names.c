#include "agentd/networks/overlay/names.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/overlay/net.h"
#include "common/assert.h"
#include "common/hash.h"

struct names_link names_link(uint32_t index)
{
    return names_link_of(index, IP_V4);
}

struct names_link names_link_of(uint32_t index, uint8_t family)
{
    const uint8_t first[4] = { 169, 254, 64, 0 }, first6[16] = { 0xfd, 0x73, 0x6b, 0x65, 0x70 };
    const struct ip base = family == IP_V4 ? ip_from_v4(first) : ip_from_v6(first6);
    struct names_link l = { .prefix = (uint8_t)(ip_bits(&base) - 2) };

    ASSERT(index <= NAMES_INDEX_MAX);
    (void)snprintf(l.host_device, sizeof(l.host_device), NAMES_HOST_LINK "%u", index);
    l.host = ip_add(&base, (uint64_t)index * 4 + 1);
    l.router = ip_add(&base, (uint64_t)index * 4 + 2);
    return l;
}

bool net_is_link6(const struct ip *address)
{
    struct ip_net links;

    return ip_net_parse(NAMES_LINKS6, &links, NULL) == 0 && ip_net_has(&links, address);
}

/* Uses a digest for IPv6 addresses: no fixed 40 bits of them differ between nodes in every
 * numbering plan. The first byte differs between the two families. */
void names_mac(const struct ip *vtep, uint8_t ret[6])
{
    ret[0] = 0x02;
    ret[1] = 0x43;
    if (vtep->family == IP_V4) {
        memcpy(ret + 2, vtep->bytes, 4);
        return;
    }
    uint64_t h = hash_bytes(vtep->bytes, sizeof(vtep->bytes), 0);
    ret[0] = 0x06;
    for (int i = 1; i < 6; i++)
        ret[i] = (uint8_t)(h >> (8 * i));
}

struct ip names_label(const struct ip *vtep, uint8_t family)
{
    struct ip label = { .family = IP_V6, .bytes = { 0xfe, 0x80 } };

    if (vtep->family == IP_V4 && family == IP_V4)
        return *vtep;
    if (vtep->family == IP_V4) {
        label.bytes[8] = 0x02; /* avoids fe80::1, which every router has */
        memcpy(label.bytes + 12, vtep->bytes, 4);
        return label;
    }
    uint64_t h = hash_bytes(vtep->bytes, sizeof(vtep->bytes), 1);
    for (int i = 0; i < 8; i++)
        label.bytes[8 + i] = (uint8_t)(h >> (8 * i));
    return label;
}

void names_task_link(const char *task_id, char ret[NAMES_BYTES])
{
    (void)snprintf(ret, NAMES_BYTES, "%c%.14s", NAMES_TASK_LINK, task_id);
}

void names_task_mac(const struct ip *address, uint8_t ret[6])
{
    uint64_t h = hash_bytes(address->bytes, sizeof(address->bytes), 2);

    ret[0] = 0x02;
    ret[1] = 0x42;
    if (address->family == IP_V4) {
        memcpy(ret + 2, address->bytes, 4);
        return;
    }
    ret[0] = 0x0a;
    for (int i = 1; i < 6; i++)
        ret[i] = (uint8_t)(h >> (8 * i));
}
