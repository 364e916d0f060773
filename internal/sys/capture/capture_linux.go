package capture

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

// A Frame is a captured Ethernet frame.
type Frame struct {
	At       time.Duration // capture time on CLOCK_REALTIME
	Outgoing bool          // true if the namespace sent the frame, false if it received it
	Data     []byte        // the captured bytes; valid only during the callback of [Socket.Read]
	// Length is the frame's size in bytes, which exceeds len(Data) if the frame did not fit in the read buffer.
	Length int
}

// A Socket captures the frames of one device, in both directions.
type Socket struct {
	fd         int
	buf        []byte
	controlBuf []byte
	lostFrames uint64
}

const (
	recvBufferSize = 16 << 20
	maxFrameSize   = 70 << 10 // large enough for a GSO super-packet and its headers
)

// Open starts capturing the frames of a device in the network namespace ns.
func Open(ns *os.File, device string) (*Socket, error) {
	s := &Socket{fd: -1, buf: make([]byte, maxFrameSize), controlBuf: make([]byte, 128)}
	err := netns.Do(ns, func() (err error) {
		dev, err := net.InterfaceByName(device)
		if err != nil {
			return err
		}
		allProtocols := binary.NativeEndian.Uint16([]byte{unix.ETH_P_ALL >> 8, unix.ETH_P_ALL & 0xff})
		// With protocol 0, the socket receives nothing until it is bound to its device.
		s.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return err
		}
		err = errors.Join(
			unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, recvBufferSize),
			unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
			unix.Bind(s.fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: dev.Index}),
		)
		if err != nil {
			unix.Close(s.fd)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", device, err)
	}
	return s, nil
}

// maxFramesPerRead limits the frames that one Read returns, so that Read ends even if frames arrive faster than they
// are read. It is more than the receive buffer holds.
const maxFramesPerRead = 1 << 16

// Read calls f for each frame captured since the last call. It does not block.
func (s *Socket) Read(f func(Frame)) error {
	for range maxFramesPerRead {
		n, oobn, _, from, err := unix.Recvmsg(s.fd, s.buf, s.controlBuf, unix.MSG_DONTWAIT|unix.MSG_TRUNC)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return nil
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return fmt.Errorf("listen: %w", err)
		}
		fr := Frame{At: parseTimestamp(s.controlBuf[:oobn]), Data: s.buf[:min(n, len(s.buf))], Length: n}
		if ll, ok := from.(*unix.SockaddrLinklayer); ok {
			fr.Outgoing = ll.Pkttype == unix.PACKET_OUTGOING
		}
		f(fr)
	}
	return nil
}

// parseTimestamp returns the SO_TIMESTAMPNS timestamp in the control messages oob, or the current time if there is
// none.
func parseTimestamp(oob []byte) time.Duration {
	for len(oob) > 0 {
		h, data, rest, err := unix.ParseOneSocketControlMessage(oob)
		if err != nil {
			break
		}
		if h.Level == unix.SOL_SOCKET && h.Type == unix.SO_TIMESTAMPNS && len(data) >= 16 {
			n := binary.NativeEndian
			return time.Duration(n.Uint64(data))*time.Second + time.Duration(n.Uint64(data[8:]))
		}
		oob = rest
	}
	return time.Duration(time.Now().UnixNano())
}

// Lost returns the number of frames dropped because the buffer was full.
func (s *Socket) Lost() uint64 {
	if st, err := unix.GetsockoptTpacketStats(s.fd, unix.SOL_PACKET, unix.PACKET_STATISTICS); err == nil {
		s.lostFrames += uint64(st.Drops) // the kernel resets its counter on each read
	}
	return s.lostFrames
}

// Close stops the capture.
func (s *Socket) Close() error { return unix.Close(s.fd) }
