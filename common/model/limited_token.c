#include "common/model/limited_token.h"

enum limited_state limited_token_state(const Skep__LimitedToken *t, int64_t wall_ns)
{
    if (t->revoked_at != 0)
        return LIMITED_REVOKED;
    if (t->max_uses != 0 && t->uses >= t->max_uses)
        return LIMITED_USED_UP;
    return t->expires_at != 0 && wall_ns >= t->expires_at ? LIMITED_EXPIRED : LIMITED_ACTIVE;
}

const char *limited_state_text(enum limited_state state)
{
    static const char *const texts[] = { [LIMITED_ACTIVE] = "active",
                                         [LIMITED_REVOKED] = "revoked",
                                         [LIMITED_USED_UP] = "used up",
                                         [LIMITED_EXPIRED] = "expired" };

    return texts[state];
}

int64_t limited_token_ended_at(const Skep__LimitedToken *t, int64_t wall_ns)
{
    const int64_t times[] = { [LIMITED_ACTIVE] = INT64_MAX,
                              [LIMITED_REVOKED] = t->revoked_at,
                              [LIMITED_USED_UP] = t->used_at,
                              [LIMITED_EXPIRED] = t->expires_at };

    return times[limited_token_state(t, wall_ns)];
}
