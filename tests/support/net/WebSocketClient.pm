# The WebSocket handshake, for the Perl in shell tests: perl -I"$support_dir/net" -MWebSocketClient.
package WebSocketClient;
use strict;
use warnings;
use Exporter 'import';
use IO::Socket::INET;

our @EXPORT = 'open_websocket';

# open_websocket(ADDRESS, QUERY, HEADER…): requests an upgrade, and returns the socket and the head of the response,
# whatever its status. QUERY is empty or begins with "&". The headers must include Host.
sub open_websocket {
    my ($address, $query, @headers) = @_;
    my $socket = IO::Socket::INET->new($address) or die "connect: $!";
    print $socket join "\r\n", "GET /socket/websocket?vsn=2.0.0$query HTTP/1.1", @headers, "Connection: Upgrade",
        "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==", "\r\n";
    local $/ = "\r\n\r\n";
    return ($socket, scalar <$socket>);
}

1;
