#include "common/flags.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

#include "common/alike.h"
#include "common/assert.h"
#include "common/buf.h"
#include "common/text.h"

/* Where a value came from; a lower source never replaces a higher one. */
enum source { SOURCE_DEFAULT, SOURCE_FILE, SOURCE_ENV, SOURCE_ARGS };

struct value {
    enum source source;
    char *text; /* as given; NULL = "" */
    int64_t number;
    uint64_t u64;
    bool boolean;
    char **items;
    size_t item_count;
    unsigned *lines; /* SOURCE_FILE: the line of each item, or of the only value */
};

struct flags {
    const struct flag *table;
    uint32_t count;
    struct flags *parent;
    struct value *values;
    char **args;
    int arg_count;
    char *path; /* of the configuration file; NULL: none was read */
};

/* ---- object ---- */

static void value_clear(struct value *v)
{
    for (size_t i = 0; i < v->item_count; i++)
        free(v->items[i]);
    free(v->items);
    free(v->text);
    free(v->lines);
    *v = (struct value){ 0 };
}

static int value_parse(struct value *v, enum flag_kind kind, const char *text, struct err *e)
{
    uint32_t ppm;
    int rc = 0;

    switch (kind) {
    case FLAG_STRING:
        break;
    case FLAG_LIST:
        if (v->item_count == FLAGS_LIST_MAX)
            return err_set(e, ERR_TOO_BIG, "more than %d values", FLAGS_LIST_MAX);
        v->items = xrealloc_array(v->items, v->item_count + 1, sizeof(*v->items));
        v->items[v->item_count++] = xstrdup(text);
        return 0;
    case FLAG_BOOL:
        rc = text_parse_bool(text, &v->boolean, e);
        break;
    case FLAG_U64:
        rc = text_parse_u64(text, &v->u64, e);
        break;
    case FLAG_I64:
        rc = text_parse_i64(text, &v->number, e);
        break;
    case FLAG_DURATION:
        rc = text_parse_duration(text, &v->number, e);
        break;
    case FLAG_BYTES:
        rc = text_parse_bytes(text, &v->number, e);
        break;
    case FLAG_CPUS:
        rc = text_parse_cpus(text, &v->number, e);
        break;
    case FLAG_RATIO:
        rc = text_parse_ratio(text, &ppm, e);
        if (rc == 0)
            v->number = ppm;
        break;
    }
    if (rc < 0)
        return rc;
    free(v->text);
    v->text = xstrdup(text);
    return 0;
}

struct flags *flags_new(const struct flag *table, struct flags *parent)
{
    struct flags *f = xcalloc(1, sizeof(*f));

    f->table = table;
    f->parent = parent;
    while (table[f->count].name != NULL)
        f->count++;
    ASSERT(f->count <= FLAGS_PER_TABLE_MAX);
    f->values = xcalloc(f->count + 1, sizeof(*f->values));
    for (uint32_t i = 0; i < f->count; i++) {
        if (table[i].default_text != NULL)
            ASSERT(value_parse(&f->values[i], table[i].kind, table[i].default_text, NULL) == 0);
    }
    return f;
}

void flags_free(struct flags *f)
{
    if (f == NULL)
        return;
    for (uint32_t i = 0; i < f->count; i++)
        value_clear(&f->values[i]);
    free(f->values);
    for (int i = 0; i < f->arg_count; i++)
        free(f->args[i]);
    free(f->args);
    free(f->path);
    free(f);
}

void flags_hide(int count, char *args[], const char *name)
{
    for (int i = 0; i < count; i++) {
        const char *given = strncmp(args[i], "--", 2) == 0 ? args[i] + 2 : "";
        size_t size = strcspn(given, "=");
        char *value = given[size] == '=' ? args[i] + 2 + size + 1
                      : i + 1 < count    ? args[i + 1]
                                         : args[i] + strlen(args[i]);

        if (size == strlen(name) && strncmp(given, name, size) == 0)
            memset(value, '*', strlen(value));
    }
}

/* ---- setting ---- */

