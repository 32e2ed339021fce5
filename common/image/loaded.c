#include "common/image/loaded.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

static int take_line(const json_t *line, char ret[IMAGE_LOADED_BYTES_MAX], struct err *e)
{
    const char *text = json_string_value(json_object_get(line, "stream"));
    const char *error =
        json_string_value(json_object_get(json_object_get(line, "errorDetail"), "message"));
    const char *value = text != NULL ? strstr(text, ": ") : NULL;

    if (value != NULL && strncmp(text, "Loaded image", strlen("Loaded image")) == 0)
        (void)snprintf(ret, IMAGE_LOADED_BYTES_MAX, "%.*s", (int)strcspn(value + 2, "\n"),
                       value + 2);
    if (value != NULL && strncmp(text, "Error unpacking", strlen("Error unpacking")) == 0)
        error = value + 2;
    if (error == NULL)
        return 0;
    if (strstr(error, "no space left") != NULL)
        return err_set(e, ERR_NO_SPACE, "the engine has no space left on its disk");
    if (strstr(error, "invalid diffID") != NULL || strstr(error, "wrong diff id") != NULL ||
        strstr(error, "gzip: ") != NULL || strstr(error, "flate: ") != NULL)
        return err_set(e, ERR_CORRUPT, "a layer is corrupt: it does not match its digest");
    return err_set(e, ERR_IO, "the engine cannot load it: %.*s", (int)strcspn(error, "\n"), error);
}

int image_loaded(const char *answer, char ret[IMAGE_LOADED_BYTES_MAX], struct err *e)
{
    int rc = 0;

    ret[0] = '\0';
    while (answer[0] != '\0') {
        size_t size = strcspn(answer, "\n");
        json_t *line = json_loadb(answer, size, 0, NULL);
        int result = take_line(line, ret, rc == 0 ? e : NULL);

        json_decref(line);
        rc = rc < 0 ? rc : result;
        answer += size + (answer[size] != '\0');
    }
    if (rc == 0 && ret[0] == '\0')
        return err_set(e, ERR_PROTO, "the engine did not say which image it has loaded");
    return rc;
}
