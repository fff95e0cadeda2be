#!/usr/bin/perl
# Wraps runc, and removes what test machines may not give a container: capabilities that they lack themselves, and an OOM score
# below their own. containerd needs no wrapper, because it has settings for both.
use strict;
use warnings;

my ($known) = `setpriv --dump` =~ /^Capability bounding set: (.*)$/m;
my %own = map { ("CAP_" . uc) => 1 } split /,/, $known // "";
for my $at (0 .. $#ARGV - 1) {
    next if $ARGV[$at] ne "--bundle";
    my $path = "$ARGV[$at + 1]/config.json";
    open my $file, "<", $path or last;
    my $config = do { local $/; <$file> };
    $config =~ s/"oomScoreAdj":\s*-\d+/"oomScoreAdj":0/;
    $config =~ s/"(CAP_\w+)"\s*(,?)/$own{$1} ? "\"$1\"$2" : ""/ge;
    $config =~ s/,(\s*\])/$1/g;
    open $file, ">", $path or last;
    print $file $config;
    close $file;
}
exec "/usr/sbin/runc", @ARGV;
