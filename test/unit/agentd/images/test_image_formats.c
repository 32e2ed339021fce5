/* The names, digests and archives of images that travel between nodes. */
#include "agentd/images/sharing/internal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/image/digest.h"
#include "common/image/loaded.h"
#include "common/image/tar.h"
#include "managerd/model/validation/image_ref.h"
#include "test/lib/unit.h"

#define HEX "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static const struct {
    const char *name, *want_reference, *want_tag;
} names[] = {
    { "shop-web:latest", "skep.internal/shop-web:latest", "skep.internal/shop-web" },
    { "team/web:1", "skep.internal/team/web:1", "skep.internal/team/web" },
    { "Reg.example:5000/a/b:V1", "skep.internal/reg.example-5000/a/b:V1",
      "skep.internal/reg.example-5000/a/b" },
    { "[::1]:5000/a:1", "skep.internal/1-5000/a:1", "skep.internal/1-5000/a" },
};

TEST_LOOP(a_name_becomes_a_valid_reference, 0, ARRAY_LEN(names))
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *reference = image_name_reference(&a, names[_i].name, HEX);
    char tag[IMAGE_LOCAL_BYTES_MAX];

    ck_assert_str_eq(reference, arena_printf(&a, "%s@sha256:" HEX, names[_i].want_reference));
    ck_assert_int_eq(image_ref_check(reference, NULL), 0);
    ck_assert(image_name_is_cluster(reference));
    image_name_local(reference, tag);
    ck_assert_str_eq(tag, arena_printf(&a, "%s:" HEX, names[_i].want_tag));
    ck_assert_str_eq(image_name_local_hex(tag), HEX);
    ck_assert(!image_name_is_cluster(tag));
}

#define FILE_FORM(layer, settings)                                                                 \
    "{\"architecture\":\"amd64\",\"os\":\"linux\",\"created\":\"2024\",\"rootfs\":{\"diff_ids\":"  \
    "[\"" layer "\"]},\"config\":{" settings "}}"
static const struct {
    const char *json;
    bool want_same;
} images[] = {
    { FILE_FORM("a", "\"Cmd\":[\"sh\"]"), true },
    { "{\"Id\":\"x\",\"Architecture\":\"amd64\",\"Os\":\"linux\",\"RootFS\":{\"Layers\":[\"a\"]},"
      "\"Config\":{\"Hostname\":\"h\",\"User\":\"\",\"Labels\":null,\"Env\":[],\"Cmd\":[\"sh\"]}}",
      true },
    { FILE_FORM("b", "\"Cmd\":[\"sh\"]"), false },
    { FILE_FORM("a", "\"Entrypoint\":[\"sh\"]"), false },
    { FILE_FORM("a", "\"Cmd\":[\"sh\"],\"User\":\"0\""), false },
    { FILE_FORM("a", "\"Cmd\":[\"sh\"],\"Healthcheck\":{\"Retries\":2}"), false },
};

TEST_LOOP(the_digest_covers_the_content_and_never_changes, 0, ARRAY_LEN(images))
{
    json_t *image = json_loads(images[_i].json, 0, NULL);
    char hex[IMAGE_HEX_CHARS + 1];

    ck_assert_ptr_nonnull(image);
    image_digest(image, hex);
    /* sha256sum of {"Architecture":"amd64","Cmd":["sh"],"Layers":["a"],"Os":"linux"} */
    ck_assert_int_eq(
        strcmp(hex, "fca8e1464cebb6731e03f3ce7a40efd758fa3cec5950c1c07e38ce549abae97e") == 0,
        images[_i].want_same);
    json_decref(image);
}

static json_t *with_ports(const char *list)
{
    json_t *ports = json_object();

    for (int size; *list != '\0'; list += size + (list[size] == ' ')) {
        CLEANUP_FREE char *port = xasprintf("%.*s", size = (int)strcspn(list, " "), list);

        (void)json_object_set_new(ports, port, json_object());
    }
    return json_pack("{s{so}}", "config", "ExposedPorts", ports);
}

static const struct {
    const char *one, *other;
    bool want_same;
} spellings[] = {
    { "8080", "8080/tcp", true },    { "53/udp 80 443/tcp", "53/udp 80/tcp 443/tcp", true },
    { "80 80/tcp", "80/tcp", true }, { "1 2 3 4 5 6", "1/tcp 2/tcp 3/tcp 4/tcp 5/tcp 6/tcp", true },
    { "8080", "8080/udp", false },   { "8080", "8081/tcp", false },
    { "8080", "", false },
};

TEST_LOOP(a_port_may_lack_its_protocol, 0, ARRAY_LEN(spellings))
{
    json_t *one = with_ports(spellings[_i].one), *other = with_ports(spellings[_i].other);
    char hex[IMAGE_HEX_CHARS + 1];

    image_digest(one, hex);
    if (_i == 0) /* sha256sum of {"ExposedPorts":{"8080":{}}} */
        ck_assert_str_eq(hex, "7d3c78d8fe7f06a4dd4ed07e3052e06b29892c84170830282010e5e76ff341d4");
    ck_assert_int_eq(image_has_digest(other, hex), spellings[_i].want_same);
    image_digest(other, hex);
    ck_assert_int_eq(image_has_digest(one, hex), spellings[_i].want_same);
    json_decref(one);
    json_decref(other);
}

