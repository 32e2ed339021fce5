#include "ctl/show/output.h"

#include <string.h>

#include "common/assert.h"
#include "common/text.h"
#include "ctl/show/terminal.h"
#include "ctl/cli/cli.h"

enum { JSON_FLAGS = JSON_REAL_PRECISION(6), TEXT_BYTES_MAX = 1 << 30 };

/* ---- tables ---- */

static size_t cell_size(const char *cell)
{
    return strcspn(cell, "\t");
}

static size_t cell_width(const char *cell)
{
    CLEANUP_FREE char *copy = xstrndup(cell, cell_size(cell));

    return text_width(copy);
}

/* Cell number column of line, or NULL when the line has no more. */
static const char *cell_at(const char *line, size_t column)
{
    for (size_t i = 0; i < column; i++) {
        line += cell_size(line);
        if (*line == '\0')
            return NULL;
        line++;
    }
    return line;
}

static bool cell_is_last(const char *cell)
{
    return cell[cell_size(cell)] == '\0';
}

static size_t column_width(const char *const lines[], size_t count, size_t column)
{
    size_t width = OUTPUT_CELL_MIN;

    for (size_t i = 0; i < count; i++) {
        const char *cell = cell_at(lines[i], column);

        if (cell != NULL && !cell_is_last(cell))
            width = MAX(width, cell_width(cell) + OUTPUT_CELL_PADDING);
    }
    return width;
}

void output_table(FILE *out, const char *const lines[], size_t count)
{
    size_t columns = 1;
    size_t *widths;

    for (size_t i = 0; i < count; i++) {
        size_t cells = 1;

        for (const char *p = lines[i]; *p != '\0'; p++)
            cells += *p == '\t' ? 1 : 0;
        columns = MAX(columns, cells);
    }
    widths = xmalloc(columns * sizeof(*widths));
    for (size_t i = 0; i < columns; i++)
        widths[i] = column_width(lines, count, i);
    for (size_t i = 0; i < count; i++) {
        const char *cell = lines[i];

        for (size_t column = 0; !cell_is_last(cell); column++) {
            (void)fprintf(out, "%.*s%*s", (int)cell_size(cell), cell,
                          (int)(widths[column] - cell_width(cell)), "");
            cell += cell_size(cell) + 1;
        }
        (void)fprintf(out, "%s\n", cell);
    }
    free(widths);
}

/* ---- rows ---- */

/* \t and \n as people type them in a shell's single quotes. */
static char *expand_escapes(struct arena *a, const char *text)
{
    char *copy = arena_strdup(a, text);
    char *to = copy;

    for (const char *p = text; *p != '\0'; p++) {
        if (p[0] == '\\' && (p[1] == 't' || p[1] == 'n')) {
            *to++ = p[1] == 't' ? '\t' : '\n';
            p++;
        } else {
            *to++ = *p;
        }
    }
    *to = '\0';
    return copy;
}

static int parse_format(struct ctl *c, const char *text, const struct template_function *functions,
                        struct template *ret, struct err *e)
{
    return err_wrap(e, template_parse(&c->arena, text, strlen(text), functions, ret, e),
                    "template parsing error");
}

/* Replaces ret's content by what t makes of a list's row, or of an object. */
static int run_format(struct template *t, json_t *data, bool is_row, struct buf *ret, struct err *e)
{
    json_t *object = is_row ? NULL : output_typed(data);
    struct template_options o = { .data = object != NULL ? object : data,
                                  .strict = object == NULL,
                                  .method = output_method,
                                  .bytes_max = TEXT_BYTES_MAX,
                                  .ctx = is_row ? t : NULL };

    buf_clear(ret);
    int rc = template_run(t, &o, ret, e);
    json_decref(object);
    return err_wrap(e, rc, "template error");
}

/* Builds a row with one header per field, so that the table's own template also writes its head. */
static json_t *header_row(const struct listing *l)
{
    json_t *row = json_object();

    for (const struct column *col = l->columns; col->field != NULL; col++)
        (void)json_object_set_new(row, col->field, json_string(col->header));
    (void)json_object_set_new(row, "_Label", json_object());
    return row;
}

static int run_to_line(struct ctl *c, struct template *t, json_t *row, const char **ret,
                       struct err *e)
{
    CLEANUP_BUF struct buf out = BUF_INIT(TEXT_BYTES_MAX);
    int rc = run_format(t, row, true, &out, e);

    *ret = arena_strdup(&c->arena, buf_str(&out));
    return rc;
}

/* Escapes newlines and tabs in all strings of value: in a table they would end a row or a cell. */
static void make_lines(struct arena *a, json_t *value)
{
    const char *key, *text;
    json_t *item;
    size_t i;

    json_array_foreach(value, i, item)
    {
        text = json_string_value(item);
        if (text != NULL)
            (void)json_array_set_new(value, i, json_string(terminal_line(a, text)));
        else
            make_lines(a, item);
    }
    json_object_foreach(value, key, item)
    {
        text = json_string_value(item);
        if (text != NULL)
            (void)json_object_set_new(value, key, json_string(terminal_line(a, text)));
        else
            make_lines(a, item);
    }
}

