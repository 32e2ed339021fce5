/* Refuses the members of a spec that Skep would otherwise drop: a task must not run without a
 * setting that its owner asked for. Names match without case, as in Go. */
#include <string.h>

#include "ctl/json/json.h"
#include "ctl/model/specs.h"

void json_move_networks(json_t *spec)
{
    json_t *task = json_member(spec, "TaskTemplate"), *networks = json_member(spec, "Networks");

    if (json_is_set(networks) && !json_is_set(json_member(task, "Networks")))
        (void)json_object_set(task, "Networks", networks);
}

int json_check_network_spec(const json_t *o, struct err *e)
{
    const json_t *driver = json_member(json_member(o, "IPAM"), "Driver");
    int rc = fields_check(o, network_spec_fields, JSON_SPEC_KEYS, e);

    if (rc == 0)
        rc = json_check_part(o, "IPAM", "Driver Config", e);
    if (rc == 0)
        rc = json_check_part(o, "ConfigFrom", "Network", e);
    if (rc == 0 && json_is_set(driver) &&
        (!json_is_string(driver) || strcmp(json_string_value(driver), "default") != 0))
        rc = err_set(e, ERR_INVALID, "IPAM: Driver: only the default driver is supported");
    if (rc == 0 && json_is_false(json_member(o, "EnableIPv4")))
        rc = err_set(e, ERR_INVALID, "EnableIPv4: a network without IPv4 is not supported");
    return rc;
}

int json_check_file_spec(const json_t *o, struct err *e)
{
    int rc = fields_check(o, config_spec_fields, JSON_SPEC_KEYS, e);

    return rc < 0 ? rc : json_check_part(o, "Templating", "Name", e);
}

int json_check_node_spec(const json_t *o, struct err *e)
{
    return fields_check(o, node_spec_fields, JSON_SPEC_KEYS, e);
}

/* Refuses the members of a section that have no row, and other values of its fixed settings. */
static int check_section(const json_t *o, const struct field *fields, struct err *e)
{
    int rc = fields_check(o, fields, "", e);

    for (const struct field *f = fields; rc == 0 && f->key != NULL; f++) {
        const json_t *value = json_member(o, f->key);

        if (f->name == NULL && f->shown_for_zero != 0 && json_is_set(value) &&
            json_integer_value(value) != f->shown_for_zero)
            rc = err_set(e, ERR_INVALID, "%s cannot be changed from %d; leave it out", f->key,
                         f->shown_for_zero);
    }
    return rc;
}

int json_check_cluster_spec(const json_t *o, struct err *e)
{
    int rc = fields_check(o, cluster_spec_fields, JSON_SPEC_KEYS, e);

    for (const struct field *f = cluster_spec_fields; rc == 0 && f->key != NULL; f++) {
        if (f->name == NULL && check_section(json_member(o, f->key), f->fields, e) < 0)
            rc = err_wrap(e, -ERR_INVALID, "%s", f->key);
    }
    return rc;
}
