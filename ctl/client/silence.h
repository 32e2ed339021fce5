/* Says what a command waits for when its terminal has been silent for long. Any thread. */
#ifndef SKEP_CTL_CLIENT_SILENCE_H
#define SKEP_CTL_CLIENT_SILENCE_H

#include <stdio.h>

enum { SILENCE_MS = 15 * 1000, SILENCE_TEXT_BYTES = 400 };
#define SILENCE_MANAGERS "the managers, which do not answer"

extern struct silence {
    FILE *_Atomic terminal;  /* standard error; NULL: no terminal, or a container has it */
    _Atomic unsigned writes; /* to the terminal, through either stream */
    unsigned displayed;      /* equals `writes` while a progress display is the latest output */
} silence;

/* Prints "Waiting for " and both texts, unless that line is already the latest output. */
void silence_break(const char *what, const char *name);

#endif
