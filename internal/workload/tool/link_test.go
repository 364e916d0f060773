package tool

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var (
	clientAddr = netip.MustParseAddrPort("10.77.0.4:40000")
	nodeAddr   = netip.MustParseAddrPort("10.77.0.1:5432")
)

// replaySegments feeds the segments of one connection to a [linkTracker], and returns the inferred requests as "due
// call done outcome error", with times in ms. The script separates segments by semicolons. Each segment is "ms
// direction flags offset acked payload", where the direction > means from the client, and offsets count from the first
// byte of data.
func replaySegments(t *testing.T, script string) []string {
	t.Helper()
	return replaySegmentsTo(t, nodeAddr, script)
}

func replaySegmentsTo(t *testing.T, nodeAddr netip.AddrPort, script string) (got []string) {
	t.Helper()
	l := newLinkTracker(map[netip.Addr]string{nodeAddr.Addr(): "n1"}, time.Second, func(r request) {
		got = append(got, strings.TrimSpace(fmt.Sprintln(
			r.due.Milliseconds(), r.call.Milliseconds(), r.done.Milliseconds(), r.outcome, r.err)))
	})
	const base = math.MaxUint32 - 3 // base is so high that the sequence numbers wrap around.
	for line := range strings.SplitSeq(script, ";") {
		var ms, offset, acked int
		var direction, flags, payload string
		if n, err := fmt.Sscan(line, &ms, &direction, &flags, &offset, &acked, &payload); n < 5 {
			t.Fatalf("%q: %v", line, err)
		}
		s := segment{
			at: time.Duration(ms) * time.Millisecond, src: clientAddr, dst: nodeAddr, seq: base + uint32(offset),
			ack: base + uint32(acked), size: len(payload), head: []byte(strings.ReplaceAll(payload, "_", " ")),
		}
		for letter, flag := range map[rune]byte{'S': syn, 'A': ack, 'F': fin, 'R': rst} {
			if strings.ContainsRune(flags, letter) {
				s.flags |= flag
			}
		}
		if direction == "<" {
			s.src, s.dst = s.dst, s.src
		}
		l.flushIdleConns(s.at, false)
		l.addSegment(s, direction == ">")
	}
	l.flushIdleConns(5*time.Second, true)
	return got
}

