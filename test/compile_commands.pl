#!/usr/bin/perl
# Prints a compilation database. The arguments are the compiler and its flags, and standard input names the sources.
use strict;
use warnings;
use Cwd qw(getcwd);
use JSON::PP;

chomp(my @sources = <STDIN>);
my $json = JSON::PP->new->canonical;
my @entries = map { $json->encode({ directory => getcwd(), file => $_, arguments => [ @ARGV, '-c', $_ ] }) } @sources;
print "[\n", join(",\n", @entries), "\n]\n";
