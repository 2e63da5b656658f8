#!/usr/bin/perl
# Runs initdb once for each set of options, and copies its result for later calls: initdb.pl CACHE INITDB OPTION...
# Each copy gets its own system identifier. Calls that this script does not understand go to initdb.
use strict;
use warnings;
use Digest::MD5 'md5_hex';
use Time::HiRes 'gettimeofday';

my ($cache, $initdb, @options) = @ARGV;
my ($data, @key);
for (my $i = 0; $i < @options; $i++) {
    local $_ = $options[$i];
    if (/^(-D|--pgdata)$/) { $data = $options[++$i] }
    elsif (/^--pgdata=(.*)/s) { $data = $1 }
    # The agent gives initdb a random password, which it replaces before any client can connect.
    elsif (/^--pwfile=(.*)/s && -f $1) { push @key, contents($1) =~ s/^[0-9A-F]{64}$/random/r }
    elsif (/^(-[XSV?]|--(waldir|sync-only|version|help|pwfile))/) { exec $initdb, @options }
    else { push @key, $_ }
}
exec $initdb, @options if !defined $data || (-e $data && !is_empty($data));

my $template = "$cache/" . md5_hex(join "\0", $initdb, $>, @key, map { "$_=$ENV{$_}" } sort grep { /^(LANG|LC_\w+|TZ)$/ } keys %ENV);
if (!-d $template) {
    exit 1 if system($initdb, @options) != 0;
    system('rm', '-rf', "$template.$$") unless system('cp', '-a', $data, "$template.$$") == 0 && rename "$template.$$", $template;
    exit 0;
}
exit 1 if system('mkdir', '-p', $data) != 0 || system('cp', '-rT', '--preserve=mode', $template, $data) != 0;

# The identifier is the first field of pg_control, and follows the page header of each WAL segment.
my ($seconds, $microseconds) = gettimeofday;
my $identifier = pack 'Q', $seconds << 32 | $microseconds << 12 | $$ & 0xFFF;
my $control = contents("$data/global/pg_control");
my $checksum_at = (grep { crc32c(substr $control, 0, $_) eq substr $control, $_, 4 } map { 4 * $_ } 64 .. 96)[0] // die "pg_control has no checksum";
substr($control, 0, 8) = $identifier;
substr($control, $checksum_at, 4) = crc32c(substr $control, 0, $checksum_at);
overwrite("$data/global/pg_control", 0, $control);
opendir my $wal, "$data/pg_wal" or die "$data/pg_wal: $!";
overwrite("$data/pg_wal/$_", 24, $identifier) for grep { /^[0-9A-F]{24}$/ } readdir $wal;

sub is_empty {
    opendir my $directory, $_[0] or return 0;
    return !grep { !/^\.\.?$/ } readdir $directory;
}

sub contents {
    open my $file, '<:raw', $_[0] or die "$_[0]: $!";
    local $/;
    return scalar <$file>;
}

sub overwrite {
    my ($path, $offset, $bytes) = @_;
    open my $file, '+<:raw', $path or die "$path: $!";
    seek $file, $offset, 0;
    print $file $bytes;
    close $file or die "$path: $!";
}

sub crc32c {
    my $crc = 0xFFFFFFFF;
    for my $byte (unpack 'C*', $_[0]) {
        $crc ^= $byte;
        $crc = $crc >> 1 ^ ($crc & 1) * 0x82F63B78 for 1 .. 8;
    }
    return pack 'L', $crc ^ 0xFFFFFFFF;
}
