/* Starts ctl, the operator's command line. ctl/commands.c lists the commands. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/os.h"
#include "ctl/cli/cli.h"
#include "ctl/cmd/cluster/askpass.h"
#include "ctl/show/terminal.h"
#include "ctl/commands.h"

/* Columns of the terminal, else $COLUMNS, else 0 (unknown). */
static size_t terminal_columns(const struct winsize *w)
{
    const char *text = getenv("COLUMNS");

    if (w->ws_col > 0)
        return w->ws_col;
    return text != NULL ? strtoul(text, NULL, 10) : 0;
}

/* The bounds on connections count on Linux's default. That of macOS is 256. */
static void allow_open_files(void)
{
    enum { FILES_MIN = 1024 };
    struct rlimit r;

    if (getrlimit(RLIMIT_NOFILE, &r) == 0 && r.rlim_cur < FILES_MIN)
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){ MIN(r.rlim_max, FILES_MIN), r.rlim_max });
}

/* Otherwise one of ctl's own pipes would get the number of a closed stream. Using it still fails.
 */
static void reserve_closed_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0)
            (void)open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
    }
}

int main(int argc, char **argv)
{
    os_forbid_dumps(); /* ctl handles keys, tokens and secrets */
    err_allow_long_messages();
    allow_open_files();
    reserve_closed_streams();
    if (askpass_is_called(argv[0]))
        return askpass_main(argc, argv);
    struct winsize w = { 0 };
    struct ctl c = {
        .out = stdout,
        .err = stderr,
        .out_terminal = isatty(STDOUT_FILENO) == 1 ? stdout : NULL,
        .err_terminal = isatty(STDERR_FILENO) == 1 ? stderr : NULL,
        .now_ns = clock_wall_ns(),
    };
    char **args = arena_array(&c.arena, (size_t)argc + 1, sizeof(*args));

    for (int i = 0; i < argc; i++)
        args[i] = arena_strdup(&c.arena, argv[i]);
    flags_hide(argc, argv, "token");
    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &w); /* stays 0 where there is no terminal */
    c.columns = terminal_columns(&w);
    c.rows = w.ws_row;
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* in one pipe, both streams keep their order */
    (void)setvbuf(stderr, NULL, _IOLBF, 0); /* a line of a log is one write */
    if (c.out_terminal != NULL)
        c.out = terminal_stream(stdout);
    if (c.err_terminal != NULL)
        c.err = terminal_stream(stderr);
    (void)signal(SIGPIPE, SIG_DFL); /* `ctl … | head` ends quietly */
    commands_register();
    int status = cmd_main(&c, argc - 1, args + 1);

    if (c.out_terminal != NULL)
        (void)fclose(c.out);
    if (c.err_terminal != NULL)
        (void)fclose(c.err);
    return status;
}
