/* The rows of feature level 8 in the table of levels.c. */
{ FIELD(volume_copy, "named"), .level = LEVEL_8, .below = LEVEL_OMIT },
{ FIELD(volume_copy, "spared_until"), .level = LEVEL_8, .below = LEVEL_OMIT },
{ FIELD(volume_copy, "error"), .level = LEVEL_8, .below = LEVEL_OMIT },
{ FIELD(mirror, "used_inodes"), .level = LEVEL_8, .below = LEVEL_OMIT },
{ FIELD(mirror, "free_inodes"), .level = LEVEL_8, .below = LEVEL_OMIT },
