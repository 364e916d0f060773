package requests

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	tp "brownout/internal/sys/tracepoint"
)

func http2Frame(kind, flags byte, stream uint32, size int) []byte {
	header := binary.BigEndian.AppendUint32([]byte{byte(size >> 16), byte(size >> 8), byte(size), kind, flags}, stream)
	return append(header, bytes.Repeat([]byte{0xee}, size)...)
}

// The messages cross one connection in the order of the table. The kernel must describe each in the same way at both
// ends.
func TestKernelDescribesHTTP2FramesAndTLSRecords(t *testing.T) {
	needs.Host(t, needs.Root)
	events, err := tp.OpenEvents()
	needs.Supported(t, err)
	defer events.Close()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	client := must(net.Dial("tcp", listener.Addr().String()))
	defer client.Close()
	server := must(listener.Accept())
	defer server.Close()
	port := listener.Addr().(*net.TCPAddr).AddrPort().Port()
	must(0, events.Add(0, os.Getpid()))

	const (
		data, headers, reset, ping, windowUpdate = 0, 1, 3, 6, 8
		endStream                                = 1
		control                                  = tp.FramesOfHTTP2
		message                                  = control | tp.FramesOfMessage
		body                                     = message | tp.FramesOfBody
	)
	lastFrame := http2Frame(data, endStream, 7, 100)
	for _, tt := range []struct {
		name    string
		from    net.Conn
		parts   net.Buffers
		frames  tp.Frames
		records [2]uint16
	}{
		{name: "Redis", from: server, parts: net.Buffers{[]byte("$10\r\n0123456789\r\n")}},
		{name: "MySQL", from: client, parts: net.Buffers{[]byte("\x09\x00\x00\x00\x03SELECT 1")}},
		{
			name: "ZooKeeper", from: client,
			parts: net.Buffers{[]byte("\x00\x00\x00\x08\xff\xff\xff\xfe\x00\x00\x00\x0b")},
		},
		{
			name: "TLS", from: client, records: [2]uint16{2, 1},
			parts: net.Buffers{[]byte("\x17\x03\x03\x00\x02ab\x17\x03\x03\x00\x01c")},
		},
		{
			name: "control frames", from: server, frames: control,
			parts: net.Buffers{http2Frame(windowUpdate, 0, 0, 4), http2Frame(ping, 0, 0, 8)},
		},
		{
			name: "request", from: client, frames: body | tp.FramesOpenCall,
			parts: net.Buffers{http2Frame(headers, 4, 7, 20), http2Frame(data, endStream, 7, 5)},
		},
		{name: "early headers", from: server, frames: message, parts: net.Buffers{http2Frame(headers, 4, 7, 4)}},
		{name: "start of the last frame", from: server, frames: body, parts: net.Buffers{lastFrame[:50]}},
		{
			name: "end of the last frame", from: server, frames: body | tp.FramesEndCall,
			parts: net.Buffers{lastFrame[50:]},
		},
		{
			name: "reply to an older call", from: server, frames: message | tp.FramesOfOtherCall,
			parts: net.Buffers{http2Frame(data, 0, 3, 5)},
		},
		{
			name: "reset", from: client, frames: control | tp.FramesEndCall,
			parts: net.Buffers{http2Frame(reset, 0, 7, 4)},
		},
		{
			name: "no frame", from: client, frames: control | tp.FramesUnparsed,
			parts: net.Buffers{[]byte("not a frame")},
		},
	} {
		must(0, events.DrainAndRefillBudget(func(*tp.Event) {}))
		size := must(tt.parts.WriteTo(tt.from))
		to := map[net.Conn]net.Conn{client: server, server: client}[tt.from]
		must(io.ReadFull(to, make([]byte, size)))
		var kinds []tp.Kind
		check := func(e *tp.Event) {
			if (e.Kind != tp.Wrote && e.Kind != tp.Received) || (e.LocalPort != port && e.RemotePort != port) {
				return
			}
			kinds = append(kinds, e.Kind)
			if e.Frames != tt.frames || e.RecordLengths != tt.records {
				t.Errorf("%s, event kind %d: got %08b and %v, want %08b and %v",
					tt.name, e.Kind, e.Frames, e.RecordLengths, tt.frames, tt.records)
			}
		}
		// An event that another CPU is still writing holds back the later ones.
		for start := time.Now(); len(kinds) < 2 && time.Since(start) < 10*time.Second; {
			events.Drain(check)
		}
		if !slices.Equal(kinds, []tp.Kind{tp.Wrote, tp.Received}) {
			t.Errorf("%s: got events of the kinds %v, want a write and a read", tt.name, kinds)
		}
	}
}