/* The flag called name[0..size) here or in a parent; ret_f is the object that has it. */
static const struct flag *find_long(struct flags *f, const char *name, size_t size,
                                    struct flags **ret_f)
{
    for (; f != NULL; f = f->parent) {
        for (uint32_t i = 0; i < f->count; i++) {
            if (strlen(f->table[i].name) == size && memcmp(f->table[i].name, name, size) == 0) {
                *ret_f = f;
                return &f->table[i];
            }
        }
    }
    return NULL;
}

/* Reports an unknown flag, and suggests a similar one if there is any. */
static int unknown_flag(const struct flags *f, const char *name, size_t size, struct err *e)
{
    struct alike a = { .typed = name, .size = size };
    const char *adding = NULL; /* whoever types --env for an update does not mean --env-rm */

    for (; f != NULL; f = f->parent) {
        for (uint32_t i = 0; i < f->count; i++) {
            const char *known = f->table[i].name;

            if (f->table[i].hidden)
                continue;
            alike_try(&a, known);
            if (strlen(known) > size && memcmp(known, name, size) == 0 &&
                strcmp(known + size, "-add") == 0)
                adding = known;
        }
    }
    if (adding != NULL)
        a.best = adding;
    return err_set(e, ERR_INVALID, "unknown flag: --%.*s%s%s%s", (int)MIN(size, 100), name,
                   a.best != NULL ? "; did you mean --" : "", a.best != NULL ? a.best : "",
                   a.best != NULL ? "?" : "");
}

static const struct flag *find_letter(struct flags *f, char letter, struct flags **ret_f)
{
    for (; f != NULL; f = f->parent) {
        for (uint32_t i = 0; i < f->count; i++) {
            if (f->table[i].letter == letter) {
                *ret_f = f;
                return &f->table[i];
            }
        }
    }
    return NULL;
}

static int set(struct flags *f, const struct flag *flag, const char *text, enum source source,
               struct err *e)
{
    struct value *v = &f->values[flag - f->table];

    if (v->source > source)
        return 0;
    if (v->source < source && flag->kind == FLAG_LIST)
        value_clear(v);
    int rc = value_parse(v, flag->kind, text, e);
    if (rc == 0)
        v->source = source;
    return rc;
}

static int set_arg(struct flags *f, const struct flag *flag, const char *text, struct err *e)
{
    struct err why = { 0 };

    if (set(f, flag, text, SOURCE_ARGS, &why) == 0)
        return 0;
    if (flag->letter != 0)
        return err_set(e, ERR_INVALID, "invalid argument \"%.60s\" for \"-%c, --%s\" flag: %s",
                       text, flag->letter, flag->name, why.message);
    return err_set(e, ERR_INVALID, "invalid argument \"%.60s\" for \"--%s\" flag: %s", text,
                   flag->name, why.message);
}

/* ---- command line ---- */

struct cursor {
    int count;
    char *const *args;
    int at;
};

static int parse_long(struct flags *f, struct cursor *c, struct err *e)
{
    const char *arg = c->args[c->at++];
    const char *name = arg + 2;
    size_t size = strcspn(name, "=");
    const struct flag *flag;
    struct flags *owner = NULL;

    if (size == 0 || name[0] == '-')
        return err_set(e, ERR_INVALID, "bad flag syntax: %.100s", arg);
    flag = find_long(f, name, size, &owner);
    if (flag == NULL)
        return unknown_flag(f, name, size, e);
    if (name[size] == '=')
        return set_arg(owner, flag, name + size + 1, e);
    if (flag->kind == FLAG_BOOL)
        return set_arg(owner, flag, "true", e);
    if (c->at == c->count)
        return err_set(e, ERR_INVALID, "flag needs an argument: --%s", flag->name);
    return set_arg(owner, flag, c->args[c->at++], e);
}

