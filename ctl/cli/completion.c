/* Generates completion scripts for bash, zsh and fish from the command table. The scripts complete
 * names of objects by calling ctl while the user types. Compose services are those of the project
 * in the current folder. A hidden command is not offered, but what follows it is completed. */
#include <string.h>

#include "ctl/cli/cli.h"
#include "ctl/model/kinds.h"

/* ---- pieces for every shell ---- */

/* Filters out names that a shell would not take as one plain word, or that look like an option:
 * workers choose their own host names. Such a node is named by its id. */
#define PLAIN " 2>/dev/null | grep -x '[[:alnum:]][[:alnum:]_.-]*'"

/* The command that prints the candidates for an argument or an option's value; "" when none. */
static const char *lister(struct ctl *c, const char *what)
{
    static const struct {
        const char *what, *command;
    } listers[] = {
        { "stack", "ctl stack ls --format '{{.Name}}'" PLAIN },
        { "node", "ctl node ls --format '{{.Hostname}}'" PLAIN "; echo self" },
        { "volume", "ctl volume ls --format '{{.Name}}'" PLAIN },
        { "compose-service", "ctl compose config --services" PLAIN },
        { "task", "ctl service ls -q 2>/dev/null | xargs -r ctl service ps -f "
                  "desired-state=running --format '{{.Name}}'" PLAIN },
        { "task-id",
          "ctl service ls -q 2>/dev/null | xargs -r ctl service ps -q --no-trunc 2>/dev/null" },
        { "token", "ctl token ls -q" PLAIN },
        { "registry", "ctl registry ls -q 2>/dev/null" },
        { "receiver", "ctl notify ls -q 2>/dev/null" },
        { "role", "echo worker; echo manager" },
        { "shell", "echo bash; echo zsh; echo fish" },
    };
    const struct kind_row *k = what != NULL ? kind_row_named(what) : NULL;

    if (k != NULL && (k->flags & ROW_NAMED) != 0)
        return arena_printf(&c->arena, "ctl %s ls --format '{{.Name}}'" PLAIN, k->name);
    for (size_t i = 0; what != NULL && i < ARRAY_LEN(listers); i++) {
        if (strcmp(listers[i].what, what) == 0)
            return listers[i].command;
    }
    return "";
}

static bool is_path(const char *what)
{
    return what != NULL && (strcmp(what, "file") == 0 || strcmp(what, "dir") == 0);
}

/* Returns the kind of object that an option's value names: "@network" -> "network". NULL for fixed
 * choices and free text. */
static const char *value_kind(const struct flag *f)
{
    return f->choices != NULL && f->choices[0] == '@' ? f->choices + 1 : NULL;
}

static bool needs_value(const struct flag *f)
{
    return f->kind != FLAG_BOOL;
}

/* "pause|continue" -> "pause continue"; "" for none and for "@kind". */
static const char *choice_words(struct ctl *c, const struct flag *f)
{
    char *words;

    if (f->choices == NULL || f->choices[0] == '@')
        return "";
    words = arena_strdup(&c->arena, f->choices);
    for (char *p = words; *p != '\0'; p++)
        *p = *p == '|' ? ' ' : *p;
    return words;
}

/* First words of the commands, once each. */
static bool first_word(struct ctl *c, const struct cmd *cmd, const char **ret)
{
    char *word = arena_strdup(&c->arena, cmd->name);
    size_t size = strcspn(word, " ");

    word[size] = '\0';
    *ret = word;
    for (const struct cmd *p = cmd_table(); p != cmd; p++) {
        if (!p->hidden && strncmp(p->name, word, size) == 0 &&
            (p->name[size] == ' ' || p->name[size] == '\0'))
            return false;
    }
    return !cmd->hidden;
}

/* ---- bash ---- */

static void bash_flags(FILE *out, const struct flag *table)
{
    for (const struct flag *f = table; f->name != NULL; f++) {
        if (!f->hidden)
            (void)fprintf(out, " --%s", f->name);
    }
}

/* The script matches "FIRST SECOND PREVIOUS": a command of one word has any SECOND. */
static void bash_values(struct ctl *c, const struct cmd *cmd)
{
    const char *any = strchr(cmd->name, ' ') == NULL ? "*" : "";

    for (const struct flag *f = cmd->flags; f->name != NULL; f++) {
        const char *words = choice_words(c, f), *list = lister(c, value_kind(f));

        if (!needs_value(f))
            continue;
        (void)fprintf(c->out, "        '%s '%s'--%s'", cmd->name, any, f->name);
        if (f->letter != 0)
            (void)fprintf(c->out, "|'%s '%s'-%c'", cmd->name, any, f->letter);
        if (is_path(value_kind(f)))
            (void)fprintf(c->out, ") _ctl_files; return ;;\n");
        else if (list[0] != '\0')
            (void)fprintf(c->out, ") _ctl_words \"$(%s)\"; return ;;\n", list);
        else
            (void)fprintf(c->out, ") _ctl_words '%s'; return ;;\n", words);
    }
}

