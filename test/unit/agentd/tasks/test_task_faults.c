/* Finds the faults of a task whose process is the test itself. */
#include <netinet/in.h>
#include <unistd.h>

#include "agentd/tasks/faults.h"
#include "test/lib/unit.h"

static Skep__NodeHealth report(struct task_entry *en, struct arena *a, uint64_t period)
{
    const struct task_table table = { .entries = &en, .count = 1, .complete = true };
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;

    faults_report(&table, NULL, period * FAULTS_PERIOD_MS, a, &health);
    return health;
}

TEST(only_a_lasting_fault_is_reported)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, size), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    Skep__PortConfig port = { .target_port = ntohs(address.sin_port) }, *ports = &port;
    Skep__EndpointSpec endpoint = { .ports = &ports, .n_ports = 1 };
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    struct task_entry en = { .assignment = &assignment,
                             .task = { .state = SKEP__TASK_STATE__TASK_RUNNING,
                                       .container = { .id = "no-container", .pid = getpid() } } };

    assignment.spec = arena_array(&a, 1, sizeof(*assignment.spec));
    assignment.spec->endpoint = &endpoint;
    ck_assert_uint_eq(report(&en, &a, 1).n_task_faults, 0);
    ck_assert(!report(&en, &a, 1).tasks_checked);
    ck_assert(report(&en, &a, 2).tasks_checked);
    ck_assert_int_eq(report(&en, &a, 2).task_faults[0]->kind, SKEP__TASK_FAULT__KIND__PORT_CLOSED);
    ck_assert_uint_eq(report(&en, &a, 2).task_faults[0]->port, port.target_port);
    ck_assert_int_eq(listen(fd, 1), 0);
    ck_assert_int_eq(report(&en, &a, 3).task_faults[0]->kind,
                     SKEP__TASK_FAULT__KIND__PORT_ON_LOCALHOST);
    port.protocol = SKEP__PROTOCOL__PROTOCOL_SCTP;
    char *route = arena_printf(&a, "shop.test:%u", port.target_port);
    Skep__HttpsSpec https = { .routes = &route, .n_routes = 1 };

    assignment.spec->https = &https;
    en.fault_watch.look_at_ms = 1;
    ck_assert_uint_eq(report(&en, &a, 3).n_task_faults, 1); /* a routed port counts too */
    assignment.spec->https = NULL;
    ck_assert_uint_eq(report(&en, &a, 4).n_task_faults, 0);
    ck_assert(report(&en, &a, 4).tasks_checked);
    en.task.health.frozen = true;
    ck_assert_uint_eq(report(&en, &a, 5).n_task_faults, 0);
    ck_assert_int_eq(report(&en, &a, 6).task_faults[0]->kind, SKEP__TASK_FAULT__KIND__FROZEN);
    en.task.desired = SKEP__TASK_STATE__TASK_SHUTDOWN;
    ck_assert_uint_eq(report(&en, &a, 6).n_task_faults, 0);
    (void)close(fd);
}

TEST(many_tasks_without_ports_are_checked_in_a_few_heartbeats)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct task_entry *entries[60];
    const struct task_table table = { .entries = entries,
                                      .count = ARRAY_LEN(entries),
                                      .complete = true };
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;

    assignment.spec = arena_array(&a, 1, sizeof(*assignment.spec));
    for (size_t i = 0; i < ARRAY_LEN(entries); i++) {
        entries[i] = ARENA_NEW(&a, struct task_entry);
        *entries[i] = (struct task_entry){ .assignment = &assignment,
                                           .task = { .state = SKEP__TASK_STATE__TASK_RUNNING,
                                                     .container = { .id = "no-container",
                                                                    .pid = getpid() } } };
    }
    faults_report(&table, NULL, 1, &a, &health);
    ck_assert(!health.tasks_checked);
    faults_report(&table, NULL, 2, &a, &health);
    ck_assert(health.tasks_checked);
}
