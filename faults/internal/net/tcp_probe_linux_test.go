package net

import (
	"testing"
	"time"

	"brownout/internal/sys/netns"
	"brownout/internal/sys/netns/netnstest"
)

// A reset can abort a dial after its handshake, which leaves a dead connection in the listener's queue. A probe with a
// fixed port must not take it for the other end of its next connection, which has the same addresses.
func TestProbeWithAFixedPortSkipsAnEarlierConnectionThatWasReset(t *testing.T) {
	ns := netnstest.Loopback(t)
	listener, err := netns.ListenProbe(t.Context(), ns, "tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	const port = 6379
	probe := &tcpProbe{ns: ns, port: port, listener: listener, dialTimeout: time.Minute}
	defer probe.close()
	earlier, err := netns.DialProbeFrom(t.Context(), ns, port, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	earlier.Close() // This sends a reset.

	near, far, err := probe.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	defer far.Close()
	if _, err := near.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	if _, err := far.Read(make([]byte, 1)); err != nil {
		t.Errorf("the two ends do not belong to one connection: %v", err)
	}
}
