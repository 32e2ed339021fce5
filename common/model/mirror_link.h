/* Words the error of a mirror's host that does not reach the other one. Pure. */
#ifndef SKEP_COMMON_MODEL_MIRROR_LINK_H
#define SKEP_COMMON_MODEL_MIRROR_LINK_H

/* The error begins so. A host reports it only if it has no other, and cannot know its cause. */
#define MIRROR_NO_LINK "it has no link to "

#endif
