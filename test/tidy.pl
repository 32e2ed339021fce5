#!/usr/bin/perl
# The rules of the tree that a compiler does not know. Arguments: C sources and headers, root-relative.
# Prints one line per finding, `path:line: what`, and closes with files that keep all rules and those
# that do not. Comments and strings are blanked before the code is looked at.
use strict;
use warnings;

my %limit = (file_lines => 800, function_lines => 70, parameters => 5);

# Calls that have no place here, and what to use instead. `only` names the files that wrap a call.
my %banned = (
    (map { $_ => 'unbounded' } qw(strcpy strcat sprintf vsprintf gets stpcpy alloca)),
    (map { $_ => 'hides errors: parse strictly' } qw(atoi atol atoll atof)),
    strtok => 'keeps hidden state',
    (map { $_ => 'use common/prng or common/random' } qw(rand srand random srandom drand48)),
    (map { $_ => 'use common/spawn' } qw(system vfork)),
);
my %only = (
    (map { $_ => 'common/clock.c' } qw(time clock_gettime gettimeofday)),
    (map { $_ => 'common/random.c' } qw(getrandom getentropy)),
);

# Pure cores: no I/O, clock, randomness, logging or threads. Time and randomness come in as arguments.
my $core = qr{^(managerd/(access|raft|store|orchestrator|scheduler|dispatcher|audit|backups|ca|certificates|control|cron|exchange|logs|allocator|volumes|notify|plan|problems|traffic|recovery|roles|membership)|agentd/\w+/core|common/model|ctl/model)/|^agentd/networks/dns/(codec|answer)\.};
my %pure_common = map { ("common/$_.h" => 1) } qw(alike arena assert backoff buf crc32c err pattern flags hash id ip map mem message prng
    template/task_template text timer utf8 base64 bytes json_member saved_text text_list tls/crypto tls/site tls/x509 recovery/unlock_key);
my %pure_system = map { ($_ => 1) } qw(assert.h ctype.h errno.h fnmatch.h inttypes.h limits.h stdarg.h stdbool.h
    stddef.h stdint.h stdio.h stdlib.h string.h strings.h math.h endian.h arpa/inet.h uthash.h utlist.h protobuf-c/protobuf-c.h jansson.h);

# Folders of one program use those below them.
my %floor = ('common' => 0, 'common/model' => 0.5, 'common/template' => 1, 'common/tls' => 1, 'common/restic' => 1, 'common/image' => 2, 'common/rpc' => 2, 'common/recovery' => 2, 'common/identity' => 3,
    'ctl/parse' => 1, 'ctl/model' => 2, 'ctl/json' => 3, 'ctl/client' => 3, 'ctl/watch' => 3.5, 'ctl/ops' => 4, 'ctl/cli' => 5, 'ctl/spec' => 6, 'ctl/show' => 6,
    'ctl/composefile' => 7, 'ctl/stack' => 7.5, 'ctl/compose' => 7.7, 'ctl/cmd' => 8, 'ctl' => 9,
    'ctl/api/http' => 5, 'ctl/api/cache' => 6, 'ctl/api/engine' => 6, 'ctl/api/swarm' => 7, 'ctl/ui' => 7.5, 'ctl/api' => 8);

# The product has one way to do each of these. Tests may have their own.
my %only_in_product = (
    (map { $_ => 'common/spawn.c' } qw(fork _Fork clone daemon popen posix_spawn posix_spawnp waitpid waitid wait4)),
    # spawn_run() waits for a program. restic has no deadline, but is watched for progress and asked to end.
    spawn_has_ended => 'common/spawn.h common/spawn.c common/restic/restic.c',
    # A piece of work is a job of common/job.h. The other threads serve a queue or a connection, or have no loop to report to.
    thread_start => join(' ', qw(common/job.c common/thread.c common/thread.h common/worker.c common/restic/restic.c
        common/rpc/rpc_dial.c common/rpc/rpc_handshakes.c common/rpc/rpc_keepalive.c agentd/transfer/transfer.c
        agentd/volumes/copy/fetch.c ctl/api/http/revocations.c ctl/api/http/tls_terminator.c ctl/client/exchange_hub.c)),
    pthread_create => join(' ', qw(common/thread.c ctl/api/http/hangup.c ctl/api/http/splice.c ctl/api/http/tls_socket.c
        ctl/api/swarm/events.c ctl/client/log_reader.c ctl/cmd/session.c ctl/ui/watcher.c)),
    MHD_start_daemon => 'ctl/api/http/daemon.c',
);

my ($clean, $dirty, $bad) = (0, 0, 0);

sub finding {
    my ($file, $line, $text) = @_;
    print "$file:$line: $text\n";
    $bad++;
}

