/* Members of specs from the Engine API's JSON to the engine's request: applied, or refused by name.
 */
#include <stdlib.h>
#include <string.h>

#include "agentd/tasks/core/container.h"
#include "agentd/tasks/core/volume.h"
#include "common/model/task_features.h"
#include "ctl/json/json.h"
#include "managerd/model/validation/validate.h"
#include "managerd/store/levels.h"
#include "test/lib/unit.h"

static struct arena arena;
static struct err e;
static bool host_allows = true;

static void teardown(void)
{
    arena_deinit(&arena);
    host_allows = true;
}

/* Parses JSON that is written with single quotes. */
static json_t *load(const char *text)
{
    char *copy = arena_strdup(&arena, text);

    for (char *p = strchr(copy, '\''); p != NULL; p = strchr(p, '\''))
        *p = '"';
    json_t *o = json_loads(copy, 0, NULL);
    ck_assert_msg(o != NULL, "%s", copy);
    return o;
}

/* Returns o as text with single quotes, and frees it. */
static const char *dump(json_t *o)
{
    CLEANUP_FREE char *text = json_dumps(o, JSON_COMPACT);

    json_decref(o);
    for (char *p = strchr(text, '"'); p != NULL; p = strchr(p, '"'))
        *p = '\'';
    return arena_strdup(&arena, text);
}

static int read_spec(const char *text, Skep__ServiceSpec **ret)
{
    Skep__ServiceSpec *s = ARENA_NEW(&arena, Skep__ServiceSpec);
    json_t *o = load(text);

    skep__service_spec__init(s);
    json_move_networks(o);
    int rc = json_read_service_spec(&arena, o, s, &e);
    json_decref(o);
    return rc < 0 ? rc : control_validate_service(s, &arena, ret, &e);
}

static int plan_on(Skep__ServiceSpec *s, unsigned engine_api, const char **ret_body)
{
    static char privileged[] = "privileged", runtime[] = "runtime=runsc";
    char *allowed[] = { privileged, runtime };
    const Skep__HostAccess access = { .n_allowed = host_allows ? 2 : 0, .allowed = allowed };
    const struct container_node node = { .cluster_id = "c",
                                         .host_access = &access,
                                         .node_id = "n",
                                         .hostname = "h",
                                         .architecture = "x86_64",
                                         .os = "linux",
                                         .files_dir = "/f",
                                         .engine_api = engine_api };
    Skep__TaskAssignment assignment = SKEP__TASK_ASSIGNMENT__INIT;
    Skep__Task task = SKEP__TASK__INIT;
    struct container_plan plan;

    assignment.task = &task;
    assignment.spec = s;
    int rc = container_plan_make(&assignment, &node, &plan, &e);
    if (rc < 0)
        return rc;
    *ret_body = dump(json_loads(plan.body, 0, NULL));
    container_plan_deinit(&plan);
    return 0;
}

#define SERVICE(members) "{'Name':'a','TaskTemplate':{'ContainerSpec':{'Image':'i'}}," members "}"
#define TASK(members) "{'Name':'a','TaskTemplate':{'ContainerSpec':{'Image':'i'}," members "}}"
#define CONTAINER(members) "{'Name':'a','TaskTemplate':{'ContainerSpec':{'Image':'i'," members "}}}"
#define VOLUME(members)                                                                            \
    CONTAINER("'Mounts':[{'Type':'volume','Source':'data','Target':'/d'," members "}]")
#define BIND(members)                                                                              \
    CONTAINER("'Mounts':[{'Type':'bind','Source':'/s','Target':'/d'," members "}]")
#define TMPFS(members) CONTAINER("'Mounts':[{'Type':'tmpfs','Target':'/d'," members "}]")
#define MEMORY "'Limits':{'MemoryBytes':10000000}"

