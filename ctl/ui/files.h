/* Finds the page's static files, which the Makefile embeds from ctl/ui/page. Pure. */
#ifndef SKEP_CTL_UI_FILES_H
#define SKEP_CTL_UI_FILES_H

#include <stddef.h>

struct ui_file {
    const char *path; /* "/views/overview.js" */
    const unsigned char *data;
    size_t size;
};

/* Written by embed.sh; ends with a NULL path. */
extern const struct ui_file ui_files[];

/* Returns the file at path, index.html for "/", or NULL. */
const struct ui_file *ui_file_find(const char *path);
/* Returns the file's Content-Type. */
const char *ui_file_type(const struct ui_file *f);

#endif
