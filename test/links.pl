#!/usr/bin/perl
# Fails if a link in a Markdown file leads nowhere, if any file names a page of the manual that does not exist, or if
# the manual's index lacks a page. It also refuses a command that fails on a supported system. Run it from the root of the tree.
use strict;
use warnings;
use File::Basename qw(dirname);
use File::Find qw(find);

my (@files, @problems);

sub read_file {
    my ($path) = @_;
    open my $in, '<', $path or die "$path: $!\n";
    local $/;
    return scalar <$in>;
}

sub prose_of {
    return read_file(@_) =~ s/^```.*?^```//gmsr;
}

sub has_heading {
    my ($path, $anchor) = @_;
    return grep { lc(s/[^\w -]//gr) =~ tr/ /-/r eq $anchor } prose_of($path) =~ /^#+ (.+)/gm;
}

find({ no_chdir => 1, wanted => sub { push @files, $_ if -f && !m{^test/data/} && -T } }, grep { $_ ne 'build' } glob '*');
my $index = read_file('docs/README.md');
for my $path (sort @files) {
    push @problems, map {"$path: there is no page $_"} grep { !-f } read_file($path) =~ m{\b(docs/[\w/-]+\.md)}g;
    push @problems, "$path: Ubuntu 26.04's install cannot replace a file from a pipe; use umask and cat"
        if $path =~ m{^(docs/|deploy/|README)} && read_file($path) =~ m{\binstall -[^|\n]*(/dev/stdin|/dev/fd/|<\()};
    next unless $path =~ /\.md$/;
    push @problems, "docs/README.md: add a link to $1" if $path =~ m{^docs/(?!README)(.+)} && index($index, "($1)") < 0;
    for my $link (prose_of($path) =~ /\]\((?!https?:)([^)\s]+)\)/g) {
        my ($file, $anchor) = split /#/, $link;
        my $target = $file eq '' ? $path : dirname($path) . "/$file";
        push @problems, "$path: the link $link leads nowhere" unless -e $target && (!$anchor || has_heading($target, $anchor));
    }
}
print "$_\n" for @problems;
exit(@problems ? 1 : 0);
