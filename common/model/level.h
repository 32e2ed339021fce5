/* Lists the feature levels of Skep's versions; managerd/store/levels.h says what they are for.
 * Managers and agents tell each other the newest level that they know; a peer that sends none has
 * LEVEL_1. */
#ifndef SKEP_COMMON_MODEL_LEVEL_H
#define SKEP_COMMON_MODEL_LEVEL_H

enum {
    LEVEL_1 = 1, /* 0.1.0, which knows nothing of levels */
    LEVEL_2 = 2,
    LEVEL_3 = 3, /* 0.2.0 */
    LEVEL_4 = 4, /* 0.3.0 */
    LEVEL_5 = 5, /* 0.4.0 */
    LEVEL_6 = 6, /* 0.5.0 */
    LEVEL_7 = 7, /* 0.6.0 */
    LEVEL_8 = 8,

    LEVEL_NEXT = LEVEL_8,   /* the level of the version under development */
    LEVEL_NEWEST = LEVEL_8, /* the newest level that this program knows */
};

/* The version assumed for a peer that does not report one. */
#define LEVEL_1_VERSION "0.1.0"

#endif