static const struct {
    const char *answer, *want_id;
    int want_rc;
} loads[] = {
    { "{\"stream\":\"Loaded image ID: sha256:ab\\n\"}\r\n", "sha256:ab", 0 },
    { "{\"errorDetail\":{\"message\":\"invalid diffID for layer 1\"}}\r\n", "", -ERR_CORRUPT },
    { "{\"stream\":\"Loaded image ID: sha256:ab\\n\"}\n"
      "{\"stream\":\"Error unpacking image x: wrong diff id calculated\\n\"}\n",
      "sha256:ab", -ERR_CORRUPT },
    { "{\"errorDetail\":{\"message\":\"write /x: no space left on device\"}}", "", -ERR_NO_SPACE },
    { "", "", -ERR_PROTO },
};

TEST_LOOP(a_load_reports_failures_inside_its_answer, 0, ARRAY_LEN(loads))
{
    char id[IMAGE_LOADED_BYTES_MAX];

    ck_assert_int_eq(image_loaded(loads[_i].answer, id, NULL), loads[_i].want_rc);
    ck_assert_str_eq(id, loads[_i].want_id);
}

static void add_file(int fd, const char *name, const char *text)
{
    char block[2 * TAR_BLOCK] = "";

    tar_format(name, strlen(text), block);
    (void)snprintf(block + TAR_BLOCK, TAR_BLOCK, "%s", text);
    ck_assert_int_eq(write(fd, block, sizeof(block)), sizeof(block));
}

TEST_LOOP(an_export_is_complete_or_refused, 0, 3)
{
    int fd = memfd_create("export", MFD_CLOEXEC);
    char text[8] = "";
    struct export x;

    add_file(fd, _i == 1 ? "other" : "b/layer.tar", "upper");
    add_file(fd, "a/layer.tar", "low");
    add_file(fd, "c.json", "{}");
    add_file(fd, "manifest.json",
             "[{\"Config\":\"c.json\",\"Layers\":[\"a/layer.tar\",\"b/layer.tar\"]}]");
    if (_i == 2)
        ck_assert_int_eq(ftruncate(fd, 7 * TAR_BLOCK + 10), 0);
    ck_assert_int_eq(export_open(&x, fd, NULL), _i == 0 ? 0 : -ERR_CORRUPT);
    if (_i > 0) {
        ck_assert_int_eq(x.fd, -1); /* its number may already belong to another thread's file */
        return;
    }
    ck_assert_str_eq(buf_str(&x.config), "{}");
    ck_assert_uint_eq(x.layer_count, 2);
    ck_assert_uint_eq(x.layers[1].size, strlen("upper"));
    ck_assert_int_eq(export_read(&x, x.layers[1].offset, text, strlen("upper"), NULL), 0);
    ck_assert_str_eq(text, "upper");
    export_deinit(&x);
}

static int write_file(void *fd, const char *data, size_t size, struct err *e)
{
    (void)e;
    ck_assert_int_eq(write(*(int *)fd, data, size), size);
    return 0;
}

TEST_LOOP(a_packed_export_has_the_layers_from_the_first_one_on, 0, 2)
{
    int from = memfd_create("export", MFD_CLOEXEC), to = memfd_create("packed", MFD_CLOEXEC);
    char packed[16 * TAR_BLOCK];
    struct export x;

    add_file(from, "a", "the low one");
    add_file(from, "b", "the upper one");
    add_file(from, "c", "{}");
    add_file(from, "manifest.json", "[{\"Config\":\"c\",\"Layers\":[\"a\",\"b\"]}]");
    ck_assert_int_eq(export_open(&x, from, NULL), 0);
    x.first_layer = (size_t)_i;
    ck_assert_int_eq(export_pack(&x, NULL, write_file, &to, NULL), 0);
    export_deinit(&x);
    ssize_t size = pread(to, packed, sizeof(packed), 0);

    ck_assert_int_gt(size, 0);
    ck_assert_ptr_nonnull(memmem(packed, (size_t)size, "the upper", strlen("the upper")));
    ck_assert_int_eq(memmem(packed, (size_t)size, "the low", strlen("the low")) != NULL, _i == 0);
    ck_assert_int_eq(export_open(&x, to, NULL), _i == 0 ? 0 : -ERR_CORRUPT);
    export_deinit(&x);
}

TEST(a_layer_may_be_larger_than_8_gb)
{
    char block[TAR_BLOCK];
    struct tar_header h;

    tar_format("0.tar", UINT64_C(20) << 30, block);
    ck_assert(tar_parse(block, &h));
    ck_assert_uint_eq(h.size, UINT64_C(20) << 30);
    block[0]++;
    ck_assert(!tar_parse(block, &h));
}
