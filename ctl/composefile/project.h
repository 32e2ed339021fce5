/* Loads a Compose project with the meaning that `docker compose` gives its files. A command uses it
 * in three steps:
 *
 *   1. project_load() reads the files into the model;
 *   2. the command may change the members of `services` that are marked as changeable;
 *   3. project_plan() converts the model to the specs that a stack is deployed from.
 *
 * No step asks a manager. Everything lives in the arena of struct ctl. Warnings go to c->err. When
 * there are several errors, all but the last go to c->err too, and e has the last. */
#ifndef SKEP_CTL_COMPOSEFILE_PROJECT_H
#define SKEP_CTL_COMPOSEFILE_PROJECT_H

#include "ctl/parse/parse.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"

/* Compose's labels, which every service and container of a project has. */

/* What the command line says. Members that are NULL or empty have Compose's defaults, which include
 * the COMPOSE_* variables. */
struct project_options {
    struct strings files;     /* -f; "-" is standard input */
    const char *name;         /* -p */
    const char *dir;          /* --project-directory */
    struct strings env_files; /* --env-file */
    struct strings profiles;  /* --profile; "*" enables all */
    /* The services that the command names. Their profiles are enabled, and only they and what they
     * depend on are `selected`. An unknown name is an error. */
    struct strings services;
    bool no_deps; /* selects the named services without their dependencies */
    bool quiet;   /* prints no warnings: for commands that do not deploy */
    /* The options of `compose config` with these names. Such a model cannot be planned. */
    bool no_interpolate, no_normalize, no_path_resolution, no_env_resolution, no_consistency;
    compose_read_fn *read_file; /* reads Compose files and env files; NULL: the file system */
};

/* A service's `build` section. */
struct project_build {
    const struct member *from;     /* the whole section in normal form, for the other keys */
    const char *context;           /* an absolute path, or a URL */
    const char *dockerfile;        /* relative to the context, or absolute; "" with the next */
    const char *dockerfile_inline; /* "" when there is none */
    const char *target;            /* "" when there is none */
    struct strings args;           /* NAME=value; a name without a value is omitted */
    struct strings labels;         /* NAME=value */
    struct strings tags;
};

/* A bind mount in a service's `volumes`. */
struct project_bind {
    const struct member *from; /* for messages: from->at has file and line */
    const char *target;
    bool read_only;
    /* Changeable: */
    const char *source; /* absolute */
    bool create;        /* bind.create_host_path, which the short form implies */
    bool omit;          /* the plan has no mount for it */
};

struct project_service {
    const char *name;          /* in the file */
    const char *cluster_name;  /* see stack_service_name() */
    const struct member *from; /* the service in normal form, as `compose config` prints it */
    bool selected;             /* see project_options.services; true for all when that is empty */
    struct strings depends_on; /* names in the file; links and network_mode count */
    struct strings volumes;    /* the cluster's names of the named volumes that it mounts */
    const struct project_build *build; /* NULL without that section */
    const char *pull_policy;           /* "" when the file has none */
    const char *platform;              /* "linux/arm64"; "" when the file has none */
    int64_t pull_every_ns;             /* of a policy such as "daily"; otherwise 0 */
    const struct value *mounts;        /* its `volumes`, and those that `volumes_from` adds */
    size_t bind_count;
    struct project_bind *binds;
    /* Changeable: */
    const char *image; /* PROJECT-NAME for a service that has only `build` */
};

struct project {
    struct ctl *ctl;
    const char *name;          /* also the stack's name */
    const char *dir;           /* absolute */
    struct strings files;      /* absolute; without those of `include` and `extends` */
    struct strings variables;  /* NAME=value: the process's environment, then the env files */
    struct strings profiles;   /* all that the files mention */
    struct strings disabled;   /* the names of services whose profiles are not enabled */
    const struct value *model; /* the normal form, without disabled services */
    size_t service_count;
    struct project_service *services; /* those of the model, dependencies first */
    struct value *by_name;            /* has their names as keys, in the same order */
    struct strings links;             /* the `links` of them all */
    bool planned;                     /* project_plan() has printed its warnings */
};

/* Returns -ERR_NOT_FOUND only when no file is named and none is found. A command that needs no
 * file can then go on with project_name(). */
int project_load(struct ctl *c, const struct project_options *o, struct project *ret,
                 struct err *e) MUST_CHECK;
/* Returns the name that -p or COMPOSE_PROJECT_NAME gives, without reading a Compose file; NULL when
 * neither is set. */
const char *project_name(const struct project_options *o);
/* Returns NULL when the model has no service of this name. */
struct project_service *project_find(const struct project *p, const char *name);
/* Returns the value of a variable in p->variables, or NULL. */
const char *project_variable(const struct project *p, const char *name);

/* Adds the variables of an env file in Compose's syntax to env, as NAME=value. */
int project_read_env(const struct project *p, const char *path, struct strings *env,
                     struct err *e) MUST_CHECK;

/* Converts the selected services, dependencies first, and the networks, secrets and configs that
 * they use. Refuses, all at once, what cannot work on a cluster. The caller may set ret->dry and
 * ret->stack.with_registry_auth; the rest of *ret must be zero.
 *
 * It may be called more than once: first to find errors before anything is built, and again when
 * images and binds are known. Only the first call prints warnings. */
int project_plan(struct project *p, struct stack_plan *ret, struct err *e) MUST_CHECK;

/* Returns the model as `compose config` prints it: the selected services, and the networks,
 * volumes, secrets and configs that they use or, with all_resources, all of them. It has no
 * secret's value. */
const struct value *project_printed(const struct project *p, bool all_resources);
/* Writes a model as JSON in the form that Compose gives it. */
int project_print_json(const struct value *model, FILE *out, struct err *e) MUST_CHECK;

/* Reads an env file that belongs to no project. It refuses a reference to a variable that is not
 * set, because that is usually a part of a password. */
int project_read_credentials(struct ctl *c, const char *path, size_t *ret_count,
                             Skep__KeyValue ***ret, struct err *e) MUST_CHECK;

#endif