static int parse_letters(struct flags *f, struct cursor *c, struct err *e)
{
    const char *arg = c->args[c->at++];

    for (const char *p = arg + 1; *p != '\0'; p++) {
        struct flags *owner = NULL;
        const struct flag *flag = find_letter(f, *p, &owner);
        int rc;

        if (flag == NULL)
            return err_set(e, ERR_INVALID, "unknown shorthand flag: '%c' in %.100s",
                           isprint((unsigned char)*p) ? *p : '?', arg);
        if (flag->kind == FLAG_BOOL && p[1] != '=') {
            rc = set_arg(owner, flag, "true", e);
            if (rc < 0)
                return rc;
            continue;
        }
        if (p[1] == '=')
            return set_arg(owner, flag, p + 2, e);
        if (p[1] != '\0')
            return set_arg(owner, flag, p + 1, e);
        if (c->at == c->count)
            return err_set(e, ERR_INVALID, "flag needs an argument: '%c' in %.100s", *p, arg);
        return set_arg(owner, flag, c->args[c->at++], e);
    }
    return 0;
}

static void add_arg(struct flags *f, const char *arg)
{
    f->args = xrealloc_array(f->args, (size_t)f->arg_count + 1, sizeof(*f->args));
    f->args[f->arg_count++] = xstrdup(arg);
}

int flags_parse(struct flags *f, int count, char *const args[], enum flags_order order,
                struct err *e)
{
    struct cursor c = { .count = count, .args = args };

    while (c.at < count) {
        const char *arg = args[c.at];
        int rc;

        if (strcmp(arg, "--") == 0) {
            c.at++;
            break;
        }
        if (arg[0] != '-' || arg[1] == '\0') {
            if (order == FLAGS_ARGS_LAST)
                break;
            add_arg(f, arg);
            c.at++;
            continue;
        }
        rc = arg[1] == '-' ? parse_long(f, &c, e) : parse_letters(f, &c, e);
        if (rc < 0)
            return rc;
    }
    while (c.at < count)
        add_arg(f, args[c.at++]);
    return 0;
}

int flags_set(struct flags *f, const char *name, const char *text, struct err *e)
{
    struct flags *owner = NULL;
    const struct flag *flag = find_long(f, name, strlen(name), &owner);

    ASSERT(flag != NULL);
    return set(owner, flag, text, SOURCE_ARGS, e);
}

/* ---- configuration file and environment ---- */

struct file_line {
    const char *start, *end; /* without the line end */
    unsigned number;
    bool on_disk; /* the text came from a real file, so paths in it may be looked up */
};

/* Returns a copy of [start, end) without blanks and one pair of double quotes around it. */
static char *unquoted(const char *start, const char *end)
{
    while (start < end && isspace((unsigned char)*start))
        start++;
    while (end > start && isspace((unsigned char)end[-1]))
        end--;
    if (end - start >= 2 && *start == '"' && end[-1] == '"') {
        start++;
        end--;
    }
    return xstrndup(start, (size_t)(end - start));
}

static bool names_a_file(const char *start, const char *end)
{
    CLEANUP_FREE char *text = unquoted(start, end);

    return access(strncmp(text, "unix://", 7) == 0 ? text + 7 : text, F_OK) == 0;
}

/* Returns where the comment behind a value begins: at a '#' that follows a blank and is not within
 * the value's quotes. Version 0.2.0 had no such comments, so the name of a file that exists keeps
 * its '#': a daemon must not lose its state directory by an upgrade. */
static const char *value_end(const struct file_line *l, const char *value)
{
    const char *p = value, *comment = l->end;

    while (p < l->end && isspace((unsigned char)*p))
        p++;
    const char *closing = *p == '"' ? memchr(p + 1, '"', (size_t)(l->end - p - 1)) : NULL;

    for (const char *at = l->end; at-- > (closing != NULL ? closing : p);) {
        if (*at != '#' || !isspace((unsigned char)at[-1]))
            continue;
        if (l->on_disk && names_a_file(value, comment))
            break;
        comment = at;
    }
    return comment;
}

static int set_from_file(struct flags *f, const struct flag *flag, const char *text, unsigned line,
                         struct err *e)
{
    struct value *v = &f->values[flag - f->table];
    int rc =
        set(f, flag, text[0] == '\0' && flag->kind == FLAG_BOOL ? "true" : text, SOURCE_FILE, e);
    size_t count = MAX(v->item_count, (size_t)1);

