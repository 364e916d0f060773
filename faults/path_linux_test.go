package faults_test

import (
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/wire"
)

func TestLiveNetworkProbeMeasuresEachDirectionOfALinkSeparately(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	needs.Supported(t, c.Switch().Prepare(t.Context()))
	n1, _ := c.Node("n1")
	n2, _ := c.Node("n2")
	at := faults.Places{"n1": {Index: 0, NetNS: n1.NetNS()}, "n2": {Index: 1, NetNS: n2.NetNS()}}
	const delay = 20 * time.Millisecond
	if err := c.Switch().Impair(t.Context(), 0, 1, wire.Impairment{Delay: delay, RateBitsPerSec: 20e6}); err != nil {
		t.Fatal(err)
	}
	paths, err := faults.ProbePath(t.Context(), at, "n1", "n2",
		faults.PathOptions{Ping: 500 * time.Millisecond, Goodput: 600 * time.Millisecond})
	if err != nil || len(paths) != 2 {
		t.Fatal(paths, err)
	}
	t.Logf("%+v", paths)
	there, back := paths[0], paths[1]
	if there.Sent == 0 || there.Lost > 0 || there.Min < int64(delay) || back.Lost > 0 || back.Min >= int64(delay) {
		t.Errorf("probes: %+v and %+v", there, back)
	}
	if there.Goodput <= 0 || there.Goodput > 2*20e6 || back.Goodput <= 0 {
		t.Errorf("goodput %.0f and %.0f bit/s, want some in both directions, and the first limited", there.Goodput,
			back.Goodput)
	}
	if _, err := faults.ProbePath(t.Context(), at, "n1", "n3", faults.PathOptions{Ping: time.Millisecond}); err == nil {
		t.Error("a place that there is not was probed")
	}
}

// If a link drops all packets, ProbePath must report that as its result instead of returning an error.
func TestLiveNetworkProbeReportsTotalPacketLossOnAPartitionedLink(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	n1, _ := c.Node("n1")
	n2, _ := c.Node("n2")
	at := faults.Places{"n1": {Index: 0, NetNS: n1.NetNS()}, "n2": {Index: 1, NetNS: n2.NetNS()}}
	if err := c.Switch().Impair(t.Context(), 0, 1, wire.Impairment{Partition: true}); err != nil {
		t.Fatal(err)
	}
	paths, err := faults.ProbePath(t.Context(), at, "n1", "n2",
		faults.PathOptions{Ping: 300 * time.Millisecond, Goodput: 300 * time.Millisecond})
	if err != nil || len(paths) != 2 {
		t.Fatal(paths, err)
	}
	there, back := paths[0], paths[1]
	if there.Sent == 0 || there.Lost != there.Sent || back.Sent == 0 || back.Lost > 0 {
		t.Errorf("probes: %+v and %+v", there, back)
	}
	for _, p := range paths { // TCP needs both directions
		if p.Goodput != 0 || p.Unmeasured == "" {
			t.Errorf("%s to %s: goodput %.0f bit/s, why %q", p.From, p.To, p.Goodput, p.Unmeasured)
		}
	}
}
