#!/usr/bin/perl
# Generates docs/reference.md from the source. Run it from the root of the tree.
#
#   test/reference.pl write    rewrites the page (make reference)
#   test/reference.pl check    fails if the page is out of date (make tidy)
#
# Metrics come from the calls that export them. Log events and their levels come from the log_*() calls, and their
# meanings from the nearest log_events.txt above each source file. Both modes fail if a logged event has no row in
# that table, or if a row names an event that is never logged.
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Find qw(find);

my $PAGE = 'docs/reference.md';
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
    return join '', map { '| ' . join(' | ', @$_) . " |\n" } $head, [ ('---') x @$head ], @rows;
}

# ---- metrics ----

# Returns the labels of the exposition_sample() calls in $code, with their values where these are literals.
sub labels_in {
    my ($code) = @_;
    my (@names, %values);
    while ($code =~ /\bexposition_sample\((.*?)\);/gs) {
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

# Returns a row for each metric in a file: a literal name that is followed by its help text.
sub metrics_in {
    my ($path, $text) = @_;
    my %bodies = $text =~ /^static [^\n(]*?(\w+)\([^{;]*\n\{(.*?)\n\}/gms;
    my @rows;
    while ($text =~ /(?:exposition_(\w+)\(\s*[^,]+,|\{)\s*"(skep_\w+)",\s*($STRING)/g) {
        my ($call, $name, $help) = ($1 // 'family', $2, substr $3, 1, -1);
        my $labels = '';
        if ($call eq 'family') {
            # Its samples are written before the next metric or the function's end, possibly by another function.
            my ($code) = substr($text, pos $text) =~ /^(.*?)(?:\n\}|exposition_\w+\([^,]+,\s*"skep_)/s;
            $labels = labels_in($code) || labels_in(join '', map { $bodies{$_} // '' } $code =~ /(\w+)\(/g);
            push @problems, "$path: cannot find the labels of the metric $name" unless $labels;
        }
        my $type = $call eq 'histogram' ? 'histogram' : $name =~ /_total$/ ? 'counter' : 'gauge';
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
    my (%meanings, @rows);
    for (grep { !/^(#|title: |$)/ } split /\n/, $text) {
        my ($name, $meaning) = /^(\S+)\s+(\S.*\.)$/ or die "$path: expected an event and a sentence: $_\n";
        push @problems, "$path: $name has two rows" if $meanings{$name};
        push @problems, "$path: $name is never logged; remove its row" unless $logged->{$name};
        $meanings{$name} = $meaning;
    }
    for my $name (sort keys %$logged) {
        push @problems, "$path: add a row for the event $name" unless $meanings{$name};
        push @rows, [ "`$name`", join(', ', grep { $logged->{$name}{$_} } @LEVELS), cell($meanings{$name} // '') ];
    }
    return "\n### $title\n" . table([qw(Event Level Meaning)], @rows);
}

# ---- the page ----

my $mode = shift // '';
die "usage: $0 write|check\n" unless $mode =~ /^(write|check)$/;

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

sub metrics_table {
    return table([qw(Metric Type Labels Meaning)], sort { $a->[0] =~ tr{`}{}dr cmp $b->[0] =~ tr{`}{}dr } @_);
}

my $page = <<"END" . join '', map { events_section($_, $events{$_}) } sort keys %events;
<!-- Generated by `make reference` from the source and the $TABLE files. Do not edit. -->
# Metrics and log events

## Metrics
Metrics are in the Prometheus text format. agentd exports none.

### managerd
`ctl metrics` prints the metrics of one manager. After `systemctl enable --now skep-metrics.socket`, the manager also serves
them at `http://HOST:4781/metrics`. Each manager answers for itself, even without a leader. The metrics of Raft, its log and
the stored objects are present only while the host is an active manager.

Only the leader reports `skep_service_*` and `skep_node_*`, for at most 2000 services and 2000 nodes. Those with a problem come
first. It counts the replicas of as many services as have 100 000 tasks together, and the tasks per node only in a cluster with no
more tasks than that. [deploy/monitoring](../deploy/monitoring/README.md) has alert rules and a dashboard.

${\ metrics_table(@manager_metrics)}
### API server
`GET /metrics` on a [Docker API](docker-api.md) endpoint returns the metrics of that endpoint.

${\ metrics_table(@api_metrics)}
## Log events
The daemons write one line per event to standard error, which systemd passes to the journal:
`journalctl -u skep-managerd -u skep-agentd -u skep-api`. A line has a level, an event name and `key=value` fields. Values with
spaces or quotes are quoted. The field `next` says what the daemon does next, and `remedy` says what you should do.

| Level | Meaning |
| --- | --- |
| error | An operator must act. |
| warn | Something is degraded. The daemon retries or continues without it. |
| info | An object changed its state. |
| debug | A single step. These lines appear only with `--log-level debug`. |
END

if ($mode eq 'write' && !@problems) {
    open my $out, '>', $PAGE or die "$PAGE: $!\n";
    print {$out} $page;
    close $out or die "$PAGE: $!\n";
} elsif (!@problems && (!-f $PAGE || read_file($PAGE) ne $page)) {
    push @problems, "$PAGE is out of date (make reference)";
}
print "$_\n" for @problems;
exit(@problems ? 1 : 0);
