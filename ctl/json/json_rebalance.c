#include "ctl/json/json_rebalance.h"

#include "common/text.h"
#include "ctl/model/members.h"

static const char *word(const char *const *words, size_t count, unsigned value)
{
    return value < count ? words[value] : "unknown";
}

static json_t *moves_json(Skep__RebalanceMove *const *moves, size_t count)
{
    static const char *const reasons[] = { "replicas", "rules", "preference", "packing", "load" };
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++) {
        const Skep__RebalanceMove *m = moves[i];

        (void)json_array_append_new(list,
                                    json_pack("{sIssssss}", "Slot", (json_int_t)m->slot, "From",
                                              m->from_hostname, "To", m->to_hostname, "Reason",
                                              word(reasons, ARRAY_LEN(reasons), m->reason)));
    }
    return list;
}

json_t *rebalance_status_json(const Skep__RebalanceStatus *status)
{
    static const char *const states[] = { "running", "completed", "failed", "cancelled" };
    char time[TEXT_TIME_MAX];
    json_t *o = json_object();

    json_set_string(o, "State", word(states, ARRAY_LEN(states), status->state));
    json_set_string(o, "Message", status->message);
    json_set_string(o, "StartedAt", text_format_time(time, status->started_at));
    (void)json_object_set_new(o, "Automatic", json_boolean(status->automatic));
    (void)json_object_set_new(o, "MovedCount", json_integer(status->moved_count));
    (void)json_object_set_new(o, "Moved", moves_json(status->moved, status->n_moved));
    (void)json_object_set_new(o, "Moving", moves_json(status->moving, status->n_moving));
    return o;
}
