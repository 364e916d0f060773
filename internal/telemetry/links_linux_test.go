package telemetry

import (
	"net/netip"
	"os"
	"strconv"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/run/runtest"
)

// loopbackEndpoints returns endpoints with loopback addresses in the test's own network namespace.
func loopbackEndpoints(t *testing.T, names ...string) []LinkEndpoint {
	t.Helper()
	needs.Host(t, needs.Root)
	ns, err := os.Open("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ns.Close() })
	var endpoints []LinkEndpoint
	for i, name := range names {
		endpoints = append(endpoints, LinkEndpoint{name, ns, netip.AddrFrom4([4]byte{127, 0, 0, byte(i + 1)})})
	}
	return endpoints
}

func openLinks(t *testing.T, endpoints []LinkEndpoint) *LinkProber {
	t.Helper()
	l, err := NewLinkProber(endpoints)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestLinkDelayIsMeasuredBetweenEveryPairOfEndpoints(t *testing.T) {
	l := openLinks(t, loopbackEndpoints(t, "n1", "client", "cache"))
	l.exchangeProbes() // on loopback, probes are delivered before the send returns
	l.exchangeProbes()
	all := map[string]float64{}
	for i, b := range l.endpoints {
		v := l.metrics(i)
		for _, other := range l.endpoints {
			if other.Name == b.Name {
				continue
			}
			took, ok := v[run.MetricName(run.LinkProbeLatency, other.Name)]
			if !ok || took <= 0 || took > float64(time.Second) ||
				v[run.MetricName(run.LinkProbesSent, other.Name)] != 2 ||
				v[run.MetricName(run.LinkProbesArrived, other.Name)] != 1 {
				t.Errorf("%s to %s: %v", b.Name, other.Name, v)
			}
		}
		if len(v) != 6 {
			t.Errorf("%s tells %v", b.Name, v)
		}
		for name, x := range v {
			all[name] = x
		}
	}
	runtest.CheckMetricNames(t, run.LinkSource, all)
}

func TestLinkDelayMetricIsOmittedAfterLostProbePacket(t *testing.T) {
	l := openLinks(t, loopbackEndpoints(t, "n1", "n2"))
	l.exchangeProbes()
	l.sockets[1].Receive(func([]byte, time.Duration) {}) // discard the probe, as if it were lost
	l.exchangeProbes()
	v := l.metrics(0)
	if _, ok := v["to_n2_ns"]; ok || v["to_n2_sent"] != 2 || v["to_n2_arrived"] != 0 {
		t.Errorf("after a lost packet: %v", v)
	}
}

func TestLinksOfLargeClusterAreProbedInRotation(t *testing.T) {
	names := make([]string, 26)
	for i := range names {
		names[i] = "n" + string(rune('1'+i%9))
	}
	l := openLinks(t, loopbackEndpoints(t, names...))
	const rounds = 13 // 13 rounds of 100 probes cover each of the 650 links twice
	for range rounds {
		l.exchangeProbes()
	}
	for _, k := range l.links {
		if k.sent != 2 {
			t.Fatalf("%d packets in %d rounds on a link, want 2", int(k.sent), rounds)
		}
	}
}

func TestNumberOfLinksProbedAtOnceIsBoundedInLargeCluster(t *testing.T) {
	names := make([]string, 26)
	for i := range names {
		names[i] = "n" + strconv.Itoa(i+1)
	}
	l := openLinks(t, loopbackEndpoints(t, names...))
	l.exchangeProbes()
	l.exchangeProbes()
	values := 0
	for i := range names {
		values += len(l.metrics(i))
	}
	if values != 3*maxProbesPerRound {
		t.Errorf("a round has %d values, want three for each of %d packets", values, maxProbesPerRound)
	}
}
