#include "agentd/networks/overlay/encrypt_keys.h"

#include <stdio.h>
#include <string.h>

#include "common/tls/crypto.h"

/* Derives key material by HKDF. The network's id is the salt; info names purpose, epoch and
 * nodes. */
static void derive(const struct encrypt_secret *s, const char *info, uint8_t *ret, size_t size)
{
    const struct hkdf_input in = { .key = s->key,
                                   .key_size = sizeof(s->key),
                                   .salt = s->network_id,
                                   .salt_size = strlen(s->network_id),
                                   .info = info,
                                   .info_size = strlen(info) };

    hkdf_derive(&in, ret, size);
}

void encrypt_wireguard_pair(const struct encrypt_secret *s, const char *node_id,
                            struct encrypt_pair *ret)
{
    char info[128];

    (void)snprintf(info, sizeof(info), "skep wireguard %u %s", s->epoch, node_id);
    derive(s, info, ret->private_key, sizeof(ret->private_key));
    x25519_clamp(ret->private_key);
    x25519_public_key(ret->private_key, ret->public_key);
}

void encrypt_esp_key(const struct encrypt_secret *s, const struct encrypt_end *from,
                     const struct encrypt_end *to, struct xfrm_key *ret)
{
    char info[320], a[IP_CHARS + 1], b[IP_CHARS + 1];
    uint8_t material[4 + XFRM_KEY_BYTES];

    (void)snprintf(info, sizeof(info), "skep esp %u %s %.64s %s %.64s", s->epoch,
                   ip_format(&from->vtep, a), from->instance, ip_format(&to->vtep, b),
                   to->instance);
    derive(s, info, material, sizeof(material));
    ret->spi = (uint32_t)material[0] << 24 | (uint32_t)material[1] << 16 |
               (uint32_t)material[2] << 8 | material[3];
    ret->spi = ret->spi < ENCRYPT_SPI_MIN ? ret->spi + ENCRYPT_SPI_MIN : ret->spi;
    memcpy(ret->key, material + 4, sizeof(ret->key));
    explicit_bzero(material, sizeof(material));
}