    if (rc < 0)
        return err_wrap(e, rc, "%s", flag->name);
    if (v->source == SOURCE_FILE) {
        v->lines = xrealloc_array(v->lines, count, sizeof(*v->lines));
        v->lines[count - 1] = line;
    }
    return 0;
}

/* Parses one line: "name value", "name = value", or "name" for a boolean. */
static int parse_line(struct flags *f, const struct file_line *l, struct err *e)
{
    const char *name = l->start, *p;
    struct flags *owner = NULL;

    while (name < l->end && isspace((unsigned char)*name))
        name++;
    if (name == l->end || *name == '#')
        return 0;
    for (p = name; p < l->end && !isspace((unsigned char)*p) && *p != '=';)
        p++;
    const struct flag *flag = find_long(f, name, (size_t)(p - name), &owner);

    if (flag == NULL)
        return err_set(e, ERR_INVALID, "unknown option \"%.*s\"", (int)MIN(p - name, 100), name);
    while (p < l->end && isspace((unsigned char)*p))
        p++;
    if (p < l->end && *p == '=')
        p++;
    CLEANUP_FREE char *text = unquoted(p, value_end(l, p));

    return set_from_file(owner, flag, text, l->number, e);
}

static int parse_lines(struct flags *f, const char *text, const char *path, bool on_disk,
                       struct err *e)
{
    static const char byte_order_mark[] = "\xef\xbb\xbf";
    struct file_line l = { .start = text, .number = 1, .on_disk = on_disk };

    free(f->path);
    f->path = xstrdup(path);
    for (; *l.start != '\0'; l.number++) {
        if (strncmp(l.start, byte_order_mark, 3) == 0) /* on any line: files get concatenated */
            l.start += 3;
        l.end = l.start + strcspn(l.start, "\r\n");
        int rc = parse_line(f, &l, e);

        if (rc < 0)
            return err_wrap(e, rc, "%s:%u", path, l.number);
        l.start = l.end + (strncmp(l.end, "\r\n", 2) == 0 ? 2 : *l.end != '\0');
    }
    return 0;
}

int flags_parse_file(struct flags *f, const char *text, const char *path, struct err *e)
{
    return parse_lines(f, text, path, false, e);
}

int flags_read_file(struct flags *f, const char *path, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(FLAGS_FILE_BYTES_MAX);
    int rc = buf_read_file(&b, path, e);

    if (rc < 0)
        return rc;
    if (strlen(buf_str(&b)) != b.size)
        return err_set(e, ERR_INVALID, "%s: contains a NUL byte; save it as UTF-8, not UTF-16",
                       path);
    return parse_lines(f, buf_str(&b), path, true, e);
}

int flags_parse_env(struct flags *f, const char *prefix, flags_env_fn *get, struct err *e)
{
    for (uint32_t i = 0; i < f->count; i++) {
        char name[128];
        const char *value;
        int rc;

        (void)snprintf(name, sizeof(name), "%s%s", prefix, f->table[i].name);
        for (char *p = name; *p != '\0'; p++)
            *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
        value = get(name);
        if (value == NULL || value[0] == '\0')
            continue;
        rc = set(f, &f->table[i], value, SOURCE_ENV, e);
        if (rc < 0)
            return err_wrap(e, rc, "environment variable %s", name);
    }
    return 0;
}

/* ---- reading ---- */

static const struct value *find_value(const struct flags *f, const char *name,
                                      const struct flag **ret_flag)
{
    for (; f != NULL; f = f->parent) {
        for (uint32_t i = 0; i < f->count; i++) {
            if (strcmp(f->table[i].name, name) == 0) {
                *ret_flag = &f->table[i];
                return &f->values[i];
            }
        }
    }
    return NULL;
}

static const struct value *get_value(const struct flags *f, const char *name, enum flag_kind kind)
{
    const struct flag *flag = NULL;
    const struct value *v = find_value(f, name, &flag);

    ASSERT(v != NULL);
    ASSERT(flag->kind == kind);
    return v;
}

