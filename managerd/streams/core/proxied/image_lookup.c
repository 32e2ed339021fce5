#include "managerd/streams/core/proxied/image_lookup.h"

#include "managerd/model/registry_logins.h"
#include "managerd/model/validation/image_ref.h"

int registry_lookup_request(const struct control_env *env, const Skep__Node *node,
                            const char *image, Skep__ExchangeRequest **ret, struct err *e)
{
    int rc = image_ref_check(image, e);

    if (rc < 0)
        return err_wrap(e, rc, "lookup_image");
    if (node->role != SKEP__NODE_ROLE__ROLE_MANAGER)
        return err_set(e, ERR_PERMISSION,
                       "only a manager's engine looks up images with the cluster's logins");
    const Skep__RegistryLogin *login =
        registry_login_of_image(store_cluster(env->core->store), image);
    Skep__ExchangeRequest *request = MESSAGE_NEW(env->arena, exchange_request);
    Skep__ExchangeHeader *header = ARENA_NEW(env->arena, Skep__ExchangeHeader);

    request->method = (char *)"GET";
    request->path = arena_printf(env->arena, "/distribution/%s/json", image);
    if (login != NULL && login->auth[0] != '\0') {
        skep__exchange_header__init(header);
        header->name = (char *)"X-Registry-Auth";
        header->value = login->auth;
        request->headers = arena_dup(env->arena, &header, sizeof(Skep__ExchangeHeader *));
        request->n_headers = 1;
    }
    *ret = request;
    return 0;
}
