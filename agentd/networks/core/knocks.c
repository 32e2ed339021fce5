#include "agentd/networks/core/knocks.h"

#include <string.h>

#include "common/mem.h"

static const uint8_t start[KNOCKS_HEAD_BYTES - 1] = { 's', 'k', 'e', 'p' };

bool knocks_are_neighbours(size_t a, size_t b, size_t count)
{
    size_t distance = a > b ? a - b : b - a;

    return distance > 0 && MIN(distance, count - distance) <= KNOCKS_NEIGHBOURS;
}

size_t knocks_find(const struct knocks_ports *ports, uint16_t port)
{
    size_t at = 0;

    while (at < ports->count && ports->items[at] != port)
        at++;
    return at;
}

size_t knocks_write(const struct knocks_ports *ports, uint8_t round, uint8_t ret[KNOCKS_BYTES_MAX])
{
    size_t size = sizeof(start);

    memcpy(ret, start, size);
    ret[size++] = round;
    for (size_t i = 0; i < ports->count; i++) {
        ret[size++] = (uint8_t)(ports->items[i] >> 8);
        ret[size++] = (uint8_t)ports->items[i];
    }
    return size;
}

void knocks_hear(struct knocks_heard *h, const struct knocks_ports *own, uint16_t port,
                 const uint8_t *mem, size_t size)
{
    size_t at = knocks_find(own, port);

    if (size < KNOCKS_HEAD_BYTES || memcmp(mem, start, sizeof(start)) != 0)
        return;
    if (at < own->count)
        h->arrived[at] = true;
    if (h->any && h->round == mem[sizeof(start)])
        return;
    h->any = true;
    h->round = mem[sizeof(start)];
    for (size_t i = KNOCKS_HEAD_BYTES; i + 1 < size; i += 2) {
        at = knocks_find(own, (uint16_t)(mem[i] << 8 | mem[i + 1]));
        if (at < own->count && h->listed[at] < KNOCKS_ROUNDS_MIN)
            h->listed[at]++;
    }
}

bool knocks_complete(const struct knocks_heard *h, const struct knocks_ports *own)
{
    for (size_t i = 0; i < own->count; i++)
        if (h->listed[i] > 0 && !h->arrived[i])
            return false;
    return h->any;
}

bool knocks_closed(const struct knocks_heard *h, size_t place)
{
    return h->listed[place] == KNOCKS_ROUNDS_MIN && !h->arrived[place];
}
