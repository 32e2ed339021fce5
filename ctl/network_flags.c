/* Defines the options of the network commands. */
#include "ctl/flag_tables.h"

/* clang-format off */
const struct flag network_create_flags[] = {
    BOOL("attachable", 0, "Let docker run attach containers"),
    LIST("aux-address", 0, "name=address", "Addresses that are in use already and never given out", NULL),
    STR("config-from", 0, NULL, NULL, "The network from which to copy the configuration", "@network"),
    BOOL("config-only", 0, "Create a configuration only network"),
    STR("driver", 'd', NULL, "overlay", "Driver to manage the Network", "overlay|bridge|macvlan|ipvlan"),
    LIST("gateway", 0, "address", "IPv4 or IPv6 Gateway for the subnet", NULL),
    BOOL("ingress", 0, "Create swarm routing-mesh network"),
    BOOL("internal", 0, "Restrict external access to the network"),
    LIST("ip-range", 0, "subnet", "Allocate container ip from a sub-range", NULL),
    STR("ipam-driver", 0, NULL, "default", "IP Address Management Driver", "default"),
    LIST("ipam-opt", 0, NULL, "Set IPAM driver specific options (the default driver has none)", NULL),
    { "ipv4", 0, FLAG_BOOL, NULL, "true", "Enable IPv4 networking", NULL, false },
    BOOL("ipv6", 0, "Enable IPv6 networking"),
    LIST("label", 0, NULL, "Set metadata on a network", NULL),
    LIST("opt", 'o', NULL, "Set driver specific options (\"encrypted\", \"com.docker.network.driver.mtu=1400\")", NULL),
    STR("scope", 0, NULL, NULL, "Control the network's scope", "swarm|local"),
    LIST("subnet", 0, "subnet", "Subnet in CIDR format that represents a network segment", NULL),
    END,
};

const struct flag network_ls_flags[] = {
    LIST("filter", 'f', "filter", "Provide filter values (e.g. \"driver=bridge\")", NULL),
    FLAG_FORMAT(""),
    BOOL("no-trunc", 0, "Do not truncate the output"),
    BOOL("quiet", 'q', "Only display network IDs"),
    FLAG_STALE,
    END,
};

const struct flag network_inspect_flags[] = {
    STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
    FLAG_STALE,
    BOOL("verbose", 'v', "Show services, virtual addresses and endpoints"),
    END,
};

const struct flag network_rm_flags[] = {
    BOOL("force", 'f', "Do not error if the network does not exist, do not ask"),
    END,
};

const struct flag network_prune_flags[] = {
    LIST("filter", 0, "filter", "Provide filter values (e.g. \"label=<key>=<value>\")", NULL),
    BOOL("force", 'f', "Do not prompt for confirmation"),
    END,
};
/* clang-format on */
