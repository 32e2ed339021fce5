/* Parses the values of ctl's options into parts of specs: docker's syntax for mounts, ports,
 * environment files, placement, secrets, limits, images and command lines.
 *
 * Pure: every function takes text and gives objects in the arena, or -ERR_INVALID with a sentence
 * that names the bad part and what would be right. Repeated protobuf fields grow with LIST_ADD. */
#ifndef SKEP_CTL_PARSE_PARSE_H
#define SKEP_CTL_PARSE_PARSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/arena.h"
#include "common/err.h"
#include "common/flags.h"
#include "common/model/ports.h"
#include "proto/specs.pb-c.h"
#include "proto/types.pb-c.h"

enum {
    PARSE_PORTS_MAX = PORTS_MAX, /* of one --publish range */
    PARSE_IMAGE_BYTES_MAX = 512,
    PARSE_FILE_BYTES_MAX = 1 << 20, /* an --env-file */
    PARSE_WORDS_MAX = 8192, /* variables of an env file, words of a command: what managers take */
    PARSE_MEMORY_BYTES_MAX = 128 << 20,
};

/* Stands for '=' within the key of "key=value". UTF-8 text never has this byte. */
#define PARSE_KEY_EQUALS '\xff'

/* Refuses to go on once the arena holds PARSE_MEMORY_BYTES_MAX. Call it in every loop where a small
 * input can repeat a large one. */
int parse_check_memory(const struct arena *a, struct err *e) MUST_CHECK;

Skep__OptionalInt *optional_int_new(struct arena *a, int64_t value);

/* A growing list of strings in an arena. */
struct strings {
    size_t count;
    char **items;
};
void strings_add(struct arena *a, struct strings *s, const char *text);
void strings_add_once(struct arena *a, struct strings *s, const char *text);
bool strings_has(const struct strings *s, const char *text);
/* Returns the values of an option that may be repeated; none if name is NULL. */
struct strings strings_of_flag(struct arena *a, const struct flags *f, const char *name);
void strings_sort(struct strings *s);

/* Joins the strings, with separator between them. */
char *strings_join(struct arena *a, const struct strings *s, const char *separator);

/* Copies text into a without leading and trailing white space. */
char *parse_trimmed(struct arena *a, const char *start, size_t size);
/* Comma-separated fields with "quoted, fields". */
int parse_csv(struct arena *a, const char *text, struct strings *ret, struct err *e) MUST_CHECK;
/* A command line cut into words as a POSIX shell would (quotes and backslashes, no expansion). */
int parse_words(struct arena *a, const char *text, struct strings *ret, struct err *e) MUST_CHECK;

/* "key=value" or "key" into a list that is kept sorted by key; a key that is there is replaced. */
int parse_label(struct arena *a, const char *text, size_t *count, Skep__KeyValue ***list,
                struct err *e) MUST_CHECK;
/* Joins a key and a value for parse_label(), also when the key contains '='. */
char *kv_pair(struct arena *a, const char *key, const char *value);
void kv_set(struct arena *a, size_t *count, Skep__KeyValue ***list, const char *key,
            const char *value);
/* False when there is no such key. */
bool kv_remove(size_t *count, Skep__KeyValue **list, const char *key);
/* NULL when there is no such key; a label without a value has "". */
const char *kv_get(size_t count, Skep__KeyValue *const *list, const char *key);
/* "key=value,key=value". */
const char *kv_text(struct arena *a, size_t count, Skep__KeyValue *const *list);

/* Parses "NAME=value", or "NAME" with the value from get (getenv), into env. A NAME that has no
 * value anywhere stays bare, which unsets the image's variable. Replaces an earlier NAME in
 * place. */
typedef char *parse_env_fn(const char *name);
int parse_env(struct arena *a, const char *text, parse_env_fn *get, struct strings *env,
              struct err *e) MUST_CHECK;
/* Parses the text of an --env-file: one variable per line, # starts a comment. Omits a NAME that
 * has no value anywhere, as docker does. */
