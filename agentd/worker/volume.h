/* Finds the host paths that a volume of the engine's local driver uses: the driver hands the
 * volume's options to mount(2). Pure. */
#ifndef SKEP_AGENTD_WORKER_VOLUME_H
#define SKEP_AGENTD_WORKER_VOLUME_H

struct volume_options { /* borrowed; "" = not given */
    const char *type, *device, *o;
};
typedef void volume_path_fn(void *ctx, const char *path);

/* Calls tell() for every host path that such a volume mounts or reads: a bound directory, a block
 * device, the layers of an overlayfs. Paths are absolute; relative ones are resolved from /, where
 * the engine runs. Some values may not be paths at all, and then do not exist. */
void volume_paths(const struct volume_options *v, volume_path_fn *tell, void *ctx);

#endif
