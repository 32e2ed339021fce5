/* What specs mean to every core. */
#include "managerd/model/spec.h"

#include <stdlib.h>

#include "common/arena.h"
#include "common/mem.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static const struct option_case {
    const char *why, *set;
    bool encrypted;
} option_cases[] = {
    { "not given", "driver.name=overlay", false },
    { "the option alone", "driver.options[0].key=encrypted", true },
    { "true", "driver.options[0].key=encrypted driver.options[0].value=true", true },
    { "1", "driver.options[0].key=encrypted driver.options[0].value=1", true },
    { "0", "driver.options[0].key=encrypted driver.options[0].value=0", false },
    { "false", "driver.options[0].key=encrypted driver.options[0].value=false", false },
    { "False", "driver.options[0].key=encrypted driver.options[0].value=False", false },
};

/* Validation takes true and false in any case. */
TEST_LOOP(encryption_is_an_option, 0, ARRAY_LEN(option_cases))
{
    const struct option_case *c = &option_cases[_i];
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT;

    spec_set_all(&spec.base, &a, c->set);
    ck_assert_msg(network_encrypted(&spec) == c->encrypted, "%s", c->why);
}

/* A configuration network has the driver of those that are made of it. */
TEST(configurations_are_no_overlays)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__NetworkSpec spec = SKEP__NETWORK_SPEC__INIT;

    ck_assert(!network_is_overlay(&spec));
    spec_set(&spec.base, &a, "driver.name=overlay");
    ck_assert(network_is_overlay(&spec));
    spec.config_only = true;
    ck_assert(!network_is_overlay(&spec));
}
