/* Tests UDP with IPVS as the balancer, and with both balancers over WireGuard. Arguments: names of
 * cases. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/text_list.h"
#include "test/lib/datagram_cases.h"

static char **names;
static size_t name_count;
static int passed, failed;

/* Gives each case a process, so that a failed one leaves nothing to the next. */
static void run(const struct datagram_case *c, enum net_balancer balancer, bool encrypted)
{
    const struct datagram_setup setup = { balancer, encrypted };
    int status = -1;

    if (name_count > 0 && !text_list_has(names, name_count, c->name))
        return;
    (void)fflush(stdout);
    pid_t pid = fork();

    if (pid == 0)
        exit(datagram_case_run(c, setup) ? EXIT_SUCCESS : EXIT_FAILURE);
    if (pid > 0)
        (void)waitpid(pid, &status, 0);
    (void)printf("%s %s, %s%s\n", status == 0 ? "ok" : "FAILED", c->name,
                 balancer == NET_BALANCER_IPVS ? "IPVS" : "nftables",
                 encrypted ? ", encrypted" : "");
    passed += status == 0;
    failed += status != 0;
}

int main(int argc, char **argv)
{
    names = argv + 1;
    name_count = (size_t)argc - 1;
    for (size_t i = 0; i < datagram_case_count; i++) {
        run(&datagram_cases[i], NET_BALANCER_IPVS, false);
        /* This case takes every path between the hosts. */
        if (strcmp(datagram_cases[i].name, "further_network") == 0) {
            run(&datagram_cases[i], NET_BALANCER_IPVS, true);
            run(&datagram_cases[i], NET_BALANCER_NFT, true);
        }
    }
    run(&datagram_switch_case, NET_BALANCER_IPVS, false);
    (void)printf("%d passed, %d failed\n", passed, failed);
    return failed == 0 && passed > 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
