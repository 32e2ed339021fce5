#!/usr/bin/perl
# The rules of the tree that a compiler does not know. Arguments: C sources and headers, and the page's scripts,
# root-relative.
# Prints one line per finding, `path:line: what`, and closes with files that keep all rules and those
# that do not. Comments and strings are blanked before the code is looked at.
use strict;
use warnings;
use File::Find qw(find);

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
    (map { $_ => 'common/clock.c' } qw(time gettimeofday)),
    clock_gettime => 'common/clock.c common/os.c',
    (map { $_ => 'common/random.c' } qw(getrandom getentropy)),
);

# What makes a host delete a copy or a mirror's disk. Other code may only take such a wish back, or pass the gate's answer on.
my $destroys = qr/((->|\.)removing|->remove|\b(c|copy|copies\[\w+\])->named)\s*\|?=(?!=|\s*(false;|discard_removes_former\())|REMOVE_COPY/;

# Pure cores: no I/O, clock, randomness, logging or threads. Time and randomness come in as arguments.
my $core = qr{^(?!test/).*\b(core|model|parse|raft|store)/|^agentd/networks/dns/(codec|answer)\.};
my %pure_common = map { ("common/$_.h" => 1) } qw(alike arena assert backoff buf crc32c err pattern flags hash id ip map mem message prng
    image/digest template/task_template text timer utf8 base64 bytes json_member saved_text text_list text_match tls/crypto tls/site tls/x509 state_file/unlock_key shell_quote);
my %pure_system = map { ($_ => 1) } qw(assert.h ctype.h errno.h fnmatch.h inttypes.h limits.h stdarg.h stdbool.h
    stddef.h stdint.h stdio.h stdlib.h string.h strings.h math.h endian.h arpa/inet.h uthash.h utlist.h protobuf-c/protobuf-c.h jansson.h);

# The layers inside each folder, lowest first. A layer uses only those before it, and names between the same two `<` do
# not use each other. `.` stands for the folder's own files. `*` stands for everything that the row does not name, such
# as a new subject; those may use each other. A folder with two rows holds two programs. test/cycles.pl covers the rest.
my @layers = (
    ['' => 'proto < common < agentd ctl managerd < test'],
    ['common' => '. < model < linux posix < restic template tls < image rpc state_file < identity'],
    ['managerd' => 'store < model < consensus < access/core < host < access < requests < tasks < cluster < streams
                    < mirrors < volumes < images < backups < https < plans < * < health < .'],
    ['managerd/consensus' => 'raft < core disk < . < replica < peers'],
    ['managerd/tasks/core' => 'allocator dispatcher orchestrator scheduler'],
    ['managerd/tasks/core/orchestrator' => 'base < rules < modes < .'],
    ['agentd' => 'networks/linux < networks/reconcile < session/core < images/core < tasks/core
                  < exchange/core networks/core volumes/core < engine/docker networks/dns < networks/overlay < * < .'],
    ['ctl' => 'parse < model < client json < watch < ops < cli < show spec < composefile < stack < compose < cmd < .'],
    ['ctl' => 'parse < model < client json < watch < ops < api/http < api/cache api/engine < api/swarm < ui < api'],
    ['ctl/cmd' => '. < *'],
);

# These folders have one header for all others.
my %public_header = (
    'agentd/networks/overlay' => 'net.h', 'agentd/networks/reconcile' => 'reconcile.h',
    'managerd/cluster/offline' => 'offline.h', 'managerd/consensus/peers' => 'peers.h',
    'managerd/consensus/replica' => 'replica.h',
);

# The product has one way to do each of these. Tests may have their own.
my %only_in_product = (
    (map { $_ => 'common/spawn.c' } qw(fork _Fork daemon popen posix_spawn posix_spawnp waitpid waitid wait4)),
    clone => 'common/linux/spawn.c',
    # spawn_run() waits for a program. restic has no deadline, but is watched for progress and asked to end.
    spawn_has_ended => 'common/spawn.h common/spawn.c common/restic/restic.c',
    # A piece of work is a job of common/linux/job.h. The other threads serve a queue or a connection, or have no loop to report to.
    thread_start => join(' ', qw(common/linux/job.c common/thread.c common/thread.h common/linux/worker.c common/restic/restic.c
        common/linux/crash.c common/rpc/rpc_dial.c common/rpc/rpc_handshakes.c common/rpc/rpc_keepalive.c agentd/transfer/transfer.c
        agentd/volumes/copy/fetch.c ctl/api/http/revocations.c ctl/api/http/tls_terminator.c ctl/client/exchange_hub.c
        ctl/cmd/cluster/heartbeat.c ctl/cmd/compose/forward.c ctl/api/http/hangup.c ctl/api/http/splice.c ctl/api/http/daemon.c
        ctl/api/http/tls_socket.c ctl/api/swarm/events.c ctl/ui/watcher.c)),
    pthread_create => 'common/thread.c ctl/client/log_reader.c ctl/cmd/session.c',
    MHD_start_daemon => 'ctl/api/http/daemon.c',
);

# The folders of `make client` use only what macOS has too. common/os.c has the exceptions, for both systems.
my $daemons_only = qr{^common/(?:(?:\w+/)?linux|identity|restic)/};
my $client = qr{^(?!$daemons_only|common/os\.c)(?:common/|ctl/|agentd/volumes/(?:tar/|disk_room))};
my %not_portable = (
    'use common/fd.h' => 'accept4 pipe2 dup3 ppoll eventfd\w* signalfd sem_init SOCK_CLOEXEC SOCK_NONBLOCK SOCK_SEQPACKET TEMP_FAILURE_RETRY',
    'use common/loop.h' => 'epoll_\w+ EPOLL\w+ timerfd_\w+',
    'use common/mem.h or text_find()' => 'explicit_bzero mempcpy reallocarray strchrnul',
    'use common/bytes.h' => 'hto[bl]e\d\d [bl]e\d\dtoh',
    'use common/os.h' => '__APPLE__ __linux__ prctl SO_PEERCRED fopencookie closefrom close_range mallopt malloc_trim malloc_usable_size
                          pthread_cond_clockwait pthread_condattr_setclock CLOCK_BOOTTIME TCP_KEEPIDLE O_PATH \w+_np',
    'macOS lacks it, or has another of that name' => 'strerror_r qsort_r getopt memrchr syscall gettid getrandom memfd_create inotify_\w+
        get_current_dir_name sigtimedwait sendfile FNM_EXTMATCH O_TMPFILE POLLRDHUP MSG_MORE F_SETPIPE_SZ HOST_NAME_MAX',
);
$_ = join '|', split for values %not_portable;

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

# Returns the number of the layer that a path belongs to, and the longest name in the row that matches the path.
sub place_in {
    my ($row, $path) = @_;
    my @row = map { [split] } split /</, $row;
    my %layer = map { my $n = $_; map { $_ => $n } @{ $row[$n] } } 0 .. $#row;
    my ($name) = sort { length $b <=> length $a } grep { index($path, "$_/") == 0 } keys %layer;
    $name //= $path !~ m{/} && exists $layer{'.'} ? '.' : '*';
    return ($layer{$name}, $name);
}

# Returns the folder whose rows in @layers forbid the include, or undef.
sub forbidden_in {
    my ($file, $inc) = @_;
    my %allowed;
    for (@layers) {
        my ($folder, $row) = @$_;
        my $prefix = $folder eq '' ? '' : "$folder/";
        next if grep { index($_, $prefix) != 0 } $file, $inc;
        my ($from, $from_name) = place_in($row, substr $file, length $prefix);
        my ($to, $to_name) = place_in($row, substr $inc, length $prefix);
        $allowed{$folder} ||= defined $from && defined $to && ($to < $from || $to_name eq $from_name);
    }
    my ($folder) = sort grep { !$allowed{$_} } keys %allowed;
    return $folder;
}

# An internal.h is private. In agentd it also makes its folder a part: others may include only the header that has the
# name of the folder or of its subject.
sub is_private {
    my ($file, $inc) = @_;
    my ($folder, $header) = $inc =~ m{^(.+)/(.*)\.h$} or return 0;
    return 0 if $file =~ m{^$folder/};
    return "$header.h" ne $public_header{$folder} if $public_header{$folder};
    return $header =~ /(^|_)internal$/ || ($folder =~ m{^agentd/} && -e "$folder/internal.h" && $folder !~ m{/$header(/|$)});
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
    if ($inc !~ m{/}) {
        finding($file, $n, "\"$inc\" is not relative to the root");
    } elsif (defined(my $folder = forbidden_in($file, $inc))) {
        finding($file, $n, "$inc is in no lower layer of " . ($folder || 'the tree') . ' (@layers in test/tidy.pl)');
    } elsif (is_private($file, $inc)) {
        finding($file, $n, "$inc is private to its folder");
    } elsif ($file =~ $core && $inc !~ $core && !$pure_common{$inc}) {
        finding($file, $n, "a pure core uses only pure code, not $inc");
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
        finding($file, $i + 1, "only managerd/model/discard.c decides that data is destroyed")
            if $file =~ m{^managerd/(?!model/discard\.c$)} && $code[$i] =~ $destroys;
        finding($file, $i + 1, "typedef struct") if $code[$i] =~ /\btypedef\s+struct\b/;
        finding($file, $i + 1, "a pure core has no static variable")
            if $file =~ $core && $code[$i] =~ /^\s*static\s+(?!const\b|inline\b)[^()]*(;|=)\s*/ && $code[$i] !~ /\bconst\b/;
    }
}

# These calls of mbedTLS touch neither its key store nor its random generator. Certificates and CSRs hold no key there.
my $mbed_unlocked = join '|', map({ "mbedtls_$_" } qw(\w+_init md (md|asn1|base64|pem|chachapoly|ecp|mpi|pkcs5)_\w+ hkdf strerror
    pk_(get_\w+|can_do|ec) x509\w+_free x509_crt_check_\w+ x509write_csr_set_\w+ ssl_conf_\w+ ssl_list_ciphersuites
    ssl_get_(alpn_protocol|peer_cert|version) ssl_set_(bio|hostname) ssl_check_pending ssl_session_(save|free))),
    map({ "psa_$_" } qw(\w+_init \w+_abort set_key_\w+ key_derivation_\w+_(bytes|integer) aead_(set_nonce|update|update_ad|finish|verify)));

sub check_mbed {
    my ($file, $code) = @_;
    my $report = sub { finding($file, 1 + (substr($code, 0, pos $code) =~ tr/\n//), @_) };
    $report->("$1 opens mbedTLS's private interface") while $code =~ /\b(MBEDTLS_\w*PRIVATE(_ACCESS|_IDENTIFIERS)?)\b/g;
    return if $file !~ m{^common/tls/};
    while ($code =~ /(MBED_LOCKED\(\s*)?\b(?!(?:$mbed_unlocked)\()(?<call>(?:mbedtls|psa)_\w+)\(/g) {
        $report->("$+{call}() may use mbedTLS's global state, and needs MBED_LOCKED()") unless $1;
    }
    return if $file eq 'common/tls/mbed.c';
    $report->("$1: only common/tls/mbed.c knows the versions and builds of mbedTLS")
        while $code =~ /(^#\s*(?:el)?if(?!ndef SKEP_)\w*|\b(?:mbedtls_version|(?:tf_)?psa)_\w+)/gim;
}

sub check_portable {
    my ($file, $text) = @_;
    my $code = blank($text);
    my $line = sub { 1 + (substr($text, 0, $_[0]) =~ tr/\n//) };
    for my $advice (sort keys %not_portable) {
        finding($file, $line->($-[0]), "the client cannot use $1: $advice") while $code =~ /\b($not_portable{$advice})\b/g;
    }
    my $header = qr{<(?:(?:linux|systemd|curl)/.*|endian\.h|malloc\.h|sys/(?:epoll|\w+fd|prctl|syscall)\.h)>|"common/linux/.*"};
    finding($file, $line->($-[0]), "the client cannot use $+: a workstation may lack it")
        while $text =~ m{^#include ($header)|"(/proc/(?:self|%))|"[^"\n]*(?<= )(%m)\b}gm;
}

# Skep's programs decide by codes, so only legacy_text.c may read their wording. Elsewhere a function that compares
# a text with words, looks into a message, or searches for a variable needs a line in test/text_readers.txt.
my $string = qr/"(?:\\.|[^"\\\n])*"/;
my $words = qr/[[:alpha:]]{2}[:;,.]? | [[:alpha:]]{2}/;
my $message = qr/(?:\b|_)(?:message|error|detail|summary|reason|why|warning|failure|advice|refusal|restraint|obstacle|waits
                 |verdict|sentence|problem|fault|degraded)s?(?:\[[^]]*\])?["')\s]*$/ix;
my $searches = qr/strstr|strcasestr|memmem/;
my $compares = qr/$searches|strn?(?:case)?cmp|memcmp|fnmatch|sscanf|regexec|text_begins|text_after|same|same_text|text_list_has/;
my (%readers, %shared_words);

sub read_file {
    open my $fh, '<', $_[0] or die "$_[0]: $!\n";
    return do { local $/; <$fh> };
}

sub has_words {
    my ($code, @names) = @_;
    return 1 if grep { /$words/ } $code =~ /($string)/g;
    return grep { my $name = $_; grep { $_->{$name} } @names } $code =~ s/$string//gr =~ /(?<![\w.>])(\w+)/g;
}

# Returns the macros, variables and tables that this code gives words.
sub named_words {
    my ($code) = @_;
    my %names;
    while ($code =~ /^#define (\w+) ((?:.*\\\n)*.*)|(?<![\w.>])(\w+)(?:\[\w*\])* =\s+((?:\{(?:$string|[^;"])*|(?:\w+printf\([^;"]*)?$string))/gm) {
        my ($name, $value) = ($1 // $3, $2 // $4);
        $names{$name} = 1 if has_words($value, \%names);
    }
    return \%names;
}

sub reads_text {
    my ($call, $list, @names) = @_;
    my @arguments = $list =~ /((?:$string|'(?:\\.|[^'])'|(\((?:$string|'(?:\\.|[^'])'|[^()"']|(?2))*\))|[^,"'(])+)/g;
    @arguments = @arguments[grep { $_ % 2 == 0 } 0 .. $#arguments];
    my $is_whole = $call =~ /^(strcmp|strcasecmp|same|same_text|text_list_has)$/;
    return undef if $list =~ /\bcmd->name\b/; # the names of commands have spaces
    return 'compares with words' if has_words($is_whole ? $list =~ s/\w+\[[^]]*\]//gr : $list, @names);
    return 'looks into a message' if grep({ /$message/ && !/^\s*$string\s*$/ } @arguments) && (!$is_whole || $list =~ /(^|,)\s*"[^"]/);
    return 'searches for a variable' if $call =~ /^$searches$/ && $arguments[$call eq 'memmem' ? 2 : 1] =~ s/$string//gr =~ /[a-z]/;
    return undef;
}

# Returns [offset, function, what it does] for each call that reads a text.
sub readings_in_c {
    my ($code) = @_;
    my $body = qr/^\{\n.*?^\}/ms;
    my ($of_file, @found) = named_words($code =~ s/$body//gr);
    while ($code =~ /(\w+)\([^;{}]*\)\n($body)/g) {
        my ($function, $inside, $start, $of_function) = ($1, $2, $-[2]);
        while ($inside =~ /(?<![\w.>])($compares)(\((?:$string|'(?:\\.|[^'])'|[^()"']|(?2))*\))/g) {
            my ($call, $list, $at) = ($1, substr($2, 1, -1), $start + $-[0]);
            my $how = reads_text($call, $list, \%shared_words, $of_file, $of_function //= named_words($inside));
            push @found, [$at, $function, $how] if $how;
        }
    }
    return @found;
}

sub readings_in_page {
    my ($code) = @_;
    my $literal = qr{'[^'\n]*'|`[^`\n]*`|/(?:\\.|[^/\n])+/};
    my @found;
    while ($code =~ /(\w*)\)?\??\.(?:includes|startsWith|endsWith|indexOf|match|search|replace|split)\(($literal)?|($literal)\w*\.(?:test|exec)\(([\w.]*)/g) {
        my ($text, $needle, $at) = ($1 // $4, $2 // $3 // '', $-[0]);
        my $how = $needle =~ $words ? 'compares with words' : $text =~ $message ? 'looks into a message' : next;
        push @found, [$at, (substr($code, 0, $at) =~ /.*\bfunction (\w+)/s)[0] // 'main', $how];
    }
    return @found;
}

sub read_readers {
    my @headers;
    for (grep { !/^#|^$/ } split /\n/, read_file('test/text_readers.txt')) {
        my ($file, $functions, $whose) = split ' ', $_, 3;
        finding('test/text_readers.txt', 1, "not FILE FUNCTION,... WHOSE: $_"), next if !$whose || !-e $file;
        $readers{$file}{$_} = 0 for split /,/, $functions;
    }
    find(sub { push @headers, $File::Find::name if /\.h$/ }, qw(agentd common ctl managerd));
    %shared_words = map { $_ => 1 } grep { !/[a-z]/ } map { keys %{ named_words(read_file($_)) } } @headers;
}

sub check_wording {
    my ($file, $text) = @_;
    return if $file !~ m{^(agentd|common|ctl|managerd)/} || $file eq 'common/model/legacy_text.c';
    read_readers() if !%readers;
    my $code = $text =~ s{($string|'(?:\\.|[^'\\\n])*')|(/\*.*?\*/)}{$1 // $2 =~ tr/\n/ /cr}gser;
    my $listed = $readers{$file} // {};
    for ($file =~ /\.js$/ ? readings_in_page($code) : readings_in_c($code)) {
        my ($at, $function, $how) = @$_;
        next if exists $listed->{$function} && ++$listed->{$function};
        finding($file, 1 + (substr($code, 0, $at) =~ tr/\n//), "$function() $how: send a code, or say in test/text_readers.txt whose text it is");
    }
    finding($file, 1, "$_() no longer needs its line in test/text_readers.txt") for grep { !$listed->{$_} } sort keys %$listed;
}

# The Makefile names the tests' programs after the file alone.
my %tests_named;
sub check_test_place {
    my ($file) = @_;
    my ($folder, $name) = $file =~ m{^test/(?:unit|integration)/(.*?)(test_\w+\.c)$} or return;
    finding($file, 1, "a test belongs in a folder named like that of its source") unless -d $folder;
    find(sub { push @{ $tests_named{$_} }, $File::Find::name }, qw(test/unit test/integration)) unless %tests_named;
    my @same = @{ $tests_named{$name} };
    finding($file, 1, "tests share a name: @same") if @same > 1;
}

for my $file (@ARGV) {
    my $text = read_file($file);
    my $before = $bad;
    check_wording($file, $text);
    if ($file =~ /\.js$/) {
        $bad == $before ? $clean++ : $dirty++;
        next;
    }
    my @lines = split /\n/, $text;
    my @code = split /\n/, blank($text);
    finding($file, 1, scalar(@lines) . " lines, limit $limit{file_lines}") if @lines > $limit{file_lines};
    finding($file, 1, "does not end with a newline") if $text !~ /\n\z/;
    check_includes($file, $text);
    check_header($file, @lines) if $file =~ /\.h$/;
    check_functions($file, @code);
    check_calls($file, @code);
    check_mbed($file, join "\n", @code);
    check_portable($file, $text) if $file =~ $client;
    for my $i (0 .. $#lines) {
        finding($file, $i + 1, "mark left behind: $1")
            if $lines[$i] =~ /\b(TODO|FIXME|XXX|HACK)\b/;
        finding($file, $i + 1, "a heading is one line: /* ---- name ---- */")
            if $lines[$i] =~ m{^/\* ----} && $lines[$i] !~ m{^/\* ----( [^-].* ----)? \*/$};
    }
    finding($file, 1, "a test without an assertion")
        if $file =~ m{^test/(unit|integration)/.*\btest_\w+\.c$} && $text !~ /\bck_(assert|abort)|^#include ".*\/test_\w+\.c"/m;
    check_test_place($file);
    finding($file, 1, "the Makefile finds only tests in files named test_*.c")
        if $file =~ m{^test/(unit|integration)/(.*/)?(?!test_)\w+\.c$} && $text =~ /^TEST(_LOOP)?\(/m;
    $bad == $before ? $clean++ : $dirty++;
}
print "$clean passed, $dirty failed\n";
exit($dirty ? 1 : 0);
