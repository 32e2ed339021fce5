/* Checks what a host's policy lets the engine see of a body, however it is spelled. */
#include "agentd/exchange/core/engine_bodies.h"

#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "test/lib/unit.h"

#define HOST(members) "{'HostConfig':{" members "}}"

/* The tables write ' for ". */
static int rebuild(const char *text, struct buf *ret, struct err *e)
{
    for (; *text != '\0'; text++)
        ck_assert_int_eq(buf_append(ret, *text == '\'' ? "\"" : text, 1), 0);
    int rc = engine_body_rebuild(ENGINE_BODY_CREATE, ret, e);

    for (size_t i = 0; i < ret->size; i++)
        ret->data[i] = ret->data[i] == '"' ? '\'' : ret->data[i];
    return rc;
}

static const struct {
    const char *given, *sent;
} allowed[] = {
    { "{'image':'a','Entrypoint':[],'Labels':{'privileged':'1'}}",
      "{'Image':'a','Entrypoint':[],'Labels':{'privileged':'1'}}" },
    { HOST("'Privileged':false,'CapAdd':null,'Devices':[],'PidMode':'','OomScoreAdj':0,"
           "'Sysctls':{},'MaskedPaths':null,'ipcmode':'private'"),
      HOST("'IpcMode':'private'") },
    { HOST("'binds':['data:/data'],'mounts':[{'type':'tmpfs','target':'/t'}]"),
      HOST("'Binds':['data:/data'],'Mounts':[{'Type':'tmpfs','Target':'/t'}]") },
};

TEST_LOOP(allowed_members_are_sent_in_dockers_spelling, 0, ARRAY_LEN(allowed))
{
    CLEANUP_BUF struct buf body = BUF_INIT(4096);
    struct err e = { 0 };

    ck_assert_msg(rebuild(allowed[_i].given, &body, &e) == 0, "%s", e.message);
    ck_assert_str_eq(buf_str(&body), allowed[_i].sent);
}

static const struct {
    const char *given, *message;
} refused[] = {
    { HOST("'Privileged':true"), "HostConfig.Privileged is not allowed" },
    { HOST("'privileged':true"), "HostConfig.privileged is not allowed" },
    { "{'hostconfig':{'CapAdd':['SYS_ADMIN']}}", "CapAdd is not allowed" },
    { "{'Privileged':true}", "Privileged is not allowed" }, /* old engines look there too */
    { "{'Ho\xc5\xbftConfig':{'Privileged':true}}",
      "tConfig is not allowed" }, /* Go folds it to s */
    { HOST("'binds':['/etc:/x']"), "binds is not allowed" },
    { HOST("'NetworkMode':'host'"), "NetworkMode is not allowed" },
    { HOST("'IpcMode':'host'"), "IpcMode is not allowed" },
    { HOST("'MaskedPaths':[]"), "MaskedPaths is not allowed" },
    { HOST("'readonlypaths':[]"), "readonlypaths is not allowed" },
    { HOST("'Annotations':{'a':'b'}"), "Annotations is not allowed" },
    { HOST("'LogConfig':{'type':'syslog'}"), "LogConfig.type is not allowed" },
    { HOST("'Mounts':[{'Type':'bind'}]"), "Mounts.Type is not allowed" },
    { HOST(
          "'Mounts':[{'Type':'volume','volumeoptions':{'driverconfig':{'options':{'o':'bind'}}}}]"),
      "options is not allowed" },
    { HOST("'Mounts':[{'Type':'volume','type':'bind'}]"), "given twice" },
    { "{'HostConfig':{'Privileged':true},'HostConfig':{}}", "duplicate" },
    { "{} {'HostConfig':{'Privileged':true}}", "invalid JSON" },
    { HOST("'Mounts':{}"), "must be a list" },
    { "[]", "must be an object" },
    { "", "invalid JSON" },
};

TEST_LOOP(anything_else_is_refused_by_name, 0, ARRAY_LEN(refused))
{
    CLEANUP_BUF struct buf body = BUF_INIT(4096);
    struct err e = { 0 };

    ck_assert_int_lt(rebuild(refused[_i].given, &body, &e), 0);
    ck_assert_msg(strstr(e.message, refused[_i].message) != NULL, "%s", e.message);
}