sub blank {
    my ($s) = @_;
    $s =~ s{(/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')}{
        my $t = $1;
        my $q = substr($t, 0, 1);
        $t =~ s/[^\n]/ /g;
        $t =~ s/^ /$q/, $t =~ s/ $/$q/ if $q ne '/';
        $t
    }gse;
    return $s;
}

sub below {
    my ($from, $to) = map { m{^(.*)/} } @_;
    return $from eq $to || !defined $floor{$to} || $floor{$to} < $floor{$from};
}

# A folder of agentd with an internal.h is a part: others may include only the header that has the name of the folder or
# of its subject.
sub is_private {
    my ($file, $inc) = @_;
    my ($folder, $header) = $inc =~ m{^(agentd/.+)/(.*)\.h$} or return 0;
    return 0 if $file =~ m{^$folder/};
    return $header =~ /(^|_)internal$/ || (-e "$folder/internal.h" && $folder !~ m{/$header(/|$)});
}

sub check_layers {
    my ($file, $n, $inc, $system) = @_;
    if ($system) {
        # The next version of the TLS library must be a change in one folder.
        finding($file, $n, "only common/tls uses mbedTLS, and only its public headers, not <$inc>")
            if $inc =~ m{^(mbedtls|psa)/} && ($file !~ m{^common/tls/} || $inc =~ /internal|private/);
        finding($file, $n, "the product has one cryptographic library, behind common/tls, not <$inc>")
            if $inc =~ m{^(openssl|gnutls)/} && $file !~ m{^test/};
        finding($file, $n, "a pure core includes <$inc>")
            if $file =~ $core && !$pure_system{$inc};
        return;
    }
    finding($file, $n, "$inc exposes mbedTLS and is private to common/tls")
        if $inc =~ m{^common/tls/(mbed|\w*internal)\.h$} && $file !~ m{^common/tls/};
    return if $inc =~ m{^proto/} || $file =~ m{^test/};
    my ($from) = $file =~ m{^([^/]+)/};
    my ($to) = $inc =~ m{^([^/]+)/};
    if (!defined $to) {
        finding($file, $n, "\"$inc\" is not relative to the root");
    } elsif ($from eq 'common' && $to ne 'common') {
        finding($file, $n, "common/ uses only itself, not $inc");
    } elsif ($to ne 'common' && $to ne $from) {
        finding($file, $n, "$from does not use $to");
    } elsif ($to eq $from && !below($file, $inc)) {
        finding($file, $n, "its folder does not use that of $inc (\%floor in test/tidy.pl)");
    } elsif ($inc =~ m{^managerd/(calls|host|offline|peers|replica)/(?!(\1|part|methods)\.h$)} && index($file, "managerd/$1/") != 0) {
        finding($file, $n, "$inc is private to its folder");
    } elsif ($file =~ m{^ctl/(api|ui)/} && $inc =~ m{^ctl/(cli|cmd|composefile|show|spec|stack)/}) {
        finding($file, $n, "the API server uses no code of the command line, not $inc");
    } elsif ($inc =~ m{^ctl/(api|ui)/} && $file !~ m{^ctl/(api|ui)/}) {
        finding($file, $n, "the API server is a program of its own: ctl does not use $inc");
    } elsif ($file =~ m{^agentd/networks/linux/} && $inc !~ m{^(agentd/networks/linux|common)/}) {
        finding($file, $n, "agentd/networks/linux knows the kernel and nothing of Skep, not $inc");
    } elsif ($file =~ m{^agentd/networks/reconcile/} && $inc !~ m{^(agentd/networks/(reconcile|linux)|common)/}) {
        finding($file, $n, "agentd/networks/reconcile knows namespaces and nothing of networks, not $inc");
    } elsif ($inc =~ m{^agentd/networks/(overlay|reconcile)/(.*)} && $file !~ m{^agentd/networks/$1/} && $2 ne ($1 eq 'overlay' ? 'net.h' : 'reconcile.h')) {
        finding($file, $n, "agentd/networks/$1 has one header for others, not $inc");
    } elsif (is_private($file, $inc)) {
        finding($file, $n, "$inc is private to its folder");
    } elsif ($inc =~ m{^agentd/(agent|options|parts)\.h$} && $file !~ m{^agentd/\w+\.[ch]$}) {
        finding($file, $n, "a part of agentd gets what it needs in its options, and does not use $inc");
    } elsif ($file =~ m{^agentd/networks/dns/} && $inc =~ m{^agentd/networks/(overlay|reconcile)/}) {
        finding($file, $n, "agentd/networks/overlay uses agentd/networks/dns, not the other way round");
    } elsif ($file =~ $core) {
        my ($own) = $file =~ m{^([^/]+/[^/]+)/}; # a core may have its layers in subfolders
        my ($folder) = $inc =~ m{^([^/]+/[^/]+|[^/]+)/};
        finding($file, $n, "a pure core does not use $inc") if $to eq 'common' && $inc !~ $core && !$pure_common{$inc};
        finding($file, $n, "a pure core uses only pure code, not $inc") if $to eq 'agentd' && $inc !~ $core;
        # The manager's cores meet in the store, which holds the contracts between them.
        finding($file, $n, "a pure core uses common/, its own folder, managerd/store and managerd/cron, not $inc")
            if $folder ne $own && $to !~ /^(common|agentd)$/ && $folder !~ m{^managerd/(store|cron)$}
            && "$own <- $inc" !~ m{^managerd/(backups|control|problems) <- managerd/volumes/plan\.h$}
            && "$own <- $folder" !~ m{^managerd/(control|exchange|logs|plan) <- managerd/access$}
            && "$own <- $inc" ne 'managerd/access <- managerd/exchange/exchanges.h' # it finds a call's target
            && "$own <- $inc" ne 'managerd/problems <- managerd/certificates/status.h'
            && "$own <- $inc" ne 'managerd/control <- managerd/certificates/record.h'
            && "$own <- $inc" ne 'managerd/problems <- managerd/dispatcher/load.h'
            && "$own <- $folder" ne 'managerd/problems <- managerd/traffic'
            && "$own <- $inc" !~ m{^managerd/problems <- managerd/backups/(items|settings|words)\.h$}
            && !($own eq 'managerd/plan' && $inc =~ m{^managerd/((orchestrator|allocator|scheduler|control)/\2|volumes/(mover|plan))\.h$}) # it runs them
            && "$own <- $inc" ne 'managerd/certificates <- managerd/backups/settings.h'
            && !($own eq 'managerd/recovery' && $inc =~ m{^managerd/(backups/(catalog|identity|items|restore|restore_data|revisions|settings|words)|control/validate)\.h$})
            && "$own <- $inc" !~ m{^managerd/control <- managerd/backups/(backups|settings)\.h$}
            && "$own <- $folder" ne 'ctl/model <- ctl/parse'
            && "$own <- $inc" ne 'managerd/roles <- managerd/raft/raft.h'; # what it decides is a membership
    }
}

sub check_includes {
    my ($file, $text) = @_;
    my @includes;
    my $n = 0;
    for (split /\n/, $text) {
        $n++;
        next unless /^\s*#\s*include\s*([<"])([^>"]+)[>"]/;
        check_layers($file, $n, $2, $1 eq '<');
        push @includes, [$n, $2, $1];
    }
    (my $own = $file) =~ s/\.c$/.h/;
    if ($file =~ /\.c$/ && -e $own && $file !~ m{^test/}) {
        finding($file, 1, "its own header, or its folder's internal.h, is included first")
            if !@includes || ($includes[0][1] ne $own && $includes[0][1] !~ /(^|_|\/)internal\.h$/);
    }
    # Sources that share a header, and tests, open with the header they belong to.
    shift @includes if @includes && $includes[0][2] eq '"';
    my $seen;
    for (@includes) {
        $seen = 1 if $_->[2] eq '"';
        finding($file, $_->[0], "<$_->[1]> after a project header: own, system, project") if $seen && $_->[2] eq '<';
    }
}

sub check_header {
    my ($file, @lines) = @_;
    (my $guard = "SKEP_\U$file") =~ s/[^A-Z0-9]/_/g;
    my $text = join "\n", @lines;
    finding($file, 1, "opens with a comment: idea, source, thread rule") if $lines[0] !~ m{^/\*};
    finding($file, 1, "guard is not $guard")
        if $text !~ /^#ifndef $guard\n#define $guard$/m || $lines[-1] !~ m{^#endif( /\* $guard \*/)?$};
}

# The tree is formatted: a function's body opens and closes in column 0.
sub check_functions {
    my ($file, @code) = @_;
    my $open;
    for my $i (0 .. $#code) {
        if ($code[$i] =~ /^\{/) {
            $open = $i;
            my $head = '';
            for (my $j = $i - 1; $j >= 0 && $code[$j] !~ /^\s*$|^#|[;}]\s*$/; $j--) { $head = "$code[$j] $head"; }
            check_parameters($file, $i, $head) if $head =~ /\)\s*$/;
        } elsif (defined $open && $code[$i] =~ /^\}/) {
            my $lines = $i - $open + 1;
            finding($file, $open + 1, "function of $lines lines, limit $limit{function_lines}")
                if $lines > $limit{function_lines} && $code[$i] =~ /^\}\s*$/;
            undef $open;
        }
    }
}

