#!/usr/bin/perl
# Finds dependency cycles between the parts of the product. A part is a folder, or a .c and .h file of one name at the top
# of a program or of common/. A part depends on another if it includes one of its headers, or if one of its headers
# declares a function that the other part defines: a shared header would otherwise hide a cycle.
#   test/cycles.pl [FOLDER...]     default: all four; run from the root of the tree
use strict;
use warnings;
use File::Find;

my @roots = @ARGV ? @ARGV : qw(agentd common ctl managerd);
my (%uses, %defined_in, %declared_in, @files);

sub part_of {
    my ($file) = @_;
    return $file =~ m{^(.+/.+)/} ? "$1/" : $file =~ s/\.[ch]$//r;
}

sub depend {
    my ($file, $on, $why) = @_;
    my ($from, $to) = (part_of($file), part_of($on));
    $uses{$from}{$to} //= $why if $from ne $to;
}

# Returns the parts of a shortest cycle through $start, or nothing.
sub cycle_through {
    my ($start) = @_;
    my @paths = ([$start]);
    my %seen;
    while (my $path = shift @paths) {
        for my $next (sort keys %{ $uses{ $path->[-1] } // {} }) {
            return @$path if $next eq $start;
            push @paths, [@$path, $next] unless $seen{$next}++;
        }
    }
    return;
}

find({ no_chdir => 1, wanted => sub { push @files, $_ if /\.[ch]$/ } }, @roots);
for my $file (sort @files) {
    open my $fh, '<', $file or die "$file: $!\n";
    my ($program) = $file =~ m{^([^/]+)};
    $uses{ part_of($file) } //= {};
    while (<$fh>) {
        depend($file, "$1", "$file includes $1") if /^#include "(?!proto\/)([^"]+)"/;
        # The tree is formatted, so only declarations and definitions begin in column 0.
        my ($name) = /^(?!static\b|typedef\b)(?:[a-z_][\w ]*[ *])?([a-z]\w*)\(/ or next;
        if ($file =~ /\.h$/) {
            $declared_in{"$program $name"} = $file;
        } else {
            $defined_in{"$program $name"} = $file;
        }
    }
}
for my $key (sort grep { $defined_in{$_} } keys %declared_in) {
    my $name = $key =~ s/.* //r;
    depend($declared_in{$key}, $defined_in{$key}, "$declared_in{$key} declares $name\() of $defined_in{$key}");
}

my ($failed, %reported) = (0);
for my $part (sort keys %uses) {
    my @cycle = cycle_through($part) or next;
    $failed++;
    next if $reported{ join ' ', sort @cycle }++;
    print 'FAILED dependency cycle: ', join(' -> ', @cycle, $part), "\n";
    print "          $uses{$cycle[$_]}{$cycle[($_ + 1) % @cycle]}\n" for 0 .. $#cycle;
}
printf "%d passed, %d failed\n", keys(%uses) - $failed, $failed;
exit($failed ? 1 : 0);
