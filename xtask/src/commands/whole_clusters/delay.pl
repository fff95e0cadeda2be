# A ProxyCommand for ssh that adds a delay to each round trip, also on kernels without netem. It does not limit the bandwidth.
# Arguments: the host, the port, and the delay in milliseconds.
use v5.36;
use IO::Select;
use IO::Socket::INET;
use Socket qw(IPPROTO_TCP TCP_NODELAY SHUT_WR);
use Time::HiRes qw(sleep time);

my ($host, $port, $milliseconds) = @ARGV;
my $one_way = $milliseconds / 2000;

# Copies until the input ends. Each piece is held back from the moment of its arrival.
sub relay ($from, $to) {
    my $input = IO::Select->new($from);
    my @queue;
    while ($input->count || @queue) {
        my $wait = @queue ? $queue[0]{due} - time : undef;
        if (defined $wait && $wait <= 0) {
            print {$to} shift(@queue)->{bytes} or return;
            $to->flush;
        } elsif (!$input->count) {
            sleep $wait;
        } elsif ($input->can_read($wait)) {
            my $bytes;
            if (sysread $from, $bytes, 1 << 16) { push @queue, { due => time + $one_way, bytes => $bytes } }
            else { $input->remove($from) }
        }
    }
}

# TCP's handshake takes a round trip.
sleep 2 * $one_way;
my $socket = IO::Socket::INET->new(PeerHost => $host, PeerPort => $port) or die "ssh: connect to host $host port $port: $!\n";
$socket->setsockopt(IPPROTO_TCP, TCP_NODELAY, 1);
if (fork // die "fork: $!\n") {
    relay($socket, \*STDOUT);
} else {
    close STDOUT;
    relay(\*STDIN, $socket);
    $socket->shutdown(SHUT_WR);
}