static void bash_commands(struct ctl *c)
{
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        const char *list = lister(c, cmd->complete);

        (void)fprintf(c->out,
                      "        '%s'%s)\n            case $cur in\n            -*) _ctl_words '",
                      cmd->name, strchr(cmd->name, ' ') == NULL ? "\\ *" : "");
        bash_flags(c->out, cmd->flags);
        (void)fprintf(c->out, " --help' ;;\n");
        if (list[0] != '\0')
            (void)fprintf(c->out, "            *) _ctl_words \"$(%s)\" ;;\n", list);
        else if (is_path(cmd->complete))
            (void)fprintf(c->out, "            *) _ctl_files ;;\n");
        (void)fprintf(c->out, "            esac ;;\n");
    }
}

static void bash_groups(struct ctl *c)
{
    const char *word;

    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (!first_word(c, cmd, &word) || cmd_group_summary(word) == NULL)
            continue;
        (void)fprintf(c->out, "        %s) _ctl_words '", word);
        for (const struct cmd *p = cmd; p->name != NULL; p++) {
            if (cmd_word_in(p, word) != NULL)
                (void)fprintf(c->out, " %s", cmd_word_in(p, word));
        }
        (void)fprintf(c->out, "' ;;\n");
    }
}

/* Prints the bash completion script. compgen -W expands its argument once, like a command line, so
 * the script passes a variable reference instead of the words. */
static void bash_print(struct ctl *c)
{
    const char *word;

    (void)fputs(
        "# bash completion for ctl; generated by 'ctl completion bash'\n"
        "_ctl_words() {\n"
        "    local words=$1\n"
        "    mapfile -t COMPREPLY < <(compgen -W '$words' -- \"$cur\")\n"
        "}\n"
        "_ctl_files() {\n"
        "    compopt -o filenames\n"
        "    mapfile -t COMPREPLY < <(compgen -f -- \"$cur\")\n"
        "}\n"
        "_ctl() {\n"
        "    local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]}\n"
        "    local i=1 first='' second=''\n"
        "    # bash makes three words of --option=value and of HOST:PORT\n"
        "    [ \"$cur\" != = ] || cur=''\n"
        "    [ \"$prev\" != = ] || prev=${COMP_WORDS[COMP_CWORD-2]}\n"
        "    while [ $i -lt $COMP_CWORD ]; do\n"
        "        case ${COMP_WORDS[i]} in\n"
        "        =|:|::) i=$((i+1)) ;;\n"
        "        -H|--host|--identity|--timeout|-l|--log-level)\n"
        "            [ \"${COMP_WORDS[i+1]}\" = = ] || i=$((i+1)) ;;\n"
        "        -f|--file|-p|--project-name|--profile|--env-file|--project-directory)\n"
        "            [ -n \"$second\" ] || [ \"${COMP_WORDS[i+1]}\" = = ] || i=$((i+1)) ;;\n"
        "        -*) ;;\n"
        "        *) if [ -z \"$first\" ]; then first=${COMP_WORDS[i]}\n"
        "           elif [ -z \"$second\" ]; then second=${COMP_WORDS[i]}; fi ;;\n"
        "        esac\n"
        "        i=$((i+1))\n"
        "    done\n"
        "    case \"$first $second $prev\" in\n"
        "        'compose  -f'|'compose  --file'|'compose  --env-file') _ctl_files; return ;;\n",
        c->out);
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++)
        bash_values(c, cmd);
    (void)fputs("    esac\n    case \"$first $second\" in\n", c->out);
    bash_commands(c);
    (void)fputs("        *) case $first in\n", c->out);
    (void)fputs("        '') case $cur in -*) _ctl_words '", c->out);
    bash_flags(c->out, cmd_global_flags());
    (void)fputs(" --help' ;; *) _ctl_words '", c->out);
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (first_word(c, cmd, &word))
            (void)fprintf(c->out, " %s", word);
    }
    (void)fputs("' ;; esac ;;\n", c->out);
    bash_groups(c);
    (void)fputs("        esac ;;\n    esac\n}\ncomplete -F _ctl ctl\n", c->out);
}