static const struct {
    const char *spec, *shown, *sent; /* parts of inspect's output and of the engine's request */
    unsigned engine_api;
} applied[] = {
    { CONTAINER("'privileges':{'nonewprivileges':true}"), "'NoNewPrivileges':true",
      "'SecurityOpt':['no-new-privileges=true']", 141 },
    { CONTAINER("'Privileges':{'Seccomp':{'Mode':'unconfined'}}"),
      "'Seccomp':{'Mode':'unconfined'}", "['seccomp=unconfined']", 141 },
    { CONTAINER("'Privileges':{'Seccomp':{'Mode':'custom','Profile':'e30='}}"), "'Profile':'e30='",
      "['seccomp={}']", 141 },
    { CONTAINER("'Privileges':{'AppArmor':{'Mode':'disabled'}}"), "'AppArmor':{'Mode':'disabled'}",
      "['apparmor=unconfined']", 141 },
    { CONTAINER("'Privileges':{'SELinuxContext':{'Disable':true}}"), "'Disable':true",
      "['label=disable']", 141 },
    { CONTAINER("'Privileges':{'SELinuxContext':{'User':'u','Role':'r','Type':'t','Level':'l'}}"),
      "'User':'u','Role':'r','Type':'t','Level':'l'",
      "['label=user:u','label=role:r','label=type:t','label=level:l']", 141 },
    { CONTAINER("'ShmSize':1048576"), "'ShmSize':1048576", "'ShmSize':1048576", 141 },
    { CONTAINER("'Domainname':'a.test'"), "'Domainname':'a.test'", "'Domainname':'a.test'", 141 },
    { CONTAINER("'CpuShares':512"), "'CpuShares':512", "'CpuShares':512", 141 },
    { CONTAINER("'CpusetCpus':'0-1'"), "'CpusetCpus':'0-1'", "'CpusetCpus':'0-1'", 141 },
    { CONTAINER("'OomKillDisable':true"), "'OomKillDisable':true", "'OomKillDisable':true", 141 },
    { CONTAINER("'StorageOpt':{'size':'1G'}"), "'StorageOpt':{'size':'1G'}",
      "'StorageOpt':{'size':'1G'}", 141 },
    { CONTAINER("'Annotations':{'a':'b'}"), "'Annotations':{'a':'b'}", "'Annotations':{'a':'b'}",
      143 },
    { CONTAINER("'Privileged':true"), "'Privileged':true", "'Privileged':true", 141 },
    { CONTAINER("'Devices':['/dev/a:/dev/b:r']"), "['/dev/a:/dev/b:r']",
      "[{'CgroupPermissions':'r','PathInContainer':'/dev/b','PathOnHost':'/dev/a'}]", 141 },
    { CONTAINER("'Devices':['nvidia.com/gpu=all']"), "['nvidia.com/gpu=all']",
      "[{'DeviceIDs':['nvidia.com/gpu=all'],'Driver':'cdi'}]", 144 },
    { CONTAINER("'DeviceRequests':[{'Count':-1,'Capabilities':['gpu','video']}]"), "'Count':-1",
      "{'Capabilities':[['gpu','video']],'Count':-1", 141 },
    { CONTAINER("'DeviceCgroupRules':['c 1:* r']"), "['c 1:* r']",
      "'DeviceCgroupRules':['c 1:* r']", 141 },
    { CONTAINER("'PidMode':'host'"), "'PidMode':'host'", "'PidMode':'host'", 141 },
    { CONTAINER("'IpcMode':'none'"), "'IpcMode':'none'", "'IpcMode':'none'", 141 },
    { CONTAINER("'UTSMode':'host'"), "'UTSMode':'host'", "'UTSMode':'host'", 141 },
    { CONTAINER("'UsernsMode':'host'"), "'UsernsMode':'host'", "'UsernsMode':'host'", 141 },
    { CONTAINER("'CgroupnsMode':'host'"), "'CgroupnsMode':'host'", "'CgroupnsMode':'host'", 141 },
    { CONTAINER("'CgroupParent':'/a'"), "'CgroupParent':'/a'", "'CgroupParent':'/a'", 141 },
    { CONTAINER("'Runtime':'runsc'"), "'Runtime':'runsc'", "'Runtime':'runsc'", 141 },
    { CONTAINER("'Privileges':{'AppArmor':{'Profile':'p'}}"), "'Profile':'p'", "['apparmor=p']",
      141 },
    { CONTAINER("'Privileges':{'UnmaskSystemPaths':true}"), "'UnmaskSystemPaths':true",
      "'MaskedPaths':[]", 141 },
    { VOLUME("'VolumeOptions':{'Subpath':'a/b'}"), "'Subpath':'a/b'",
      "'VolumeOptions':{'Subpath':'a/b'}", 145 },
    { BIND("'ReadOnly':true,'BindOptions':{'ReadOnlyNonRecursive':true}"),
      "'ReadOnlyNonRecursive':true", "'ReadOnlyNonRecursive':true", 141 },
    { BIND("'ReadOnly':true,'BindOptions':{'ReadOnlyForceRecursive':true}"),
      "'ReadOnlyForceRecursive':true", "'ReadOnlyForceRecursive':true", 144 },
    { TMPFS("'TmpfsOptions':{'Options':[['exec']]}"), "'Options':[['exec']]",
      "'TmpfsOptions':{'Options':[['exec']]}", 146 },
    { TMPFS("'ReadOnly':true,'TmpfsOptions':{'SizeBytes':4096,'Mode':448,'Options':[['exec']]}"),
      "'Options':[['exec']]", "'Tmpfs':{'/d':'exec,ro,size=4096,mode=700'}", 145 },
    { TASK("'Resources':{" MEMORY ",'SwapBytes':5}"), "'SwapBytes':5", "'MemorySwap':10000005",
      141 },
    { TASK("'Resources':{" MEMORY ",'SwapBytes':0}"), "'SwapBytes':0", "'MemorySwap':10000000",
      141 },
    { TASK("'Resources':{" MEMORY ",'SwapBytes':-1}"), "'SwapBytes':-1", "'MemorySwap':-1", 141 },
    { TASK("'Resources':{'MemorySwappiness':0}"), "'MemorySwappiness':0", "'MemorySwappiness':0",
      141 },
};

