#include "managerd/model/core.h"

#include <string.h>

void core_random(const struct core_env *env, void *mem, size_t size)
{
    if (env->random != NULL) {
        env->random(mem, size);
        return;
    }
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
        uint64_t word = prng_next(env->prng);

        memcpy((uint8_t *)mem + at, &word, MIN(size - at, sizeof(word)));
    }
}

void core_token(const struct core_env *env, const char *digest, char ret_text[TOKEN_CHARS + 1])
{
    uint8_t secret[TOKEN_SECRET_BYTES];

    core_random(env, secret, sizeof(secret));
    struct token token = token_make(digest, secret);
    token_format(&token, ret_text);
}

void core_load(const struct core_ops *ops, void *core, const struct core_env *env)
{
    ops->start(core, env);
    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_TASK);
         o != NULL && ops->load_task != NULL; o = store_next(env->store, o))
        ops->load_task(core, env->store, (const Skep__Task *)o);
    if (ops->loaded != NULL)
        ops->loaded(core);
}
