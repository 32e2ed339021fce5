/* Declares the steps of loading and planning a project, which the files of this folder share.
 *
 * A step records errors in struct loader and goes on, so that one run names all of them. */
#ifndef SKEP_CTL_COMPOSEFILE_PROJECT_INTERNAL_H
#define SKEP_CTL_COMPOSEFILE_PROJECT_INTERNAL_H

#include "common/text_match.h"
#include "ctl/composefile/options.h"
#include "ctl/composefile/project.h"

enum {
    PROJECT_FILES_MAX = 256,  /* Compose files that are read; each `include` of a file counts */
    PROJECT_NESTING_MAX = 32, /* of include, and of extends */
    PROJECT_SERVICES_MAX = 4096,
    PROJECT_STEPS_MAX = 500000000, /* comparisons of keys in all merges: a few seconds */
};

#define PROJECT_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
/* Holds the value of a secret or config that comes from a variable. It is never printed. */
#define PROJECT_VALUE_KEY "#value"

struct loader {
    struct ctl *ctl;
    struct arena *arena;
    const struct project_options *options; /* NULL while planning */
    struct compose reader;                 /* has the errors and warnings */
    const char *cwd;
    struct scope variables;  /* the environment, then the env files */
    struct strings selected; /* see services_select() */
    size_t file_count, steps;
    struct value *extended; /* the parsed files that `extends` names, by path */
    bool stopped;           /* a limit was reached */
    bool warned_of_selinux;
};

/* ---- project_report.c ---- */

void loader_init(struct loader *l, struct ctl *c, const struct project_options *o);
/* Records "FILE:LINE: where: why". at may be NULL, and where may be "". */
void loader_error(struct loader *l, const struct member *at, const char *where, const char *format,
                  ...) PRINTF(4, 5);
void loader_warn(struct loader *l, const struct member *at, const char *where, const char *format,
                 ...) PRINTF(4, 5);
/* Records e's message if rc is an error. Returns whether rc is 0. */
bool loader_check(struct loader *l, int rc, const struct err *e);
/* Counts steps of work. Returns false, with an error recorded, once time or memory is used up. */
bool loader_spend(struct loader *l, const struct member *at, size_t steps);
bool loader_failed(const struct loader *l);
/* Prints the warnings, if asked to, and the errors but the last, which it returns in e. */
int loader_finish(struct loader *l, bool warnings, struct err *e) MUST_CHECK;
/* Returns a path as messages show it: relative if it lies below the current folder. */
const char *loader_shown(const struct loader *l, const char *path);

/* ---- scalars.c, forms.c: the functions that the shapes in keys.c name ---- */

schema_expand_fn expand_bool, expand_integer, expand_real, expand_size, expand_duration,
    expand_mode, expand_count, expand_pairs, expand_words;
/* Returns a text as YAML's core schema reads it: unquoted only if it is a number or a boolean, and
 * then in its usual spelling. */
const struct value *scalar_typed(struct arena *a, const struct value *v);

schema_expand_fn expand_path, expand_paths, expand_context, expand_contexts, expand_build,
    expand_extends, expand_list, expand_dns, expand_hosts, expand_gpus, expand_ssh;
schema_complete_fn complete_port, complete_volume, complete_device, complete_path,
    complete_env_file, complete_dependency, complete_ulimit, complete_soft_and_hard, complete_file,
    complete_mapping, complete_external, complete_external_volume;
/* Makes a path absolute as c->dir and `config --no-path-resolution` say. */
const char *project_path(const struct compose *c, const char *path);
/* Tells whether path is dir or lies below it. */
bool path_is_within(const char *path, const char *dir);
/* Tells whether a path begins with a drive letter or names a share. */
bool path_is_windows(const char *path);

/* ---- dotenv.c ---- */

/* Adds the variables of an env file's text to `to`. Its values may refer to the variables of `to`
 * and of to->first. raw: the file has `docker run --env-file` syntax. name is for messages. */
void dotenv_parse(struct loader *l, const char *name, const char *text, bool raw, struct scope *to);

/* ---- project_sources.c ---- */

/* Finds the project's folder and files, and reads the variables. */
int sources_find(struct loader *l, struct project *p, struct err *e) MUST_CHECK;
/* Reads a file as text. by is the key that names it, or NULL for the command line. */
int sources_read(struct loader *l, const char *path, const struct member *by, const char **ret,
                 struct err *e) MUST_CHECK;
/* Adds the variables of an env file to `to`. A missing file is an error only if required. */
struct env_source {
    const char *path;
    const struct member *by; /* may be NULL */
    const char *where;
    bool required, raw;
};
void sources_read_env(struct loader *l, const struct env_source *file, struct scope *to);

/* ---- project_documents.c ---- */

/* Reads p->files with all that they include and extend, and sets p->name. Returns the merged
 * tree. */
struct value *documents_load(struct loader *l, struct project *p);

/* ---- project_normalize.c, project_canonical.c, project_consistency.c ---- */

/* Applies the defaults that depend on the folder and the variables of an included project. */
void normalize_included(struct loader *l, struct value *root);
/* Adds the implied networks, dependencies and names. */
void normalize_project(struct loader *l, struct value *root);
/* Merges each service's env_file and label_file into `environment` and `labels`. */
void normalize_files(struct loader *l, const char *dir, struct value *root);
/* Returns a record in Compose's order, without empty values and repeated list items. */
struct value *canonical_record(struct loader *l, const struct key *keys, const struct value *v);
void consistency_check(struct loader *l, const struct project *p);

/* ---- project_services.c ---- */

/* Selects the services that the options name, and what they depend on. Without names, all are
 * selected. */
void services_select(struct loader *l, const struct value *services);
bool services_is_selected(const struct loader *l, const char *name);
/* Fills p->services from p->model. */
void services_describe(struct loader *l, struct project *p);

/* ---- convert_service.c, convert_networks.c, convert_mounts.c, convert_engine.c ---- */

/* A service on its way from the project's model to the keys of a stack file. */
struct conversion {
    struct loader *loader;
    struct arena *arena;
    const struct project *project;
    const struct project_service *service;
    const struct value *from; /* the service in the model */
    struct value *to;         /* the service as a stack file has it */
    struct stack_additions more;
};

convert_fn convert_network_mode, convert_external_links, convert_ports, convert_files,
    convert_devices, convert_gpus, convert_namespace, convert_security, convert_swap, convert_quota,
    convert_platform, convert_copy, convert_hostname, convert_environment, convert_entrypoint,
    convert_healthcheck, convert_ulimits, convert_scale, convert_dependencies, convert_deploy,
    convert_isolation;
void convert_service(struct conversion *c);
void convert_networks(struct conversion *c);
void convert_mounts(struct conversion *c);
/* Returns "services.NAME.key". */
const char *conversion_where(const struct conversion *c, const char *key);
/* Adds an option of `service create` that stems from the key m. */
void conversion_option(struct conversion *c, const struct member *m, const char *flag,
                       const char *text);
/* Returns text with its braces protected from the agents' template expansion. */
const struct value *conversion_literal(struct arena *a, const char *text);
/* Returns a top-level network as a stack file has it. */
const struct value *convert_network(struct loader *l, const struct member *network);

#endif
