# Like daemon.py, with one process for each request. Usage: daemon.pl VARIABLE PORT PEER_PORT
use strict;
use IO::Socket::INET;

my ($variable, $port, $peer_port) = @ARGV;
my $token = $ENV{$variable};
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$port", Listen => 64, ReuseAddr => 1) or die $!;
$SIG{CHLD} = 'IGNORE';
$/ = "\r\n\r\n";
while (my $client = $server->accept) {
    next if fork;
    close $server;
    my $head = <$client> // exit;
    my $status = $head =~ /^X-Node-Token: \Q$token\E\r$/m ? 200 : 401;
    if ($status == 200 && $head =~ m{^GET /relay }) {
        my $peer = IO::Socket::INET->new("127.0.0.1:$peer_port") or die $!;
        print $peer "GET /nodes HTTP/1.0\r\nUser-Agent: node-daemon/1\r\nX-Node-Token: $token\r\n\r\n";
        ($status) = <$peer> =~ / (\d+)/;
    }
    print $client "HTTP/1.0 $status Done\r\n\r\n", getppid;
    exit;
}
