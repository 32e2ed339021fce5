#include "managerd/model/exposition.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

/* Writes text with backslashes before the characters in escaped, and line ends as \n. */
static void put_escaped(FILE *out, const char *text, const char *escaped)
{
    for (; *text != '\0'; text++) {
        if (*text == '\n' || strchr(escaped, *text) != NULL)
            (void)fputc('\\', out);
        (void)fputc(*text == '\n' ? 'n' : *text, out);
    }
}

static void put_head(struct exposition *x, const char *name, const char *help, const char *type)
{
    x->name = name;
    (void)fprintf(x->out, "# HELP %s ", name);
    put_escaped(x->out, help, "\\");
    (void)fprintf(x->out, "\n# TYPE %s %s\n", name, type);
}

void exposition_family(struct exposition *x, const char *name, const char *help)
{
    const char *end = strrchr(name, '_');

    put_head(x, name, help, end != NULL && strcmp(end, "_total") == 0 ? "counter" : "gauge");
}

/* Writes a sample's name and labels. `bound` is the label of a bucket, or NULL. */
static void put_series(struct exposition *x, const char *suffix, va_list given, const char *bound)
{
    const char *before = "{", *label;
    va_list labels;

    (void)fprintf(x->out, "%s%s", x->name, suffix);
    va_copy(labels, given);
    while ((label = va_arg(labels, const char *)) != NULL) {
        (void)fprintf(x->out, "%s%s=\"", before, label);
        put_escaped(x->out, va_arg(labels, const char *), "\\\"");
        (void)fputc('"', x->out);
        before = ",";
    }
    va_end(labels);
    if (bound != NULL)
        (void)fprintf(x->out, "%sle=\"%s\"", before, bound);
    (void)fputs(before[0] == ',' || bound != NULL ? "} " : " ", x->out);
}

void exposition_sample(struct exposition *x, double value, ...)
{
    va_list labels;

    va_start(labels, value);
    put_series(x, "", labels, NULL);
    va_end(labels);
    (void)fprintf(x->out, "%.15g\n", value);
}

void exposition_value(struct exposition *x, const char *name, const char *help, double value)
{
    exposition_family(x, name, help);
    exposition_sample(x, value, NULL);
}

void exposition_histograms(struct exposition *x, const char *name, const char *help)
{
    put_head(x, name, help, "histogram");
}

void exposition_buckets(struct exposition *x, const struct exposition_histogram *h, ...)
{
    uint64_t total = 0;
    va_list labels;

    va_start(labels, h);
    for (size_t i = 0; i < h->count; i++) {
        char bound[32] = "+Inf";

        if (i + 1 < h->count)
            (void)snprintf(bound, sizeof(bound), "%g", h->bounds[i]);
        total += h->counts[i];
        put_series(x, "_bucket", labels, bound);
        (void)fprintf(x->out, "%" PRIu64 "\n", total);
    }
    put_series(x, "_sum", labels, NULL);
    (void)fprintf(x->out, "%.15g\n", h->sum);
    put_series(x, "_count", labels, NULL);
    (void)fprintf(x->out, "%" PRIu64 "\n", total);
    va_end(labels);
}

void exposition_histogram(struct exposition *x, const char *name, const char *help,
                          const struct exposition_histogram *h)
{
    exposition_histograms(x, name, help);
    exposition_buckets(x, h, NULL);
}
