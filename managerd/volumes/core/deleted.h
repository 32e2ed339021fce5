/* Keeps the removed volumes of protected projects for a day, and brings them back. Pure. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_DELETED_H
#define SKEP_MANAGERD_VOLUMES_CORE_DELETED_H

#include "managerd/model/control.h"

/* Turns the data of v, a shallow copy that is being removed, into copies that stay for a day. Does
 * nothing unless its project is protected. */
int deleted_keep(const struct control_env *env, Skep__Volume *v, struct err *e) MUST_CHECK;

#endif
