#!/usr/bin/perl
# Generates the lists in docs/reference. Run it from the root of the tree.
#
#   test/reference.pl write BUILD      rewrites the pages (make reference)
#   test/reference.pl check [BUILD]    fails if a page is out of date (make tidy, test_reference.sh)
#
# Commands and configuration come from the man pages that the programs in BUILD print, and are skipped without BUILD.
# Compose keys come from the loader's tables. The page and the JSON schema of x-skep come from extension_keys.txt, and both
# modes fail if that differs from the loader.
# Metrics come from the calls that export them. Log events and their levels come from the log_*() calls, and their
# meanings from the nearest log_events.txt above each source file. Both modes fail if a logged event has no row in
# that table, or if a row names an event that is never logged.
# problems.md and time-limits.md are edited by hand, except for the cells that come from the source: each code's severity
# and subject, and each duration. Both modes fail if a code has no row, or if a row's code or constant does not exist.
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Find qw(find);
use File::Temp qw(tempdir);
use JSON::PP;

my $TABLE = 'log_events.txt';
my @LEVELS = qw(error warn info debug);
my $STRING = qr/"(?:[^"\\]|\\.)*"/;
my @problems;

sub read_file {
    my ($path) = @_;
    open my $in, '<', $path or die "$path: $!\n";
    local $/;
    return scalar <$in>;
}

# Returns C source without comments, and with adjacent string literals joined.
sub read_source {
    my $text = read_file(@_);
    $text =~ s{($STRING|'(?:[^'\\]|\\.)+')|/\*.*?\*/|//[^\n]*}{$1 // ' '}gse;
    $text =~ s{('(?:[^'\\]|\\.)+')|($STRING(?:\s*$STRING)*)}{$1 // '"' . join('', map { substr $_, 1, -1 } $2 =~ /$STRING/g) . '"'}ge;
    return $text;
}

sub cell {
    my ($text) = @_;
    $text =~ s/\\(.)/$1/g;
    return $text =~ s/\|/\\|/gr;
}

sub table {
    my ($head, @rows) = @_;
    return join '', map { ref ? '| ' . join(' | ', @$_) . " |\n" : $_ } $head, '|---' x @$head . "|\n", @rows;
}

# ---- metrics ----

# Returns the labels of the exposition_sample() calls in $code, with their values where these are literals.
sub labels_in {
    my ($code) = @_;
    my (@names, %values);
    while ($code =~ /\bexposition_(?:sample|buckets)\((.*?)\);/gs) {
        my $arguments = $1;
        1 while $arguments =~ s/\([^()]*\)//;
        my (undef, undef, @pairs) = split /\s*,\s*/, $arguments;
        while (my ($name, $value) = splice @pairs, 0, 2) {
            next unless $name =~ s/^"(\w+)"$/$1/;
            push @names, $name unless $values{$name};
            $values{$name} //= [];
            push @{ $values{$name} }, "`$1`" if $value =~ /^"(\w+)"$/;
        }
    }
    return join ', ', map { "`$_`" . (@{ $values{$_} } ? ' (' . join(', ', @{ $values{$_} }) . ')' : '') } @names;
}

