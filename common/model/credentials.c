#include "common/model/credentials.h"

#include <string.h>

#include "common/base64.h"
#include "common/model/registry_name.h"

bool credentials_is_helper_name(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    return size > 0 && name[size] == '\0';
}

json_t *credentials_of_helper(const json_t *answer)
{
    json_t *username = json_object_get(answer, "Username"), *config = json_object();
    bool is_token = json_is_string(username) && strcmp(json_string_value(username), "<token>") == 0;

    if (!is_token)
        (void)json_object_set(config, "username", username);
    (void)json_object_set(config, is_token ? "identitytoken" : "password",
                          json_object_get(answer, "Secret"));
    return config;
}

const char *credentials_encode(struct arena *a, json_t *config, const char *registry)
{
    (void)json_object_set_new(config, "serveraddress", json_string(registry_name_server(registry)));
    char *text = json_dumps(config, JSON_COMPACT);

    json_decref(config);
    if (text == NULL)
        return NULL;
    const char *encoded = base64_encode(a, text, strlen(text), BASE64_URL);

    xfree_secret(text, strlen(text));
    return encoded;
}