int flags_locate(const struct flags *f, const char *name, size_t i, int rc, struct err *e)
{
    const struct flag *flag = NULL;
    const struct value *v = find_value(f, name, &flag);

    ASSERT(v != NULL);
    if (rc >= 0 || v->source != SOURCE_FILE || f->path == NULL)
        return rc;
    ASSERT(i < MAX(v->item_count, (size_t)1));
    return err_wrap(e, rc, "%s:%u", f->path, v->lines[i]);
}

bool flags_exists(const struct flags *f, const char *name)
{
    const struct flag *flag = NULL;

    return find_value(f, name, &flag) != NULL;
}

bool flags_given(const struct flags *f, const char *name)
{
    const struct flag *flag = NULL;
    const struct value *v = find_value(f, name, &flag);

    ASSERT(v != NULL);
    return v->source != SOURCE_DEFAULT;
}

const char *flags_string(const struct flags *f, const char *name)
{
    const struct value *v = get_value(f, name, FLAG_STRING);

    return v->text != NULL ? v->text : "";
}

bool flags_bool(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_BOOL)->boolean;
}

uint64_t flags_u64(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_U64)->u64;
}

int64_t flags_i64(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_I64)->number;
}

int64_t flags_duration(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_DURATION)->number;
}

int64_t flags_bytes(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_BYTES)->number;
}

int64_t flags_cpus(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_CPUS)->number;
}

uint32_t flags_ratio(const struct flags *f, const char *name)
{
    return (uint32_t)get_value(f, name, FLAG_RATIO)->number;
}

size_t flags_list_count(const struct flags *f, const char *name)
{
    return get_value(f, name, FLAG_LIST)->item_count;
}

const char *flags_list_at(const struct flags *f, const char *name, size_t i)
{
    const struct value *v = get_value(f, name, FLAG_LIST);

    ASSERT(i < v->item_count);
    return v->items[i];
}

int flags_arg_count(const struct flags *f)
{
    return f->arg_count;
}

const char *flags_arg(const struct flags *f, int i)
{
    ASSERT(i >= 0 && i < f->arg_count);
    return f->args[i];
}

/* ---- help ---- */

static const char *value_name(const struct flag *flag)
{
    static const char *const names[] = {
        [FLAG_STRING] = "string", [FLAG_LIST] = "list",    [FLAG_BOOL] = "",
        [FLAG_U64] = "uint",      [FLAG_I64] = "int",      [FLAG_DURATION] = "duration",
        [FLAG_BYTES] = "bytes",   [FLAG_CPUS] = "decimal", [FLAG_RATIO] = "float",
    };

    return flag->value_name != NULL ? flag->value_name : names[flag->kind];
}

static size_t flag_head(const struct flag *flag, char *mem, size_t size)
{
    char letter[8] = "    ";
    const char *name = value_name(flag);

    if (flag->letter != 0)
        (void)snprintf(letter, sizeof(letter), "-%c, ", flag->letter);
    (void)snprintf(mem, size, "  %s--%s%s%s", letter, flag->name, name[0] != '\0' ? " " : "", name);
    return strlen(mem);
}

/* Prints text in columns [indent, width), breaking at blanks; the cursor is at indent. */
static void print_wrapped(FILE *out, const char *text, size_t indent, size_t width)
{
    size_t room = width > indent + 20 ? width - indent : SIZE_MAX;
    size_t used = 0;

    while (*text != '\0') {
        size_t word = strcspn(text, " ");

        if (used > 0 && used + 1 + word > room) {
            (void)fprintf(out, "\n%*s", (int)indent, "");
            used = 0;
        }
        (void)fprintf(out, "%s%.*s", used > 0 ? " " : "", (int)word, text);
        used += word + (used > 0 ? 1 : 0);
        text += word;
        text += strspn(text, " ");
    }
    (void)fputc('\n', out);
}

