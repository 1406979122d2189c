"""Records the packets on the test's own bridge."""
import socket
import struct

ALL_PROTOCOLS, SOL_PACKET, PACKET_STATISTICS, SO_RCVBUFFORCE = 3, 263, 6, 33
BUFFER_BYTES = 256 << 20


class Capture:
    """The kernel keeps the frames until they are read."""

    def __init__(self) -> None:
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_PROTOCOLS))
        self.socket.setblocking(False)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_BYTES)
        self.frames: list[bytes] = []

    def find(self, text: str) -> set[str]:
        """Returns the pairs of addresses between which the text has passed."""
        try:
            while True:
                self.frames.append(self.socket.recv(1 << 17))
        except BlockingIOError:
            _, dropped = struct.unpack("II", self.socket.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
        if dropped:
            raise OverflowError(f"the capture has missed {dropped} frames")
        return {" and ".join(sorted(map(socket.inet_ntoa, (frame[26:30], frame[30:34]))))
                for frame in self.frames if text.encode() in frame}
