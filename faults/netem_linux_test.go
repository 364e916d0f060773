package faults_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"brownout/cluster/network"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/sys/netns"
	"brownout/internal/wire"
)

var needsNetem = needs.Need{Name: "netem", Probe: func() error {
	_, err := network.ProbeNetem(context.Background())
	return err
}}

func TestLiveNetemFaultsOnSelectedTrafficTakeEffect(t *testing.T) {
	t.Parallel()
	checkNetemOnSelectedTraffic(t, showsEffect)
}

func TestAccuracyNetemFaultsOnSelectedTrafficAreVerified(t *testing.T) {
	needs.QuietHost(t)
	checkNetemOnSelectedTraffic(t, withinTolerance)
}

func checkNetemOnSelectedTraffic(t *testing.T, accept criterion) {
	needs.Host(t, needs.Root, needsNetem)
	c := startCluster(t, 2)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	verifyTogether(t, bench, clientToFirstNode, accept,
		filteredFault{"net.loss", "netem", faults.Dose{"percent": 30.0, "port": "6379", "protocol": "tcp"}, ""},
		filteredFault{"net.delay", "netem", faults.Dose{"add_ns": 200 * ms, "port": "6379"}, ""})
}

// On one pair of endpoints, a partition takes precedence over netem, and healing the partition leaves netem in place.
// netem and the userspace link emulator exclude each other.
func TestLiveNetemCoexistsWithPartitionButNotWithLinkEmulator(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needsNetem)
	c := startCluster(t, 2)
	s := c.Switch()
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	delay := wire.Impairment{Delay: 10 * time.Millisecond}
	must(s.Emulate(ctx, 0, 1, delay))
	if err := s.Impair(ctx, 0, 1, wire.Impairment{Loss: 0.5}); err == nil {
		t.Error("the wire took a pair that netem has")
	}
	must(s.Impair(ctx, 1, 0, delay)) // the opposite direction is a separate pair
	if err := s.Emulate(ctx, 1, 0, delay); err == nil {
		t.Error("netem took a pair that the wire has")
	}
	must(s.Impair(ctx, 0, 1, wire.Impairment{Partition: true}))
	must(s.Emulate(ctx, 0, 1, wire.Impairment{Delay: 30 * time.Millisecond}))
	must(s.Impair(ctx, 0, 1, wire.Impairment{}))
	before, err := s.Counters(0, 1)
	must(err)
	if got := s.Emulated(0, 1); got.Delay != 30*time.Millisecond {
		t.Errorf("after a partition, %+v is in force", got)
	}
	n1, _ := c.Node("n1")
	n2, _ := c.Node("n2")
	conn, err := netns.Dial(ctx, n1.NetNS(), "tcp", net.JoinHostPort(n2.IP4().String(), "6379"))
	must(err)
	conn.Close()
	after, err := s.Counters(0, 1)
	must(err)
	if after.Wired == before.Wired {
		t.Error("after a partition, frames go past netem")
	}
	must(s.Emulate(ctx, 0, 1, wire.Impairment{}))
	for _, bad := range []wire.Impairment{
		{Partition: true},
		{Delay: 5 * time.Millisecond, Jitter: time.Millisecond, Ordered: true},
		{Delay: 5 * time.Millisecond, Jitter: time.Millisecond, Corr: 0.5},
		{Loss: 0.1, Duplicate: 0.1},
		{LossEvery: 3},
		{LossFirst: 3},
		{Trace: wire.EncodeTrace([]time.Duration{time.Millisecond})},
		{Delay: time.Millisecond, Reorder: 0.1, RateBitsPerSec: 1e6},
	} {
		if err := s.Emulate(ctx, 0, 1, bad); !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("Emulate(%+v) = %v, want unsupported", bad, err)
		}
	}
}