void flags_print_options(FILE *out, const char *title, const struct flag *table, size_t width)
{
    size_t column = 0;
    char head[160];

    for (const struct flag *flag = table; flag->name != NULL; flag++) {
        if (!flag->hidden)
            column = MAX(column, flag_head(flag, head, sizeof(head)));
    }
    if (column == 0)
        return;
    (void)fprintf(out, "\n%s:\n", title);
    for (const struct flag *flag = table; flag->name != NULL; flag++) {
        CLEANUP_FREE char *help = NULL;
        bool quoted = flag->kind == FLAG_STRING || flag->kind == FLAG_LIST;

        if (flag->hidden)
            continue;
        (void)flag_head(flag, head, sizeof(head));
        help = flag->default_text == NULL || flag->kind == FLAG_BOOL
                   ? xstrdup(flag->help)
                   : xasprintf("%s (default %s%s%s)", flag->help, quoted ? "\"" : "",
                               flag->default_text, quoted ? "\"" : "");
        (void)fprintf(out, "%-*s   ", (int)column, head);
        print_wrapped(out, help, column + 3, width);
    }
}

/* ---- man pages ---- */

void flags_print_roff(FILE *out, const char *s)
{
    bool line_start = true;

    for (; *s != '\0'; s++) {
        if (line_start && (*s == '.' || *s == '\''))
            (void)fputs("\\&", out);
        if (*s == '\\')
            (void)fputs("\\e", out);
        else if (*s == '-')
            (void)fputs("\\-", out);
        else
            (void)fputc(*s, out);
        line_start = *s == '\n';
    }
}

static void print_man_flags(FILE *out, const char *title, const struct flag *table)
{
    bool any = false;

    for (const struct flag *flag = table; flag->name != NULL; flag++) {
        if (flag->hidden)
            continue;
        if (!any)
            (void)fprintf(out, ".SH %s\n", title);
        any = true;
        (void)fputs(".TP\n", out);
        if (flag->letter != 0)
            (void)fprintf(out, "\\fB\\-%c\\fR, ", flag->letter);
        (void)fputs("\\fB\\-\\-", out);
        flags_print_roff(out, flag->name);
        (void)fputs("\\fR", out);
        if (value_name(flag)[0] != '\0') {
            (void)fputs(" \\fI", out);
            flags_print_roff(out, value_name(flag));
            (void)fputs("\\fR", out);
        }
        (void)fputc('\n', out);
        flags_print_roff(out, flag->help);
        if (flag->default_text != NULL && flag->kind != FLAG_BOOL) {
            (void)fputs(" (default ", out);
            flags_print_roff(out, flag->default_text);
            (void)fputc(')', out);
        }
        (void)fputs(".\n", out);
    }
}

static void print_paragraphs(FILE *out, const char *text)
{
    const char *gap;

    while ((gap = strstr(text, "\n\n")) != NULL) {
        CLEANUP_FREE char *part = xstrndup(text, (size_t)(gap - text));

        flags_print_roff(out, part);
        (void)fputs("\n.PP\n", out);
        text = gap + 2;
    }
    flags_print_roff(out, text);
    (void)fputc('\n', out);
}

void flags_print_man(FILE *out, const struct flags_man *m)
{
    (void)fputs(".TH \"", out);
    for (const char *p = m->name; *p != '\0'; p++)
        (void)fputc(toupper((unsigned char)*p), out);
    (void)fprintf(out, "\" \"%d\" \"\" \"Skep " SKEP_VERSION "\" \"Skep manual\"\n.SH NAME\n",
                  m->section);
    flags_print_roff(out, m->name);
    (void)fputs(" \\- ", out);
    flags_print_roff(out, m->summary);
    (void)fputs("\n.SH SYNOPSIS\n.B ", out);
    flags_print_roff(out, m->synopsis);
    (void)fputs("\n.SH DESCRIPTION\n", out);
    print_paragraphs(out, m->description);
    print_man_flags(out, "OPTIONS", m->table);
    if (m->global != NULL)
        print_man_flags(out, "GLOBAL OPTIONS", m->global);
    if (m->extra != NULL)
        (void)fputs(m->extra, out);
    if (m->see_also != NULL) {
        (void)fputs(".SH SEE ALSO\n", out);
        flags_print_roff(out, m->see_also);
        (void)fputc('\n', out);
    }
}