int parse_env_file(struct arena *a, const char *text, parse_env_fn *get, struct strings *env,
                   struct err *e) MUST_CHECK;
void env_remove(struct strings *env, const char *name);

/* Normalizes an image reference as docker stores it: in short form, and with :latest when it has
 * neither tag nor digest. */
int parse_image(struct arena *a, const char *text, const char **ret, struct err *e) MUST_CHECK;
/* Skips the implied "docker.io/" and "library/". The result points into image. */
const char *image_short(const char *image);
/* Returns the short form of an image without its digest, for display. */
const char *image_familiar(struct arena *a, const char *image);
/* "docker.io", "ghcr.io", "localhost:5000": the registry of an image. */
const char *image_registry(struct arena *a, const char *image);

/* Returns the absolute path of `path` below dir, with "." and ".." resolved lexically. */
char *parse_absolute_path(struct arena *a, const char *dir, const char *path);
/* type=bind,source=/a,target=/b,readonly: cwd makes a source like ./x absolute. */
int parse_mount(struct arena *a, const char *text, const char *cwd, Skep__Mount **ret,
                struct err *e) MUST_CHECK;

struct ports {
    size_t count;
    Skep__PortConfig **items;
};
/* [IP:][PUBLISHED:]TARGET[/PROTOCOL] with ranges, or target=…,published=…,protocol=…,mode=…,
 * source=…,host_ip=…. */
int parse_ports(struct arena *a, const char *text, struct ports *ret, struct err *e) MUST_CHECK;

/* node.labels.zone==a, node.role!=manager */
int parse_constraint(struct arena *a, const char *text, Skep__Constraint **ret,
                     struct err *e) MUST_CHECK;
/* Parses "[WEIGHT:]CONSTRAINT". */
int parse_soft_constraint(struct arena *a, const char *text, Skep__Constraint **ret,
                          struct err *e) MUST_CHECK;
const char *constraint_text(struct arena *a, const Skep__Constraint *c);
/* Returns a warning if c has Docker's form and an "or" that is a part of its value; else NULL. */
const char *constraint_warning(struct arena *a, const Skep__Constraint *c);
/* spread=node.labels.zone */
int parse_preference(struct arena *a, const char *text, Skep__SpreadPreference **ret,
                     struct err *e) MUST_CHECK;
/* NAME, or source=NAME,target=FILE,uid=0,gid=0,mode=0444 */
struct file_ref {
    const char *source;
    Skep__FileTarget *file; /* target: as given, else the source */
    const char *warning;    /* NULL when there is none */
};
/* Returns a warning for a mode such as 440, which is decimal but looks octal; else NULL. */
const char *parse_mode_warning(struct arena *a, const char *mode);
int parse_file_ref(struct arena *a, const char *text, struct file_ref *ret,
                   struct err *e) MUST_CHECK;
/* NAME, or name=NAME,alias=A,driver-opt=k=v */
int parse_network(struct arena *a, const char *text, Skep__NetworkAttachmentConfig **ret,
                  struct err *e) MUST_CHECK;
/* Converts "name:IP" or "name=[IP]" to "IP name". */
int parse_host(struct arena *a, const char *text, const char **ret, struct err *e) MUST_CHECK;
/* "nofile=1024:2048" checked; soft alone counts for both. */
int parse_ulimit(struct arena *a, const char *text, const char **ret, struct err *e) MUST_CHECK;
/* "gpu=2": so many of what nodes have under that name. */
int parse_generic(struct arena *a, const char *text, Skep__NamedCount **ret,
                  struct err *e) MUST_CHECK;
/* "net_admin" -> "CAP_NET_ADMIN"; "ALL" stays. */
int parse_capability(struct arena *a, const char *text, const char **ret, struct err *e) MUST_CHECK;
/* A name that the manager will accept for a service. */
int parse_service_name(const char *text, struct err *e) MUST_CHECK;
/* True for an IPv4 or IPv6 address. */
bool parse_is_ip(const char *text);

#endif