# Nobody can tell host_check() from check_host(): one folder does not have both.
my %functions;
sub check_name {
    my ($file, $i, $name) = @_;
    my ($folder) = $file =~ m{^(agentd/networks/(?:linux|reconcile|overlay))/} or return;
    my ($first, $rest) = split /_/, $name, 2;
    my $twin = defined $rest && $functions{"$folder/${rest}_$first"};
    finding($file, $i, "$name() beside ${rest}_$first() of $twin") if $twin && $first ne $rest;
    $functions{"$folder/$name"} = $file;
}

sub check_parameters {
    my ($file, $i, $head) = @_;
    return unless $head =~ /(\w+)\s*(\((?:[^()]|(?2))*\))\s*$/;
    my ($name, $list) = ($1, substr($2, 1, -1));
    check_name($file, $i, $name);
    return if $list =~ /^void \*ctx,/; # a callback has the signature that its caller wants
    1 while $list =~ s/\([^()]*\)//g;
    $list =~ s/,\s*struct err \*\w+\s*$//; # where the error goes is no argument
    $list =~ s/(\w+ \*\w+),\s*size_t \w+/$1/g; # bytes and their number are one thing
    my $count = () = $list =~ /,/g;
    finding($file, $i, "$name takes " . ($count + 1) . " parameters, limit $limit{parameters}")
        if $count + 1 > $limit{parameters};
}

