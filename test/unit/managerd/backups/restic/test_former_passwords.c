/* Tests the sealed list of a repository's former passwords. */
#include "managerd/backups/restic/internal.h"
#include "test/lib/unit.h"

/* A cluster that comes back from another repository finds its list sealed as it has left it. */
TEST_LOOP(former_passwords_are_handed_on, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };
    ProtobufCBinaryData sealed = passwords_hand_on(&a, (ProtobufCBinaryData){ 0 }, "1", "2");
    const char *present = _i == 0 ? "3" : "2", *former = _i == 0 ? "2" : "elsewhere";
    char **all = passwords_open(&a, passwords_hand_on(&a, sealed, former, present), present);

    ck_assert_pstr_eq(all[0], former);
    ck_assert_pstr_eq(all[1], "1");
}
