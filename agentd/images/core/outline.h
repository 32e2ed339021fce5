/* Makes an image's configuration file from what an engine tells about the image. The engine gives
 * out the original only together with all layers. Pure.
 *
 * The result has the same platform, layers and settings, and so the same digest
 * (common/image/digest.h). Its history has times in whole seconds, which gives it another id in the
 * engine. Its comment names the original's id. */
#ifndef SKEP_AGENTD_IMAGES_CORE_OUTLINE_H
#define SKEP_AGENTD_IMAGES_CORE_OUTLINE_H

#include <jansson.h>
#include <stdbool.h>

/* These take the answers to GET /images/ID/json and /images/ID/history. The history may be NULL. */

/* Returns a text to be freed. */
char *outline_config(const json_t *image, const json_t *history);
/* Returns false if the image may have a setting that this engine keeps but does not tell: a health
 * check's StartInterval, before version 25. The digest would not show that loss. */
bool outline_is_complete(const json_t *image, unsigned api_version);
/* Returns whether the layers from first_layer on are so small a part of the image that the engine
 * pushes them sooner than it saves all. */
bool outline_favors_push(const json_t *image, const json_t *history, size_t first_layer);

#endif
