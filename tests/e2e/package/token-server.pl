#!/usr/bin/perl
# A server for the tests of checks. Usage: token-server PORT FILE [QUIRK]
# It accepts the comma-separated values of TOKEN and SECOND in FILE, and reads FILE again at SIGHUP.
# It logs each decision, and has one child process.
use strict;
use warnings;
use IO::Socket::INET;

my ($port, $path, $quirk) = (@ARGV, '');
my (@primary, @secondary);
my $secondary_hits = 0;
$| = 1;

sub load {
    open my $file, '<', $path or die "$path: $!";
    my %settings = map { /^(\w+)=(.*)/ } <$file>;
    # Like a server that keeps its password in a database after its first start.
    return if $quirk eq 'keeps-first' && @primary;
    @primary = split /,/, $settings{TOKEN};
    @secondary = grep { $_ ne '' || $quirk eq 'accepts-empty' } $settings{SECOND} // ();
}

sub answer {
    my ($request) = @_;
    return -e "$path.no-metrics" ? 503 : (200, "second_hits_total $secondary_hits\n") if $request =~ m{^GET /metrics};
    return 200 if $request =~ m{^GET /health};
    return 405 if $quirk eq 'post-only' && $request !~ /^POST /;
    my $token = $request =~ /^X-Token: (\S+)/mi ? $1 : '';
    my $is_primary = grep { $_ eq $token } @primary;
    my $is_secondary = !$is_primary && grep { $_ eq $token } @secondary;
    $secondary_hits += 1 if $is_secondary;
    print $is_primary || $is_secondary ? "accepted\n" : "rejected\n";
    return $is_primary || $is_secondary ? 200 : 401;
}

load();
$SIG{HUP} = { 'ignores-reload' => 'IGNORE', 'dies-at-reload' => 'DEFAULT' }->{$quirk} // sub { load() unless -e "$path.no-reload" };
$SIG{PIPE} = 'IGNORE';
$SIG{USR1} = sub { $secondary_hits = 0 };
exec 'sleep', '7200' if fork() == 0;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$port", Listen => 16, ReuseAddr => 1) or die "$port: $!";
while (time - $^T < 7200) {
    my $client = $server->accept or next;
    sysread $client, my $request, 4096;
    my ($status, $body) = (answer($request // ''), '');
    print $client "HTTP/1.0 $status X\r\n\r\n$body";
}