/* ---- zsh ---- */

/* s between single quotes, for _arguments: no quotes, colons or brackets inside. */
static void zsh_quote(FILE *out, const char *s)
{
    for (; *s != '\0'; s++) {
        if (*s == '\'')
            (void)fputs("'\\''", out);
        else if (strchr("[]:\\", *s) != NULL)
            (void)fprintf(out, "\\%c", *s);
        else
            (void)fputc(*s, out);
    }
}

/* An action that offers what a command prints, within single quotes. */
static void zsh_lister(FILE *out, const char *list)
{
    (void)fprintf(out, "{compadd -- $(");
    for (const char *p = list; *p != '\0'; p++)
        (void)fputs(*p == '\'' ? "'\\''" : (char[]){ *p, '\0' }, out);
    (void)fprintf(out, ")}");
}

static void zsh_flag(struct ctl *c, const struct flag *f, const char *spelling)
{
    const char *words = choice_words(c, f), *list = lister(c, value_kind(f));

    (void)fprintf(c->out, " \\\n                '%s%s[", f->kind == FLAG_LIST ? "*" : "", spelling);
    zsh_quote(c->out, f->help);
    (void)fputc(']', c->out);
    if (needs_value(f))
        (void)fprintf(c->out, words[0] != '\0' ? ":value:(%s)" : ":value:%s",
                      is_path(value_kind(f)) ? "_files" : words);
    if (list[0] != '\0')
        zsh_lister(c->out, list);
    (void)fputc('\'', c->out);
}

static void zsh_command(struct ctl *c, const struct cmd *cmd)
{
    const char *list = lister(c, cmd->complete);

    (void)fprintf(c->out, "            '%s') _arguments '--help[Print usage]'", cmd->name);
    for (const struct flag *f = cmd->flags; f->name != NULL; f++) {
        if (f->hidden)
            continue;
        zsh_flag(c, f, arena_printf(&c->arena, "--%s%s", f->name, needs_value(f) ? "=" : ""));
        if (f->letter != 0)
            zsh_flag(c, f, arena_printf(&c->arena, "-%c", f->letter));
    }
    if (list[0] != '\0') {
        (void)fprintf(c->out, " \\\n                '*:argument:");
        zsh_lister(c->out, list);
        (void)fputc('\'', c->out);
    } else if (is_path(cmd->complete)) {
        (void)fprintf(c->out, " \\\n                '*:file:_files'");
    }
    (void)fputs(" ;;\n", c->out);
}

static void zsh_list(struct ctl *c, const char *group)
{
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        const char *word = group != NULL ? cmd_word_in(cmd, group) : NULL;

        if (group != NULL ? word == NULL : !first_word(c, cmd, &word))
            continue;
        (void)fprintf(c->out, " '%s:", word);
        zsh_quote(c->out, group == NULL && cmd_group_summary(word) != NULL ? cmd_group_summary(word)
                                                                           : cmd->summary);
        (void)fputc('\'', c->out);
    }
}

static void zsh_print(struct ctl *c)
{
    const char *word;

    (void)fputs("#compdef ctl\n# zsh completion for ctl; generated by 'ctl completion zsh'\n"
                "_ctl() {\n    local -a list\n    local name group=''\n"
                "    while (( CURRENT > 2 )) && [[ $words[2] == -* ]]; do\n"
                "        case $words[2] in\n"
                "        -H|--host|--identity|--timeout|-l|--log-level)\n"
                "            words[2]=(); (( CURRENT-- )) ;;\n"
                "        esac\n"
                "        words[2]=(); (( CURRENT-- ))\n"
                "    done\n"
                "    if (( CURRENT == 2 )); then\n        list=(",
                c->out);
    zsh_list(c, NULL);
    (void)fputs(")\n        _describe command list\n        return\n    fi\n"
                "    case $words[2] in\n",
                c->out);
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (!first_word(c, cmd, &word) || cmd_group_summary(word) == NULL)
            continue;
        (void)fprintf(c->out, "        %s) group=1; list=(", word);
        zsh_list(c, word);
        (void)fputs(") ;;\n", c->out);
    }
    (void)fputs("    esac\n"
                "    if [[ -n $group ]] && (( CURRENT == 3 )); then\n"
                "        _describe command list\n        return\n    fi\n"
                "    name=$words[2]\n    shift words; (( CURRENT-- ))\n"
                "    if [[ -n $group ]]; then\n"
                "        name=\"$name $words[2]\"\n        shift words; (( CURRENT-- ))\n    fi\n"
                "    case $name in\n",
                c->out);
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++)
        zsh_command(c, cmd);
    (void)fputs("    esac\n}\n_ctl \"$@\"\n", c->out);
}

