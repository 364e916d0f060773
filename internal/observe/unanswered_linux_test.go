package observe

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/sys/tcpdiag"
)

func TestUnansweredRequestIsInferredFromTCPSegmentCountsAndTimes(t *testing.T) {
	for _, tt := range []struct {
		name                string
		in, out             uint32
		received, sent, ack time.Duration
		want                bool
	}{
		{"connection without any data", 0, 0, 90, 90, 90, false},
		{"first request is unanswered", 2, 0, 90, 90, 10, true},
		{"later request is unanswered", 5, 9, 80, 90, 80, true},
		{"request was answered", 9, 5, 90, 80, 80, false},
		{"request answered within one kernel tick", 5, 5, 90, 90, 90, false},
		{"two segments answered within a tick", 6, 5, 90, 90, 50, false},
		{"sent within a tick of the previous reply", 6, 5, 90, 90, 90, true},
	} {
		c := tcpdiag.Conn{
			SegmentsIn: tt.in, Segments: tt.out, LastReceived: tt.received, LastSent: tt.sent, LastAck: tt.ack,
		}
		if got := owesReply(c); got != tt.want {
			t.Errorf("%s: %v", tt.name, got)
		}
	}
}

func TestUnansweredRequestIsBlamedOnAPeerCalledAtTheSameTime(t *testing.T) {
	peer := netip.MustParseAddrPort("10.0.0.2:80")
	got := pairWithCalls([]tcpdiag.Conn{{LastReceived: 5e9}, {LastReceived: 9e9}},
		[]tcpdiag.Conn{{LastSent: 1e9}, {LastSent: 8.99e9, Remote: peer}, {LastSent: 60e9}})
	if want := []diagnose.UnansweredRequest{{Age: 9e9, Peer: peer.String()}, {Age: 5e9}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTCPRequestIsListedAsUnansweredOnlyUntilTheServerReplies(t *testing.T) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	client := must(net.Dial("tcp", l.Addr().String()))
	defer client.Close()
	server := must(l.Accept())
	defer server.Close()
	self := &Process{memberPids: []int{os.Getpid()}}
	p := newPathMeter([]*Process{self}, nil)
	defer p.close()
	found := func(age time.Duration) bool {
		return slices.ContainsFunc(p.findUnansweredRequests(age)[self], func(u diagnose.UnansweredRequest) bool {
			return int(u.Port) == l.Addr().(*net.TCPAddr).Port
		})
	}
	must(client.Write([]byte{1}))
	must(server.Read([]byte{0}))
	for end := time.Now().Add(20 * time.Second); !found(50 * time.Millisecond); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the request was not found")
		}
	}
	if found(time.Hour) {
		t.Error("the request is an hour old")
	}
	must(server.Write([]byte{1}))
	must(client.Read([]byte{0}))
	if found(0) {
		t.Error("the request is unanswered after its reply")
	}
}
