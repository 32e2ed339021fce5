#include "ctl/spec/content_trust.h"

#include <stdlib.h>

#include "common/model/image_policy.h"
#include "common/text_match.h"

/* As for docker, every value enables it unless it is empty or one of Go's spellings of false. */
static bool is_enabled(void)
{
    static const char *const off[] = { "", "0", "f", "F", "false", "False", "FALSE" };
    const char *value = getenv("DOCKER_CONTENT_TRUST");

    return value != NULL && !TEXT_IS_IN(value, off);
}

int content_trust_check(const char *image, struct err *e)
{
    if (!is_enabled() || image_is_pinned(image))
        return 0;
    return err_set(
        e, ERR_PRECONDITION,
        "DOCKER_CONTENT_TRUST is set, but ctl cannot verify %.60s. Use NAME@DIGEST "
        "with the digest from 'docker pull', or 'docker service create' through Skep's Docker API",
        image);
}