/* ---- fish ---- */

static void fish_quote(FILE *out, const char *s)
{
    (void)fputc('\'', out);
    for (; *s != '\0'; s++) {
        if (*s == '\'' || *s == '\\')
            (void)fputc('\\', out);
        (void)fputc(*s, out);
    }
    (void)fputc('\'', out);
}

/* Makes fish offer the output of the shell command `list` as completions. */
static void fish_lister(struct ctl *c, const char *list)
{
    (void)fprintf(c->out, " -a ");
    fish_quote(c->out, arena_printf(&c->arena, "(sh -c \"%s\")", list));
}

static void fish_flag(struct ctl *c, const char *condition, const struct flag *f)
{
    const char *words = choice_words(c, f), *list = lister(c, value_kind(f));

    (void)fprintf(c->out, "complete -c ctl -n ");
    fish_quote(c->out, condition);
    (void)fprintf(c->out, " -l %s", f->name);
    if (f->letter != 0)
        (void)fprintf(c->out, " -s %c", f->letter);
    if (needs_value(f))
        (void)fprintf(c->out, is_path(value_kind(f)) ? " -r -F" : " -x");
    if (words[0] != '\0')
        (void)fprintf(c->out, " -a '%s'", words);
    if (list[0] != '\0')
        fish_lister(c, list);
    (void)fprintf(c->out, " -d ");
    fish_quote(c->out, f->help);
    (void)fputc('\n', c->out);
}

static void fish_command(struct ctl *c, const struct cmd *cmd)
{
    const char *space = strchr(cmd->name, ' ');
    size_t size = space != NULL ? (size_t)(space - cmd->name) : strlen(cmd->name);
    const char *first = arena_printf(&c->arena, "%.*s", (int)size, cmd->name);
    const char *list = lister(c, cmd->complete);
    const char *inside = space == NULL
                             ? arena_printf(&c->arena, "__fish_seen_subcommand_from %s", first)
                             : arena_printf(&c->arena,
                                            "__fish_seen_subcommand_from %s; and "
                                            "__fish_seen_subcommand_from %s",
                                            first, space + 1);

    if (space != NULL && !cmd->hidden) {
        (void)fprintf(c->out,
                      "complete -c ctl -n '__fish_seen_subcommand_from %s; and test (count "
                      "(commandline -opc)) -eq 2' -a %s -d ",
                      first, space + 1);
        fish_quote(c->out, cmd->summary);
        (void)fputc('\n', c->out);
    }
    for (const struct flag *f = cmd->flags; f->name != NULL; f++) {
        if (!f->hidden)
            fish_flag(c, inside, f);
    }
    if (list[0] != '\0') {
        (void)fprintf(c->out, "complete -c ctl -n '%s'", inside);
        fish_lister(c, list);
        (void)fputc('\n', c->out);
    } else if (is_path(cmd->complete)) {
        (void)fprintf(c->out, "complete -c ctl -n '%s' -F\n", inside);
    }
}

static void fish_print(struct ctl *c)
{
    const char *word;

    (void)fputs(
        "# fish completion for ctl; generated by 'ctl completion fish'\ncomplete -c ctl -f\n",
        c->out);
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++) {
        if (!first_word(c, cmd, &word))
            continue;
        (void)fprintf(c->out, "complete -c ctl -n __fish_use_subcommand -a %s -d ", word);
        fish_quote(c->out,
                   cmd_group_summary(word) != NULL ? cmd_group_summary(word) : cmd->summary);
        (void)fputc('\n', c->out);
    }
    for (const struct flag *f = cmd_global_flags(); f->name != NULL; f++) {
        if (!f->hidden)
            fish_flag(c, "__fish_use_subcommand", f);
    }
    for (const struct cmd *cmd = cmd_table(); cmd->name != NULL; cmd++)
        fish_command(c, cmd);
}

int completion_print(struct ctl *c)
{
    const char *shell = flags_arg(c->flags, 0);

    if (strcmp(shell, "bash") == 0)
        bash_print(c);
    else if (strcmp(shell, "zsh") == 0)
        zsh_print(c);
    else if (strcmp(shell, "fish") == 0)
        fish_print(c);
    else
        return ctl_fail(c, "unknown shell \"%s\": use bash, zsh or fish", shell);
    return 0;
}