func TestRequestsAndLatenciesAreInferredFromTCPSegments(t *testing.T) {
	const open = "0 > S -1 0; 0 < SA -1 0;"
	const one = open + "10 > A 0 0 a; 12 < A 0 1 b;"
	for _, tt := range []struct {
		name, script string
		want         []string
	}{
		{"two consecutive requests", one + "20 > A 1 1 c; 25 < A 1 2 d", []string{"10 10 12 ok", "20 20 25 ok"}},
		{"request and reply of several segments", open + "10 > A 0 0 a; 11 > A 1 0 b; 12 < A 0 2 c; 15 < A 1 2 d", []string{"10 10 15 ok"}},
		{
			"handshake time is added only to the first request", "0 > S -1 0; 1000 > S -1 0; 1004 < SA -1 0; 1005 > A 0 0 a; 1009 < A 0 1 b;" +
				"1010 > A 1 1 c; 1011 < A 1 2 d", []string{"1 1005 1009 ok", "1010 1010 1011 ok"},
		},
		{"server greeting does not count as a reply", open + "1 < A 0 0 hi; 10 > A 0 2 a; 12 < A 2 1 b", []string{"10 10 12 ok"}},
		{"late unsolicited data does not extend a reply", one + "900 < A 1 1 ping", []string{"10 10 12 ok"}},
		{"request retransmitted", open + "10 > A 0 0 a; 210 > A 0 0 a; 212 < A 0 1 b", []string{"10 10 212 ok"}},
		{
			"reply duplicated", one + "50 < A 0 1 b; 60 > A 1 1 c; 61 < A 0 1 b; 70 < A 1 2 d",
			[]string{"10 10 12 ok", "60 60 70 ok"},
		},
		{
			"lost reply segment", open + "10 > A 0 0 a; 12 < A 1 1 c; 12 > A 1 0; 800 < A 0 1 b; 800 > A 1 2",
			[]string{"10 10 800 ok"},
		},
		{"reply not captured", open + "10 > A 0 0 a; 20 > A 1 1 c; 22 < A 1 2 d", []string{"20 20 22 ok"}},
		{"connection refused", "0 > S -1 0; 1 < RA 0 0", []string{"0 0 1 fail connection refused"}},
		{"never connected", "0 > S -1 0; 1000 > S -1 0", []string{"0 0 1000 fail connection timed out"}},
		{"connection reset before the reply", open + "10 > A 0 0 a; 30 < R 0 0", []string{"10 10 30 unknown connection reset before a reply"}},
		{
			"closed by the node", open + "10 > A 0 0 a; 11 < FA 0 1",
			[]string{"10 10 11 unknown the node closed the connection before a reply"},
		},
		{
			"client closes the connection before the reply", open + "10 > A 0 0 a; 500 > FA 1 0; 600 < A 0 1 b",
			[]string{"10 10 500 unknown the tool closed the connection before a reply"},
		},
		{"client half-closes and still gets the reply", open + "10 > A 0 0 a; 10 > FA 1 0; 15 < FA 0 2 b", []string{"10 10 15 ok"}},
		{"close message from the client is not a request", one + "20 > A 1 1 X; 20 < FA 1 2; 21 > FA 2 2", []string{"10 10 12 ok"}},
		{"request times out before the capture ends", open + "10 > A 0 0 a", []string{"10 10 5000 unknown no reply"}},
		{"request sent just before the capture ends", open + "4900 > A 0 0 a", nil},
		{"HTTP error", open + "1 > A 0 0 GET; 2 < A 0 3 HTTP/1.1_503", []string{"1 1 2 fail HTTP/1.1 503"}},
		{"RESP error", open + "1 > A 0 0 *1; 2 < A 0 2 -READONLY", []string{"1 1 2 fail -READONLY"}},
		{"connection whose handshake was not captured", "10 > A 0 0 a; 12 < A 0 1 b", nil},
	} {
		if d := cmp.Diff(tt.want, replaySegments(t, tt.script)); d != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestQuestionToASentinelIsNoRequest(t *testing.T) {
	const script = "0 > S -1 0; 0 < SA -1 0; 10 > A 0 0 *3; 12 < A 0 2 *2"
	for port, want := range map[uint16]int{6379: 1, 26379: 0} {
		if got := replaySegmentsTo(t, netip.AddrPortFrom(nodeAddr.Addr(), port), script); len(got) != want {
			t.Errorf("port %d: requests %q, want %d", port, got, want)
		}
	}
}

// truncatedFrame returns an IPv4 frame with 1000 bytes of payload, of which two were captured.
func truncatedFrame() []byte {
	b := make([]byte, 14+20+20)
	b[12], b[14], b[14+9], b[34+12], b[34+13] = 8, 0x45, 6, 5<<4, ack
	binary.BigEndian.PutUint16(b[16:], 1040)
	copy(b[26:], clientAddr.Addr().AsSlice())
	copy(b[30:], nodeAddr.Addr().AsSlice())
	binary.BigEndian.PutUint16(b[34:], clientAddr.Port())
	binary.BigEndian.PutUint16(b[36:], nodeAddr.Port())
	return append(b, "hi"...)
}

func TestPacketTruncatedByCaptureIsCountedAtItsFullSize(t *testing.T) {
	s, ok := parseFrame(truncatedFrame())
	if !ok || s.src != clientAddr || s.dst != nodeAddr || s.size != 1000 || string(s.head) != "hi" || s.flags != ack {
		t.Errorf("%+v, %v", s, ok)
	}
}

func FuzzParseFrame(f *testing.F) {
	f.Add(truncatedFrame())
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, ok := parseFrame(b); ok && len(s.head) > s.size {
			t.Errorf("%d bytes captured of %d", len(s.head), s.size)
		} else {
			protocolOfRequest(s.head)
			protocolOfReply(s.head)
		}
	})
}
