/* Decides when a mirror's copies are compared, and what follows from a difference. */
#include "managerd/mirrors/core/internal.h"
#include "managerd/model/control.h"

control_change_fn control_volume_verify;
control_answer_fn control_volume_verifying;

int control_volume_verify(const struct control_env *env, const ProtobufCMessage *request,
                          struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    (void)env, (void)request, (void)tx, (void)subject;
    return err_set(e, ERR_PRECONDITION, "the copies cannot be compared yet");
}

int control_volume_verifying(const struct control_env *env, const ProtobufCMessage *request,
                             const struct control_subject *subject, ProtobufCMessage **ret_answer,
                             struct err *e)
{
    (void)request, (void)subject, (void)e;
    *ret_answer = &MESSAGE_NEW(env->arena, volume_verify_response)->base;
    return 0;
}