FIXTURE(NULL, teardown);

TEST_LOOP(members_reach_the_engine, 0, ARRAY_LEN(applied))
{
    Skep__ServiceSpec *s = NULL;
    const char *body = "";

    ck_assert_msg(read_spec(applied[_i].spec, &s) == 0, "%s", e.message);
    const char *shown = dump(json_service_spec(s));
    ck_assert_msg(strstr(shown, applied[_i].shown) != NULL, "%s", shown);
    ck_assert_msg(plan_on(s, applied[_i].engine_api, &body) == 0, "%s", e.message);
    ck_assert_msg(strstr(body, applied[_i].sent) != NULL, "%s", body);
    ck_assert_uint_eq(level_needed(&s->base), LEVEL_4);
    ck_assert_uint_eq(task_features_find(s->task).agent_level, LEVEL_4);
}

TEST(the_agent_checks_its_own_policy)
{
    Skep__ServiceSpec *s = NULL;
    const char *body = "";

    host_allows = false;
    ck_assert_int_eq(read_spec(CONTAINER("'PidMode':'host'"), &s), 0);
    ck_assert_int_eq(plan_on(s, 141, &body), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "add the line \"allow host-pid\""));
}

TEST(older_daemons_do_not_get_a_synchronous_volume)
{
    Skep__ServiceSpec *s = NULL;

    ck_assert_int_eq(read_spec(VOLUME("'VolumeOptions':{'Sync':true}"), &s), 0);
    ck_assert_uint_eq(task_features_find(s->task).agent_level, LEVEL_7);
    ck_assert_int_lt(level_fit(&s->base, LEVEL_6, &e), 0);
}

TEST(older_daemons_do_not_get_shared_files)
{
    Skep__ServiceSpec *s = NULL;

    ck_assert_int_eq(read_spec(VOLUME("'VolumeOptions':{'Shared':true}"), &s), 0);
    ck_assert_uint_eq(task_features_find(s->task).agent_level, LEVEL_8);
    ck_assert_int_lt(level_fit(&s->base, LEVEL_7, &e), 0);
}

TEST(an_old_engine_does_not_get_the_task)
{
    Skep__ServiceSpec *s = NULL;
    const char *body = "";

    ck_assert_int_eq(read_spec(VOLUME("'VolumeOptions':{'Subpath':'a'}"), &s), 0);
    ck_assert_int_eq(plan_on(s, 144, &body), -ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(e.message, "a volume subpath needs Docker Engine 26"));
    ck_assert_int_eq(
        read_spec(BIND("'ReadOnly':true,'BindOptions':{'ReadOnlyForceRecursive':true}"), &s), 0);
    ck_assert_int_eq(plan_on(s, 143, &body), -ERR_INVALID);
}