# Returns the code of the parts' put_limits hooks, which add samples to one family.
sub limits_of_parts {
    local (@ARGV, $/);
    find({ no_chdir => 1, preprocess => sub { sort @_ }, wanted => sub { push @ARGV, $_ if /\.c$/ } }, 'managerd');
    return join '', map { /^static void put_limits\(struct calls [^{]*\{(.*?)\n\}/ms } <<>>;
}

# Returns a row for each metric in a file: a literal name that is followed by its help text.
sub metrics_in {
    my ($path, $text) = @_;
    my %bodies = $text =~ /^static [^\n(]*?(\w+)\([^{;]*\n\{(.*?)\n\}/gms;
    my @rows;
    while ($text =~ /(?:exposition_(\w+)\(\s*[^,]+,|\{)\s*"(skep_\w+)",\s*($STRING)/g) {
        my ($call, $name, $help) = ($1 // 'family', $2, substr $3, 1, -1);
        my $labels = '';
        if ($call =~ /^(family|histograms)$/) {
            # Its samples are written before the next metric or the function's end, possibly by another function.
            my ($code) = substr($text, pos $text) =~ /^(.*?)(?:\n\}|exposition_\w+\([^,]+,\s*"skep_)/s;
            $code .= limits_of_parts() if $code =~ /\bput_limits\b/;
            $labels = labels_in($code) || labels_in(join '', map { $bodies{$_} // '' } $code =~ /(\w+)\(/g);
            push @problems, "$path: cannot find the labels of the metric $name" unless $labels;
        }
        my $type = $call =~ /^histogram/ ? 'histogram' : $name =~ /_total$/ ? 'counter' : 'gauge';
        push @rows, [ "`$name`", $type, $labels, cell($help) ];
    }
    while ($text =~ /# HELP (skep_\w+) (.*?)\\n# TYPE \1 (\w+)/g) {
        my ($name, $help, $type) = ($1, $2, $3);
        push @rows, [ "`$name`", $type, join(', ', map {"`$_`"} $text =~ /$name\{(\w+)=/), cell($help) ];
    }
    return @rows;
}

# ---- log events ----

sub table_for {
    my ($folder) = @_;
    $folder = dirname($folder) until $folder eq '.' || -f "$folder/$TABLE";
    return $folder eq '.' ? undef : "$folder/$TABLE";
}

# Returns the section for one table. $logged maps each event to the set of its levels.
sub events_section {
    my ($path, $logged) = @_;
    my $text = read_file($path);
    my ($title) = $text =~ /^title: (.+)$/m or die "$path: the line 'title: ...' is missing\n";
    my (%meanings, %rows);
    for (grep { !/^(#|title: |$)/ } split /\n/, $text) {
        my ($name, $meaning) = /^(\S+)\s+(\S.*\.)$/ or die "$path: expected an event and a sentence: $_\n";
        push @problems, "$path: $name has two rows" if $meanings{$name};
        push @problems, "$path: $name is never logged; remove its row" unless $logged->{$name};
        $meanings{$name} = $meaning;
    }
    for my $name (sort keys %$logged) {
        push @problems, "$path: add a row for the event $name" unless $meanings{$name};
        my @levels = grep { $logged->{$name}{$_} } @LEVELS;
        my $others = @levels > 1 ? ' (also ' . join(', ', @levels[ 1 .. $#levels ]) . ')' : '';
        $rows{ $levels[0] } .= "- `$name`$others: " . ($meanings{$name} // '') . "\n";
    }
    my %titles = (error => 'Errors', warn => 'Warnings');
    return join '', "\n## $title\n", (map {"### $titles{$_}\n$rows{$_}\n"} grep { $rows{$_} } qw(error warn)),
        "[$path](../../$path) also explains the routine events.\n";
}

# ---- commands and configuration ----

sub quoted {
    return join ', ', map {"`$_`"} @_;
}

# Returns the sections of a man page by their titles, without fonts and escapes.
sub man_sections {
    my ($roff) = @_;
    $roff =~ s/\\f[BIR]|\\&|^\.B //gm;
    $roff =~ s/\\-/-/g;
    return $roff =~ /^\.SH ([^\n]+)\n(.*?)\n(?=\.SH |\z)/gms;
}

sub commands_page {
    my ($build) = @_;
    my $folder = tempdir(CLEANUP => 1);
    system("$build/ctl", 'generate-man', $folder) == 0 or die "$build/ctl generate-man failed; run make first\n";
    my %groups;
    for my $path (sort glob "$folder/ctl-*.1") {
        my %man = man_sections(read_file($path));
        my $usage = $man{SYNOPSIS} =~ s/^ctl | \[OPTIONS\]//gr =~ s/ (\S+) \[\1\.\.\.\]/ $1.../r;
        my $summary = $man{NAME} =~ s/^\S+ - //r;
        my $group = $usage =~ /^(\w+) [a-z]/ ? "ctl $1" : 'ctl';
        $groups{$group} .= "- `$usage`: $summary.\n";
        my ($examples) = ($man{EXAMPLES} // '') =~ /^\.nf\n(.*)^\.fi/ms;
        $groups{$group} .= "```sh\n$examples```\n" =~ s/^/  /gmr if $examples;
    }
    return <<'END' . join '', map {"\n## $_\n$groups{$_}"} sort keys %groups;
# Commands
This page lists every command, without its options. To see a command's options and its explanation:

```sh
ctl service create --help
man ctl-service-create
```
END
}

sub daemon_section {
    my ($build, $daemon) = @_;
    open my $in, '-|', "$build/$daemon", '--generate-man' or die "$build/$daemon: $!\n";
    my %man = man_sections(join '', <$in>);
    close $in or die "$build/$daemon --generate-man failed\n";
    my $text = "\n## $daemon\n";
    while ($man{OPTIONS} =~ /^\.TP\n(?:-\w, )?--(.+)\n(.+)/gm) {
        my ($option, $help) = ($1, $2);
        $text .= "- `$option`: $help\n" unless $option =~ /^(help|version|config|check-config)\b/;
    }
    return $text;
}

sub configuration_page {
    my ($build) = @_;
    return <<'END' . join '', map { daemon_section($build, $_) } qw(managerd agentd);
# Configuration
On each host, the daemons read the configuration files `/etc/skep/managerd.conf` and `/etc/skep/agentd.conf`. To let this host's tasks use a USB device:

```sh
mkdir -p /etc/skep
echo 'allow device=/dev/ttyUSB0' >>/etc/skep/agentd.conf
agentd --check-config          # prints nothing if all is valid
systemctl restart skep-agentd  # the tasks keep running
```

A file has one `name value` pair per line, with `true` for a switch. Each name is also an option of the daemon, and `--config FILE` names another file.
A `#` at the start of a line or after a blank starts a comment, so put a value that contains ` #` in double quotes.
Settings of the whole cluster are not in these files; see `ctl cluster update --help`.
END
}

# ---- Compose keys ----

my $KEYS = 'ctl/composefile/keys.c';

sub array_in {
    my ($path, $name) = @_;
    my ($rows) = read_source($path) =~ /\b$name\[\] = \{(.*?)\};/s or die "$path: cannot find the table $name\n";
    return $rows;
}

# Returns the rows of a table in keys.c: the text of each row's columns by its key.
sub key_rows {
    my ($name) = @_;
    return array_in($KEYS, $name) =~ /\b(?:KEY|SERVICE)\("(\w+)",(.*?)(?=\b(?:KEY\(|SERVICE\(|END\b))/gs;
}

sub compose_keys_page {
    my %macros = read_source($KEYS) =~ /^#define (\w+) ($STRING)/gm;
    my %service = key_rows('service_rows');
    my %refused = map { $service{$_} =~ /NO_CLUSTER\(($STRING|\w+)\)/ ? ($_ => $1) : () } keys %service;
    my @places = (
        [ 'a service', 'service_rows' ], [ '`build`', 'build_rows' ], [ '`deploy`', 'deploy_rows' ],
        [ 'a network', 'network_rows' ], [ 'a volume', 'top_volume_rows' ], [ 'a secret', 'secret_rows' ],
        [ 'a config', 'config_rows' ],
    );
    for my $place (@places) {
        my %rows = key_rows($place->[1]);
        $place->[1] = quoted(sort grep { $rows{$_} !~ /NO_CLUSTER|NOT_IN_PROJECT/ } keys %rows);
    }
    my @in_stacks = (
        [ 'used', qr/\b(READ|BY_ROW)\b/ ], [ 'ignored, with a warning', qr/\b(UNSUPPORTED|UNUSED_VALUE|UNKNOWN|DEPRECATED)\b/ ],
        [ 'refused', qr/\b(REFUSED|PROJECT_ONLY|NOT_IN_STACK)\b/ ],
    );
    for my $fate (@in_stacks) {
        $fate->[1] = quoted(sort grep { $service{$_} =~ $fate->[1] } keys %service);
    }
    my %keys_of;
    push @{ $keys_of{ cell(substr $macros{ $refused{$_} } // $refused{$_}, 1, -1) } }, $_ for sort keys %refused;
    my @refusals = sort { $a->[0] cmp $b->[0] } map { [ quoted(@{ $keys_of{$_} }), $_ ] } keys %keys_of;
    return <<"END";
# Compose keys
To learn whether Skep accepts your Compose file, run this beside it. It needs no cluster, and names each key that is refused:

```sh
ctl compose config -q
```

`ctl compose` reads these keys. Some [mean more on a cluster](compose.md#what-keys-mean-on-a-cluster), and some of their
[values are refused](compose.md#what-is-refused). Skep's own settings stand under [`x-skep`](x-skep.md).

${\ table([qw(In Keys)], @places)}
## Refused keys
${\ table([qw(Key Message)], @refusals)}
## Stack files
`ctl stack` reads the keys of a service as follows.

${\ table([qw(Treatment Keys)], @in_stacks)}
END
}

# ---- x-skep ----

my $SETTINGS = 'ctl/composefile/extension_keys.txt';

# An editor sees a variable before it is replaced, and so accepts it in a value of any type.
sub text_like {
    my ($pattern, $expected, @types) = @_;
    return { type => [ @types, 'string' ], pattern => "^($pattern)\$|\\\$[{A-Za-z_]", patternErrorMessage => "Expected $expected." };
}

sub any_case {
    return $_[0] =~ s/([a-z])/[$1\U$1]/gr;
}

# An editor would show an enum as the only allowed values.
my $ZERO = { const => 0 };
my %TYPES = (
    boolean => text_like(any_case('true|false|yes|no|on|off'), 'true or false', 'boolean'),
    integer => { %{ text_like('[0-9]+', 'a whole number', 'integer') }, minimum => 0 },
    duration => { anyOf => [ text_like('0|([0-9.]+(ns|us|ms|s|m|h))+', 'a duration, such as 30s or 1h30m'), $ZERO ] },
    size => { anyOf => [
        text_like('0|[0-9]{8,}|[0-9.]+ *[bBkKmMgGtT]i?[bB]?|' . any_case('false|no|off'), 'a size, such as 20G, or false'),
        { const => JSON::PP::false }, $ZERO, { type => 'integer', minimum => 64 << 20 },
    ] },
    string => { type => [qw(string integer)] },
    secret => { type => 'string' },
    config => { type => 'string' },
    list => { type => [qw(string array null)], items => { type => 'string' } },
);

# Returns the keys that the loader reads, by "PLACE KEY". Those of a service have their option and the types that fit it.
sub loader_settings {
    my %types = (BOOL => ['boolean'], U64 => ['integer'], DURATION => ['duration'], STRING => [qw(string size)]);
    my $rows = read_source('ctl/model/service_fields.c');
    my %keys;
    # One macro makes the rows of both updates and rollbacks.
    for (map { split /\b(?:NO_)?FIELD\(/, $rows =~ s/\bwhat "/"$_/gr } qw(update rollback)) {
        my ($key) = /\.x_skep = "(\w+)"/ or next;
        my ($option, $kind) = /OPTION\("([\w-]+)",\s*(?:FLAG_(\w+))?/;
        $keys{"service $key"} = { option => $option, types => !$kind ? ['list'] : /\.choices = "\@?([^"]+)"/ ? [$1] : $types{$kind} };
    }
    my $code = join '', map { read_source($_) } glob 'ctl/{compose,composefile,stack}/*.c';
    my ($volume) = read_source('ctl/composefile/extension.c') =~ /^static int check_volume\((.*?)\n\}/ms;
    $keys{"project $_"} = {} for $code =~ /\b(?:file|root|model),\s*"x-skep"\),\s*"(\w+)"/g;
    $keys{"volume $_"} = {} for $volume =~ /->key,\s*"(\w+)"/g;
    $keys{"mount $_"} = {} for read_source('ctl/composefile/spec_mount.c') =~ /"x-skep"\),\s*"(\w+)"/g;
    return %keys;
}

# Returns the sections of the table, after comparing it with the loader.
sub settings_sections {
    my %loader = loader_settings();
    my @sections;
    for (grep { !/^(#|$)/ } split /\n(?! )/, read_file($SETTINGS)) {
        if (/^\[(\w+)\] (.+)$/) {
            push @sections, { place => $1, title => $2 };
            next;
        }
        my %row;
        (@row{qw(key example type default page meaning)} = /^(\w+): (.+) ; (\S+) ; (.+) ; (\S+)\n +(.+\.)$/)
            or die "$SETTINGS: expected 'KEY: EXAMPLE ; TYPE ; DEFAULT ; PAGE' and a sentence below it: $_\n";
        my $name = "$sections[-1]{place} $row{key}";
        my $read = delete $loader{$name};
        push @problems, "$SETTINGS: '$name' stands twice, or $0 does not find it in the loader" unless $read;
        push @problems, "$SETTINGS: '$name' has the unknown type $row{type}" unless $TYPES{ $row{type} } || $row{type} =~ /\|/;
        push @problems, "$SETTINGS: the loader gives '$name' the type $read->{types}[0]"
            if $read->{types} && !grep { $_ eq $row{type} } @{ $read->{types} };
        push @{ $sections[-1]{rows} }, { %row, option => $read->{option} };
    }
    push @problems, "$SETTINGS: add a row for '$_'" for sort keys %loader;
    return @sections;
}

# The schema says nothing of Compose's own keys, so that an editor can use it beside Compose's schema.
sub settings_schema {
    my %places;
    for my $section (@_) {
        my $place = $places{ $section->{place} } //= { type => [qw(object null)], additionalProperties => JSON::PP::false };
        for (@{ $section->{rows} }) {
            my @words = split /\|/, $_->{type};
            my $type = $TYPES{ $_->{type} } // { %{ text_like($_->{type}, 'one of ' . join ', ', @words) }, examples => \@words };
            my $help = "$_->{meaning}\n\nDefault: $_->{default}\n\nExample: $_->{key}: $_->{example}";
            $place->{properties}{ $_->{key} } = { %$type, description => $help =~ tr/`//dr };
        }
    }
    my $in = sub { my $place = shift; return { properties => { 'x-skep' => { '$ref' => "#/definitions/$place" }, @_ } } };
    my $file = $in->('project',
        services => { additionalProperties => $in->('service', volumes => { items => $in->('mount') }) },
        volumes => { additionalProperties => $in->('volume') });
    return JSON::PP->new->canonical->indent->indent_length(2)->space_after->encode({
        '$schema' => 'http://json-schema.org/draft-07/schema#', '$comment' => 'Generated by `make reference`. Do not edit.',
        title => 'x-skep', definitions => \%places, %$file,
    });
}

sub setting_row {
    my ($row) = @_;
    my ($key, $type, $option) = @$row{qw(key type option)};
    my $other = $option && $option ne $key =~ tr/_/-/r ? " Its option is `--$option`." : '';
    return [ "[`$key`]($row->{page})", $TYPES{$type} ? $type : quoted(split /\|/, $type), $row->{default}, "`$row->{example}`",
        $row->{meaning} . $other ];
}

sub settings_page {
    my @head = qw(Key Type Default Example Meaning);
    return <<'END' . join '', map { "\n## $_->{title}\n" . table(\@head, map { setting_row($_) } @{ $_->{rows} }) } @_;
# x-skep
Skep's own settings stand under `x-skep`, which Docker ignores. [Your editor can complete and check them](compose.md#editors).

```yaml
x-skep: {protect: true, mirror: 20G}    # at the top of the file
services:
  web:
    image: shop
    x-skep:                             # in a service
      https: shop.example.com:8000
      ready_http: 8000/healthz
      update_canary: ${CANARIES:-0}
    volumes:
      - thumbnails:/thumbnails
      - type: bind
        source: ./uploads
        target: /uploads
        x-skep: {shared: true}          # in a mount
volumes:
  thumbnails:
    x-skep: {backup: "off"}             # in a top-level volume
```

A service's key sets the option of `ctl service create` with the same name, unless its row names another: `ready_http` is `--ready-http`.
Any value can come from a variable.

| Type | Values |
|---|---|
| list | One string, or a list of strings. |
| duration | Numbers with the units `ms`, `s`, `m` or `h`, such as `30s` or `1h30m`. |
| size | `64M` to `16T`, or `false` for no mirror. |
| secret | A key of the file's top-level `secrets`. The service need not mount it. |
| config | The same for the top-level `configs`. |

**Unknown keys** are refused in a service and in a volume that is mounted. `ctl stack deploy` only warns of one in a service without `https`.
At the top of a file and in a mount they get a warning, and so does an `x-skep` in any other place.

**With several files**, a later `x-skep` replaces an earlier one. Only `mirror`, `protect` and the keys of HTTPS stay, unless the later one sets or `!reset`s them.
Each key that is dropped gets a warning, except with `x-skep: !override`.
END
}

# ---- problems and time limits ----

my $CODES = 'managerd/health/core/problems/codes.h';

sub problems_page {
    my $page = read_file('docs/reference/problems.md');
    my %cells = map { /"(\S+)", "(\w+)", (\w+)/ ? ($1 => "\L$3\E | $2") : () } split /\n/, read_file($CODES);
    my $fill = sub {
        my ($code) = @_;
        push @problems, "problems.md: $code has two rows, or is not in $CODES" unless $cells{$code};
        return "| `$code` | " . (delete $cells{$code} // '') . ' |';
    };
    $page =~ s{(^## Codes\n.*?^(?=## ))}{$1 =~ s/^\| `([\w-]+)` \|[^|\n]*\|[^|\n]*\|/$fill->($1)/gmer}mse;
    push @problems, "problems.md: add the row '| `$_` | | | MEANING |'" for sort keys %cells;
    return $page;
}

my %SECONDS = (NS => 1e-9, MS => 1e-3, S => 1, SECONDS => 1, M => 60, MINUTES => 60, H => 3600, DAYS => 86400);
my %FACTORS = (TEXT_NS_PER_S => 1e9, MINUTE_NS => 60e9, HOUR_NS => 3600e9, DAY_NS => 86400e9);

# Returns the seconds that a file gives a name: a product in the name's unit, or else a text such as "20s" after the name.
sub seconds_of {
    my ($path, $name) = @_;
    my $source = -f $path ? read_source($path) : '';
    my ($product) = $source =~ /(?:#define \Q$name\E|\b\Q$name\E =) ([(\d][^,;}\n]*)/;
    return $source =~ /\Q$name\E[^\n\d]{1,20}(\d+)([smh])\b/ ? $1 * $SECONDS{ uc $2 } : undef unless defined $product;
    my $seconds = $SECONDS{ (grep { $SECONDS{$_} } split /_/, $name)[-1] // 'NS' };
    for (split /\*/, $product =~ s/INT64_C|int64_t|[() ]//gr) {
        $seconds *= $FACTORS{$_} // (/^\d+$/ ? $_ : return undef);
    }
    return sprintf '%.3f', $seconds;
}

sub duration_cell {
    my ($path, $name) = @_;
    my $seconds = seconds_of($path, $name) // 0;
    push @problems, "time-limits.md: cannot read the duration $name in $path" unless $seconds > 0;
    my ($unit) = grep { $seconds >= $_->[2] && $seconds % $_->[0] == 0 } [ 86400, 'days', 172800 ], [ 3600, 'h', 3600 ], [ 60, 'min', 120 ];
    $unit //= [ 1, 's' ];
    return '| ' . $seconds / $unit->[0] . " $unit->[1] <!-- $path $name -->";
}

sub time_limits_page {
    my $page = read_file('docs/reference/time-limits.md');
    push @problems, "time-limits.md: this row names no constant: $_" for grep { !/^\| what \||<!--/ } $page =~ /^(\| .*)/gm;
    return $page =~ s/\|[^|\n]*<!-- (\S+) (.+?) -->/duration_cell("$1", "$2")/ger;
}

# ---- the pages ----

my ($mode, $build) = @ARGV;
die "usage: $0 write|check [BUILD]\n" unless ($mode // '') =~ /^(write|check)$/;

my (@sources, %events, @manager_metrics, @api_metrics);
find({ no_chdir => 1, wanted => sub { push @sources, $_ if /\.c$/; $events{$_} = {} if m{/\Q$TABLE\E$} } },
    grep { -d && !/^(build|deploy|docs|test)$/ } glob '*');
for my $path (sort @sources) {
    next unless read_file($path) =~ /\blog_(?:error|warn|info|debug)\(|\bskep_\w+_total|exposition_/;
    my $text = read_source($path);
    push @{ $path =~ m{^managerd/} ? \@manager_metrics : \@api_metrics }, metrics_in($path, $text);
    while ($text =~ /\blog_(error|warn|info|debug)\(\s*(?:"([^"]+)")?/g) {
        my ($level, $name, $table) = ($1, $2, table_for(dirname $path));
        if (!defined $name) {
            push @problems, "$path: the event of a log_$level() call must be a string literal";
        } elsif (!defined $table) {
            push @problems, "$path: logs $name, but no folder above it has a $TABLE";
        } else {
            $events{$table}{$name}{$level} = 1;
        }
    }
}
push @problems, "$0: found no metrics of managerd or of the API server" unless @manager_metrics && @api_metrics;

sub metrics_list {
    my $list = '';
    for (sort { $a->[0] =~ tr{`}{}dr cmp $b->[0] =~ tr{`}{}dr } @_) {
        my ($name, $type, $labels, $help) = @$_;
        my $usual = $name =~ /_total`$/ ? 'counter' : 'gauge';
        $list .= "- $name" . ($type eq $usual ? '' : " ($type)") . ($labels ? " by $labels" : '') . ": $help\n";
    }
    return $list;
}

my @settings = settings_sections();
my %pages = ('compose-keys' => compose_keys_page(), 'x-skep' => settings_page(@settings));
@pages{qw(commands configuration)} = (commands_page($build), configuration_page($build)) if defined $build;
$pages{metrics} = <<"END";
# Metrics
```sh
ctl metrics | grep -e ^skep_service_cpu -e ^skep_service_memory    # on the leader: each service's CPU time and memory
```

Metrics are in the Prometheus text format. agentd exports none. Names that end with `_total` are counters, and the others are gauges unless marked.

## managerd
`ctl metrics` prints the metrics of one manager, and [Prometheus can keep them](../how-to/keep-history.md).
Each manager answers for itself, even without a leader. The metrics of Raft, its log and
the stored objects are present only while the host is an active manager.

Only the leader reports `skep_service_*` and `skep_node_*`, for at most 2000 services and 2000 nodes. Those with a problem come
first. It counts the replicas of as many services as have 100 000 tasks together, and the tasks per node only in a cluster with no
more tasks than that. [deploy/monitoring](../../deploy/monitoring/README.md) has alert rules and a dashboard.

**CPU and memory.** Agents read each task's cgroup every 2 seconds, plus 1 second per 100 tasks of the host. CPU time after a task's last reading is not counted,
so a very short job may show none. CPU time is also not counted while the agent has no connection to the leader. A new leader counts from 0.
With over 1500 services and very long names, some services lack these two metrics.

**Hosts.** The metrics of [disks, memory and reboots](nodes.md#what-needs-attention-soon) cover 250 connected nodes and 250 file systems. A mirror's have the label `mirror`, and the others `folder`.
A mirror has them once it grows steadily, or has been on its host for 4 days. It always has `skep_mirror_free_bytes`.

**Requests.** Only the leader reports `skep_route_*`, for about 1500 [routes](https.md#counts-and-latencies). A new leader counts from 0, so
use `sum by (route) (rate(...))` over all managers.

${\ metrics_list(@manager_metrics)}
## API server
`GET /metrics` on a [Docker API](docker-api.md) endpoint returns the metrics of that endpoint.

${\ metrics_list(@api_metrics)}
END
$pages{'log-events'} = <<'END' . join '', map { events_section($_, $events{$_}) } sort keys %events;
# Log events
To read the warnings and errors of Skep's daemons on a host:

```sh
journalctl -p warning -u skep-managerd -u skep-agentd -u skep-api
```

Look each line's event up on this page. For what your containers print, see [Logs](logs.md).

The daemons write one line per event to standard error, which systemd passes to the journal. A line has a level, an event name and `key=value` fields.
Values with spaces or quotes are quoted. The field `next` says what the daemon does next, and `remedy` says what you should do.

After an `error`, an operator must act. With `warn`, something is degraded, and the daemon retries or continues without it. Routine events have
the level `info`, and single steps appear only with `--log-level debug`.
END

my %files = ('x-skep.schema.json' => settings_schema(@settings), 'problems.md' => problems_page(), 'time-limits.md' => time_limits_page());
$files{"$_.md"} = "<!-- Generated by `make reference`. Do not edit. -->\n" . $pages{$_} =~ s/\n+\z/\n/r for keys %pages;
for my $name (@problems ? () : sort keys %files) {
    my ($path, $page) = ("docs/reference/$name", $files{$name});
    if ($mode eq 'write') {
        open my $out, '>', $path or die "$path: $!\n";
        print {$out} $page;
        close $out or die "$path: $!\n";
    } elsif (!-f $path || read_file($path) ne $page) {
        push @problems, "$path is out of date (make reference)";
    }
}
print "$_\n" for @problems;
exit(@problems ? 1 : 0);
