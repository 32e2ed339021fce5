/* Checks the keys of a link against values that another implementation of HKDF-SHA-256 gave. */
#include "agentd/mirrors/internal.h"
#include "common/text.h"
#include "test/lib/unit.h"

static const char *const cases[][2] = {
    { "drbd", "0740a7b9c5bf54d1d9848559186f49b9" },
    { "disk", "58719505a2770656a1b8b13692c6702e" }, /* WireGuard's keys are named by disks */
};

/* A host's users can see DRBD's secret, so it must tell nothing of the other keys. */
TEST_LOOP(each_purpose_has_an_independent_key, 0, ARRAY_LEN(cases))
{
    Skep__MirrorAssignment a = SKEP__MIRROR_ASSIGNMENT__INIT;
    uint8_t link_key[] = { 'k', 'e', 'y' }, key[16];
    char hex[2 * sizeof(key) + 1];

    a.id = (char *)"mirror";
    a.link_key = (ProtobufCBinaryData){ sizeof(link_key), link_key };
    tunnel_derive(&a, cases[_i][0], key, sizeof(key));
    text_format_hex(hex, key, sizeof(key));
    ck_assert_str_eq(hex, cases[_i][1]);
}
