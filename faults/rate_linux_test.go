package faults_test

import (
	"context"
	"net"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
)

// Once a store has filled the queue of a slow link, no further probe arrives before a short fault ends. The meter must
// have sent enough probes by then.
func TestAccuracyBandwidthIsMeasuredBeforeTheStoreFillsTheQueue(t *testing.T) {
	needs.QuietHost(t)
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Links: []faults.Link{{From: "client", To: "n1"}}}
	params := faults.Dose{"limit_bits_per_s": int64(100e3), "queue_bytes": int64(64 << 10)} // drains in 5 s
	node, _ := c.Node("n1")
	conn, err := netns.Dial(t.Context(), c.ClientNetNS(), "udp", net.JoinHostPort(node.IP4().String(), "9"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	meter := newMeterWithBaseline(t.Context(), t, bench, "net.rate", site, params)
	defer injectAt(t, bench, "net.rate", site, params)()

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	go func() {
		const timeForTwoPeriodicProbes = 600 * time.Millisecond
		fault.Sleep(ctx, timeForTwoPeriodicProbes)
		for range 200 {
			_, _ = conn.Write(make([]byte, 1000)) // The port is closed, so a write may report an ICMP error.
		}
	}()
	if r := measureOnce(ctx, t, meter, params); !r.isConclusive() {
		t.Error(r.err)
	}
}