static const struct {
    const char *spec, *shown;
} accepted[] = {
    { CONTAINER(
          "'Privileges':{'CredentialSpec':null,'SELinuxContext':null,'NoNewPrivileges':false}"),
      "" },
    { CONTAINER("'New':{'A':0,'B':'','C':[],'D':null,'E':false},'Isolation':'default'"), "" },
    { BIND("'Consistency':'cached','ClusterOptions':{}"), "" },
    { SERVICE("'Id':'x','version':7"), "" },
    { CONTAINER("'Ulimits':[{'name':'nofile','soft':1,'hard':2}]"), "'Hard':2,'Soft':1" },
    { TASK("'Placement':{'Preferences':[{'spread':{'spreaddescriptor':'node.labels.a'}}]}"),
      "node.labels.a" },
    { "{'Name':'a','Networks':[{'Target':'n'}],'TaskTemplate':{'Networks':[],'ContainerSpec':{'"
      "Image':'i'}}}",
      "'Target':'n'" },
};

TEST_LOOP(what_clients_send_needs_no_new_level, 0, ARRAY_LEN(accepted))
{
    Skep__ServiceSpec *s = NULL;

    ck_assert_msg(read_spec(accepted[_i].spec, &s) == 0, "%s", e.message);
    ck_assert_ptr_nonnull(strstr(dump(json_service_spec(s)), accepted[_i].shown));
    ck_assert_uint_eq(task_features_find(s->task).agent_level, 0);
    ck_assert_int_eq(level_fit(&s->base, LEVEL_3, &e), 0);
}

static const struct {
    const char *spec, *why;
} refused[] = {
    { SERVICE("'Colour':'red'"), "Colour is not supported" },
    { SERVICE("'Mode':{'Sometimes':{'A':1}}"), "Mode: Sometimes is not" },
    { SERVICE("'Mode':{'Global':{'Replicas':2}}"), "Global: Replicas is not" },
    { SERVICE("'Mode':{'Global':{},'Replicated':{'Replicas':2}}"), "only one service mode" },
    { TASK("'NetworkAttachmentSpec':{'ContainerID':'c'}"), "NetworkAttachmentSpec is not" },
    { TASK("'RestartPolicy':'none'"), "RestartPolicy: is not an object" },
    { TASK("'Placement':{'Constraints':'node.role==manager'}"), "Constraints: is not a list" },
    { TASK("'Resources':{'SwapBytes':5}"), "needs a memory limit" },
    { TASK("'Resources':{" MEMORY ",'SwapBytes':9223372036854775807}"), "must be a size" },
    { TASK("'Resources':{'MemorySwappiness':101}"), "between 0 and 100" },
    { CONTAINER("'AutoRemove':true"), "TaskTemplate: ContainerSpec: AutoRemove is not" },
    { CONTAINER("'Devices':['/dev/dri/../sda']"), "must be /dev/NAME" },
    { CONTAINER("'Devices':['/etc/shadow']"), "must be /dev/NAME" },
    { CONTAINER("'Devices':['/dev/a:/dev/a:x']"), "must be /dev/NAME" },
    { CONTAINER("'PidMode':'container:abc'"), "use one of: host" },
    { CONTAINER("'IpcMode':'ost'"), "use one of: host, private" },
    { CONTAINER("'UTSMode':'host','Hostname':'h'"), "cannot set a hostname" },
    { CONTAINER("'DeviceCgroupRules':['all']"), "must look like" },
    { CONTAINER("'DeviceRequests':[{'Driver':'cdi','Count':1}]"), "with --device" },
    { CONTAINER("'DeviceRequests':[{'Count':1,'DeviceIDs':['0']}]"), "either a count" },
    { CONTAINER("'Isolation':'hyperv'"), "Isolation: Linux" },
    { CONTAINER("'ReadOnly':false,'readonly':true"), "ReadOnly is given twice" },
    { CONTAINER("'Ulimits':[{'Name':'nofile','Max':2}]"), "Ulimits: Max is not" },
    { CONTAINER("'Privileges':{'CredentialSpec':{'File':'f'}}"), "CredentialSpec is not" },
    { CONTAINER("'Privileges':{'Seccomp':{'Mode':'custom'}}"), "needs a profile" },
    { CONTAINER("'Privileges':{'Seccomp':{'Profile':'e30='}}"), "needs mode custom" },
    { CONTAINER("'Privileges':{'Seccomp':{'Mode':'custom','Profile':'eA=='}}"),
      "not a JSON object" },
    { VOLUME("'ImageOptions':{'Subpath':'a'}"), "ImageOptions is not" },
    { VOLUME("'VolumeOptions':{'Subpath':'a/../../b'}"), "relative path without .." },
    { VOLUME("'VolumeOptions':{'Subpath':'/a'}"), "relative path without .." },
    { BIND("'VolumeOptions':{'Subpath':'a'}"), "for type volume only" },
    { BIND("'BindOptions':{'ReadOnlyForceRecursive':true}"), "needs ReadOnly" },
    { TMPFS("'TmpfsOptions':{'Options':[['uid','1']]}"), "invalid tmpfs option \"uid=1\"" },
};