sub check_calls {
    my ($file, @code) = @_;
    for my $i (0 .. $#code) {
        while ($code[$i] =~ /(?<![\w.>])(\w+)\s*\(/g) {
            my $call = $1;
            finding($file, $i + 1, "$call(): $banned{$call}") if $banned{$call};
            my $home = $only{$call} // ($file =~ m{^test/} ? undef : $only_in_product{$call});
            finding($file, $i + 1, "$call() belongs in $home") if $home && !grep { $_ eq $file } split / /, $home;
        }
        finding($file, $i + 1, "typedef struct") if $code[$i] =~ /\btypedef\s+struct\b/;
        finding($file, $i + 1, "a pure core has no static variable")
            if $file =~ $core && $code[$i] =~ /^\s*static\s+(?!const\b|inline\b)[^()]*(;|=)\s*/ && $code[$i] !~ /\bconst\b/;
    }
}

# The Makefile finds tests one or two folders deep, and names their programs after the file alone.
sub check_test_place {
    my ($file) = @_;
    my ($folder, $name) = $file =~ m{^test/(?:unit|integration)/(.*?)(test_\w+\.c)$} or return;
    finding($file, 1, "a test belongs in a folder named like that of its source, at most two deep")
        unless $folder =~ m{^(\w+/){1,2}$} && -d $folder;
    my @same = grep { -e } glob "test/{unit,integration}/{*,*/*}/$name";
    finding($file, 1, "tests share a name: @same") if @same > 1;
}

for my $file (@ARGV) {
    open my $fh, '<', $file or die "$file: $!\n";
    my $text = do { local $/; <$fh> };
    close $fh;
    my $before = $bad;
    my @lines = split /\n/, $text;
    my @code = split /\n/, blank($text);
    finding($file, 1, scalar(@lines) . " lines, limit $limit{file_lines}") if @lines > $limit{file_lines};
    finding($file, 1, "does not end with a newline") if $text !~ /\n\z/;
    check_includes($file, $text);
    check_header($file, @lines) if $file =~ /\.h$/;
    check_functions($file, @code);
    check_calls($file, @code);
    for my $i (0 .. $#lines) {
        finding($file, $i + 1, "mark left behind: $1")
            if $lines[$i] =~ /\b(TODO|FIXME|XXX|HACK)\b/;
        finding($file, $i + 1, "a heading is one line: /* ---- name ---- */")
            if $lines[$i] =~ m{^/\* ----} && $lines[$i] !~ m{^/\* ----( [^-].* ----)? \*/$};
    }
    finding($file, 1, "a test without an assertion")
        if $file =~ m{^test/(unit|integration)/.*\btest_\w+\.c$} && $text !~ /\bck_(assert|abort)/;
    check_test_place($file);
    finding($file, 1, "the Makefile finds only tests in files named test_*.c")
        if $file =~ m{^test/(unit|integration)/(.*/)?(?!test_)\w+\.c$} && $text =~ /^TEST(_LOOP)?\(/m;
    $bad == $before ? $clean++ : $dirty++;
}
print "$clean passed, $dirty failed\n";
exit($dirty ? 1 : 0);
