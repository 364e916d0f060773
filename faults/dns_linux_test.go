package faults_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/nameserver"
	"brownout/internal/sys/netns"
)

const dnsMeasureTime = 200 * time.Millisecond

// injectAt injects a fault, and returns the function that heals it.
func injectAt(t *testing.T, b faults.Bench, kind string, site faults.Site, d faults.Dose) (heal func()) {
	t.Helper()
	inj, err := b.Candidates(kind)[0].Inject(t.Context(), site, d)
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// queryAsNode sends a DNS query from the node's network namespace, so that it counts as the node's own.
func queryAsNode(t *testing.T, n *cluster.Node, name string) {
	t.Helper()
	conn, err := netns.Dial(t.Context(), n.NetNS(), "udp4", nameserver.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	query, _ := nameserver.EncodeQuery(1, name)
	if _, err := conn.Write(query); err != nil {
		t.Fatal(err)
	}
}

func hasYesVerdict(r measureResult) bool { return r.Yes }

// awaitNoEffect waits until a meter reports that the node made no DNS query that the fault affects. The meter's reason
// must contain why.
func awaitNoEffect(t *testing.T, m faults.Meter, d faults.Dose, why string) {
	t.Helper()
	r := awaitMeasureResult(t, m, d, dnsMeasureTime, func(r measureResult) bool { return r.Yes || strings.Contains(r.Why, why) })
	if r.Yes || run.CauseOf(r.Values) != run.CauseNoAffectedCall {
		t.Errorf("verified %t with %v; want %s", r.Yes, r.Values, run.CauseNoAffectedCall)
	}
}

func TestLiveDNSFaultsWithoutEffectAreNotVerified(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		name, kind          string
		requested, injected faults.Dose
	}{
		{"no delay", "dns.delay", faults.Dose{"add_ns": 5000 * ms}, nil},
		{"much shorter delay", "dns.delay", faults.Dose{"add_ns": 30_000 * ms}, faults.Dose{"add_ns": 50 * ms}},
		{"no error", "dns.error", faults.Dose{}, nil},
		{"half of the requested error rate", "dns.error", faults.Dose{"percent": 90.0}, faults.Dose{"percent": 45.0}},
		{"different error than requested", "dns.error", faults.Dose{"error": "servfail"}, faults.Dose{"error": "nxdomain"}},
		{"name that does not resolve without the fault either", "dns.error", faults.Dose{"error": "nxdomain", "name": "db"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newMeterWithBaseline(t.Context(), t, bench, tt.kind, siteN1, tt.requested)
			if tt.injected != nil {
				defer injectAt(t, bench, tt.kind, siteN1, tt.injected)()
			}
			r := awaitMeasureResult(t, m, tt.requested, 2*dnsMeasureTime, measureResult.isConclusive)
			if r.Yes {
				t.Errorf("verified: %s", r.Why)
			}
		})
	}
	bench.Played = true
	for kind, params := range map[string]faults.Dose{
		"dns.delay": {"name": "n1", "add_ns": 100 * ms}, "dns.error": {"name": "n1"},
	} {
		t.Run(kind+" until the node asks", func(t *testing.T) {
			m := newMeterWithBaseline(t.Context(), t, bench, kind, siteN1, params)
			defer injectAt(t, bench, kind, siteN1, params)()
			awaitNoEffect(t, m, params, "made no DNS query")
			queryAsNode(t, c.Nodes()[0], "client")
			awaitNoEffect(t, m, params, "did not look up n1, only client")
			queryAsNode(t, c.Nodes()[0], "n1")
			awaitMeasureResult(t, m, params, dnsMeasureTime, hasYesVerdict)
			_, answer, _ := m.Healed(t.Context())
			if answer.Yes {
				t.Errorf("healed while it is active: %s", answer.Why)
			}
		})
	}
}

// A node restarts with a new IP address, which the meter must verify. With dns.stale, its name must keep resolving to
// the old address until the heal.
func TestLiveStaleDNSReturnsTheOldAddressOfARestartedNode(t *testing.T) {
	t.Parallel()
	c := startClusterWith(t, 1, nil, withCache, withNewAddresses)
	n := c.Nodes()[0]
	bench := faults.NewBench(faults.Bed{Cluster: c})
	bench.Played = true
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := c.UpdateHosts(hosts); err != nil {
		t.Fatal(err)
	}
	restart := func(node *cluster.Node, injected faults.Dose) measureResult {
		site := faults.Site{Nodes: []string{node.Name()}}
		requested := faults.Dose{"address": "new"}
		m := newMeterWithBaseline(t.Context(), t, bench, "process.kill", site, requested)
		defer injectAt(t, bench, "process.kill", site, injected)()
		return awaitMeasureResult(t, m, requested, dnsMeasureTime, func(r measureResult) bool {
			return r.Yes || strings.Contains(r.Why, "still has the address")
		})
	}
	resolves := func(want fmt.Stringer) {
		t.Run("libc resolves "+want.String(), func(t *testing.T) {
			needs.Host(t, needs.Program("getent"))
			script := "getent hosts cache | grep -w " + want.String()
			if err := n.Step(t.Context(), "lookup", "sh", "-c", script); err != nil {
				t.Error(err)
			}
		})
	}

	stale := newMeterWithBaseline(t.Context(), t, bench, "dns.stale", siteN1, nil)
	heal := injectAt(t, bench, "dns.stale", siteN1, nil)
	if restart(n.Cache(), faults.Dose{}).Yes {
		t.Error("a restart with the same address is verified")
	}
	awaitNoEffect(t, stale, nil, "no matching name got another address")
	if !restart(n.Cache(), faults.Dose{"address": "new"}).Yes {
		t.Fatal("the new address is not verified")
	}
	awaitNoEffect(t, stale, nil, "made no DNS query")
	queryAsNode(t, n, "cache")
	awaitMeasureResult(t, stale, nil, dnsMeasureTime, hasYesVerdict)
	resolves(n.Cache().FirstIP4())
	heal()
	awaitHealed(t, stale)
	resolves(n.Cache().IP4())

	stale = newMeterWithBaseline(t.Context(), t, bench, "dns.stale", siteN1, nil)
	if !restart(n, faults.Dose{"address": "new"}).Yes {
		t.Fatal("the second new address is not verified")
	}
	awaitMeasureResult(t, stale, nil, dnsMeasureTime, func(r measureResult) bool {
		return !r.Yes && strings.Contains(r.Why, "had the current address")
	})
	text, err := os.ReadFile(hosts)
	if err != nil || !strings.Contains(string(text), n.IP4().String()+" n1\n") {
		t.Errorf("the clients' hosts file is %q, %v; want n1 at %s", text, err, n.IP4())
	}
}
