/* Writes metrics in Prometheus' text format 0.0.4: families, each followed by its samples. A name
 * that ends in _total is a counter's. The caller must write every family once, without two samples
 * that have the same labels. Pure. */
#ifndef SKEP_MANAGERD_MODEL_EXPOSITION_H
#define SKEP_MANAGERD_MODEL_EXPOSITION_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

struct exposition {
    FILE *out;
    const char *name; /* name of the family that was begun last */
};

void exposition_family(struct exposition *x, const char *name, const char *help);
/* Writes a sample of the last family, with pairs of label and text: value, "state", "ready",
 * NULL. */
void exposition_sample(struct exposition *x, double value, ...) __attribute__((sentinel));
/* Writes a family with one sample and no labels. */
void exposition_value(struct exposition *x, const char *name, const char *help, double value);

/* A histogram: counts[i] observations were at most bounds[i] and above the bound before. The last
 * count has no bound. */
struct exposition_histogram {
    const double *bounds;
    const uint64_t *counts;
    size_t count; /* number of counts */
    double sum;   /* of all observed values */
};
void exposition_histogram(struct exposition *x, const char *name, const char *help,
                          const struct exposition_histogram *h);
/* These two write a family of histograms, and one of them with labels as above. */
void exposition_histograms(struct exposition *x, const char *name, const char *help);
void exposition_buckets(struct exposition *x, const struct exposition_histogram *h, ...)
    __attribute__((sentinel));

#endif