static int print_table(struct ctl *c, const struct listing *l, const char *text, json_t *rows,
                       struct err *e)
{
    struct template t, head;
    size_t count = json_array_size(rows);
    const char **lines = arena_array(&c->arena, count + 1, sizeof(*lines));
    json_t *names;
    int rc = parse_format(c, text, output_functions, &t, e);

    if (rc == 0)
        rc = parse_format(c, text, output_head_functions, &head, e);
    if (rc < 0)
        return rc;
    make_lines(&c->arena, rows);
    names = header_row(l);
    rc = run_to_line(c, &head, names, &lines[0], e);
    json_decref(names);
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = run_to_line(c, &t, json_array_get(rows, i), &lines[i + 1], e);
    if (rc == 0)
        output_table(c->out, lines, count + 1);
    return rc;
}

static int print_each(struct ctl *c, const char *text, json_t *rows, struct err *e)
{
    struct template t;
    int rc = parse_format(c, text, output_functions, &t, e);

    for (size_t i = 0; i < json_array_size(rows) && rc == 0; i++) {
        const char *line;

        rc = run_to_line(c, &t, json_array_get(rows, i), &line, e);
        if (rc == 0)
            (void)fprintf(c->out, "%s\n", line);
    }
    return rc;
}

int output_rows(struct ctl *c, const struct listing *l, json_t *rows)
{
    const char *format = expand_escapes(&c->arena, flags_string(c->flags, "format"));
    bool quiet = flags_exists(c->flags, "quiet") && flags_bool(c->flags, "quiet");
    struct err e = { 0 };
    int rc;

    if (strcmp(format, "json") == 0)
        rc = print_each(c, "{{json .}}", rows, &e);
    else if (quiet && (format[0] == '\0' || strncmp(format, "table", 5) == 0))
        rc = print_each(c, "{{.ID}}", rows, &e);
    else if (format[0] == '\0' || strcmp(format, "table") == 0)
        rc = print_table(c, l, l->table, rows, &e);
    else if (strncmp(format, "table", 5) == 0)
        rc = print_table(c, l, format + 5 + (format[5] == ' '), rows, &e);
    else if (strcmp(format, "raw") == 0)
        rc = print_each(c, l->raw, rows, &e);
    else
        rc = print_each(c, format, rows, &e);
    json_decref(rows);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* ---- inspect ---- */

static void dump(FILE *out, const json_t *value, size_t flags)
{
    char *text = json_dumps(value, flags | JSON_FLAGS);

    ASSERT(text != NULL); /* strings were checked to be UTF-8 when they were decoded */
    (void)fprintf(out, "%s\n", text);
    free(text);
}

/* Prints all of the text, which may have zeros: a config's data is any bytes. */
static void print_line(struct ctl *c, const struct buf *text)
{
    (void)fwrite(buf_str(text), 1, text->size, c->out);
    (void)fputc('\n', c->out);
}

int output_objects(struct ctl *c, json_t *objects)
{
    const char *format = flags_string(c->flags, "format");
    struct template t;
    struct err e = { 0 };
    int rc = 0;

    if (format[0] == '\0') {
        dump(c->out, objects, JSON_INDENT(4));
    } else if (strcmp(format, "json") == 0) {
        dump(c->out, objects, JSON_COMPACT);
    } else {
        CLEANUP_BUF struct buf out = BUF_INIT(TEXT_BYTES_MAX);

        rc = parse_format(c, format, output_functions, &t, &e);
        for (size_t i = 0; i < json_array_size(objects) && rc == 0; i++) {
            rc = run_format(&t, json_array_get(objects, i), false, &out, &e);
            print_line(c, &out);
        }
    }
    json_decref(objects);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

int output_object(struct ctl *c, json_t *object)
{
    json_t *list = json_array();

    if (strcmp(flags_string(c->flags, "format"), "json") == 0) {
        dump(c->out, object, JSON_COMPACT);
        json_decref(object);
        json_decref(list);
        return 0;
    }
    (void)json_array_append_new(list, object);
    return output_objects(c, list);
}

int output_inspected(struct ctl *c, ctl_one_fn *one)
{
    bool pretty = flags_exists(c->flags, "pretty") && flags_bool(c->flags, "pretty");
    json_t *objects;
    int status;

    if (pretty && flags_given(c->flags, "format"))
        return ctl_fail(c, "--format is incompatible with human friendly format");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    objects = json_array();
    status = ctl_each(c, one, objects);
    if (!pretty)
        return output_objects(c, objects) | status;
    json_decref(objects);
    return status;
}

/* ---- filters ---- */