TEST_LOOP(other_members_are_refused_by_name, 0, ARRAY_LEN(refused))
{
    Skep__ServiceSpec *s = NULL;

    ck_assert_int_eq(read_spec(refused[_i].spec, &s), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, refused[_i].why) != NULL, "%s", e.message);
}

static const struct {
    int (*check)(const json_t *o, struct err *e);
    const char *spec, *why; /* why is NULL when the spec is accepted */
} objects[] = {
    { json_check_network_spec,
      "{'name':'n','CheckDuplicate':true,'IPAM':{'Driver':'default','Options':{}}}", NULL },
    { json_check_network_spec, "{'IPAM':{'Driver':'dhcp'}}", "IPAM: Driver" },
    { json_check_network_spec, "{'IPAM':{'Options':{'a':'b'}}}", "IPAM: Options" },
    { json_check_network_spec, "{'EnableIPv4':false}", "EnableIPv4" },
    { json_check_file_spec, "{'Name':'s','Data':'eA==','Driver':null}", NULL },
    { json_check_file_spec, "{'Templating':{'Name':'golang','Options':{'a':'b'}}}",
      "Templating: Options" },
    { json_check_node_spec, "{'Role':'worker','Taints':['a']}", "Taints" },
    { json_check_cluster_spec, "{'Raft':{'ElectionTick':10,'HeartbeatTick':0}}", NULL },
    { json_check_cluster_spec, "{'Dispatcher':{'Grace':3}}", "Dispatcher: Grace" },
    { json_check_cluster_spec, "{'Raft':{'ElectionTick':3}}", "ElectionTick" },
};

TEST_LOOP(every_kind_of_object_is_checked, 0, ARRAY_LEN(objects))
{
    json_t *o = load(objects[_i].spec);
    int rc = objects[_i].check(o, &e);

    json_decref(o);
    ck_assert_int_eq(rc, objects[_i].why != NULL ? -ERR_INVALID : 0);
    ck_assert_msg(rc == 0 || strstr(e.message, objects[_i].why) != NULL, "%s", e.message);
}

#define NFS "'Driver':'local','DriverOpts':{'type':'nfs','device':':/new'}"
#define OLD "'Driver':'local','Options':{'type':'nfs','device':':/old'}"
static const struct {
    const char *asked, *found, *why; /* why is NULL when the task may use the volume */
} volumes[] = {
    { NFS, "'Driver':'local','Options':{'device':':/new','type':'nfs'}", NULL },
    { NFS, OLD, "a different option \"device\"" },
    { NFS, "'Driver':'local','Options':null", "a different option" },
    { NFS, "'Driver':'local','Options':{'type':'nfs','device':':/new','o':'ro'}", "option \"o\"" },
    { NFS, "'Driver':'ceph'", "the driver ceph" },
    { "'Driver':'ceph','DriverOpts':{'size':'1'}", "'Driver':'ceph:latest'", NULL },
    { "'Labels':{'stack':'a'}", OLD ",'Labels':{'stack':'a'}", "a different option" },
    { "'Labels':{'stack':'a'}", OLD, NULL },
    { "'Labels':{'stack':'a'}", "'Driver':'local','Labels':{'stack':'a'}", NULL },
};

TEST_LOOP(a_volume_with_other_options_is_not_used, 0, ARRAY_LEN(volumes))
{
    json_t *asked = load(arena_printf(&arena, "{'Name':'data',%s}", volumes[_i].asked));
    json_t *found = load(arena_printf(&arena, "{%s}", volumes[_i].found));
    CLEANUP_FREE char *request = json_dumps(asked, 0);
    CLEANUP_FREE char *answer = json_dumps(found, 0);
    int rc = volume_check_created(request, answer, strlen(answer), &e);

    json_decref(asked);
    json_decref(found);
    ck_assert_int_eq(rc, volumes[_i].why != NULL ? -ERR_CONFLICT : 0);
    ck_assert_msg(rc == 0 || strstr(e.message, volumes[_i].why) != NULL, "%s", e.message);
}
