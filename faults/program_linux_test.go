package faults_test

import (
	"context"
	"encoding/json"
	"math"
	"net"
	"net/http"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/kvserver"
)

// adminGet sends a GET request to a node's admin socket, and decodes the JSON response into out.
func adminGet(t *testing.T, n *cluster.Node, path string, out any) {
	t.Helper()
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", n.Admin())
	}}}
	resp, err := c.Get("http://node" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		t.Fatal(err)
	}
}

// Killing a node must not heal the faults that were injected through its admin socket: they must also apply to the
// restarted process.
func TestLiveFaultsInjectedByAdminSocketSurviveAProcessRestart(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	n := c.Nodes()[0]
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Nodes: []string{n.Name()}}
	inject := func(kind, provider string, d faults.Dose) faults.Injection {
		t.Helper()
		inj, err := bench.Source(kind, provider).Inject(t.Context(), site, d)
		if err != nil {
			t.Fatal(err)
		}
		return inj
	}
	clockOffset := func() time.Duration {
		var now kvserver.Clocks
		adminGet(t, n, "/clock", &now)
		return time.Duration(now.WallNS - time.Now().UnixNano())
	}
	heal := func(inj faults.Injection) {
		t.Helper()
		if err := inj.Heal(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	clock := inject("clock.skew", "agent", faults.Dose{"rate": 900.0})
	storm := inject("gc.storm", "agent", faults.Dose{"heap_bytes": int64(8 << 20), "gogc": int64(7)})
	var gained time.Duration
	for ; gained < 2*time.Second; time.Sleep(10 * time.Millisecond) {
		gained = clockOffset()
	}
	heal(inject("process.kill", "signal", faults.Dose{}))
	up := time.Now()
	if err := n.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	earliest := time.Now().Add(gained + 9*time.Since(up))
	var next kvserver.Clocks
	adminGet(t, n, "/clock", &next)
	if got := time.Unix(0, next.WallNS); got.Before(earliest) {
		t.Errorf("the clock of the next program shows %v, want %v or later", got, earliest)
	}
	var m kvserver.Metrics
	for adminGet(t, n, "/metrics", &m); m.Runtime.GOGC == math.MaxUint64; adminGet(t, n, "/metrics", &m) {
		time.Sleep(time.Millisecond) // the GC is off while the ballast grows
	}
	if m.Runtime.GOGC != 7 {
		t.Errorf("the next program's GOGC is %v, want 7", m.Runtime.GOGC)
	}
	heal(storm)
	heal(clock)
	before := time.Now()
	adminGet(t, n, "/clock", &next)
	if got := time.Unix(0, next.WallNS); got.Before(before) || got.After(time.Now()) {
		t.Errorf("healed, its clock is off by %v", got.Sub(before))
	}
}

// The meter must verify a very short downtime, even though the restarted node is not yet ready when the meter samples.
func TestLiveVeryShortDowntimeIsVerified(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, kind := range []string{"process.term", "process.kill"} {
		r := measureOneShotFault(t, bench, kind, bench.Source(kind, "signal"),
			faults.Site{Nodes: []string{"n1"}}, faults.Dose{"restart_ns": 5 * ms})
		if !showsEffect(kind)(r) {
			t.Errorf("%s: %v, %s", kind, r.Values, r.Why)
		}
	}
}

// The time between two injections, in which the clock runs at its normal rate, must not count towards the measured
// rate.
func TestLiveClockDriftIsVerifiedEachTimeItIsInjected(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"rate": 20.0}
	m := newMeterWithBaseline(t.Context(), t, bench, "clock.skew", site, params)
	for range 2 {
		inj, err := bench.Source("clock.skew", "agent").Inject(t.Context(), site, params)
		if err != nil {
			t.Fatal(err)
		}
		awaitMeasureResult(t, m, params, 500*time.Millisecond, measureResult.isVerified)
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// A second fault changes the same clock just before the measurement ends. The meter must still verify the first fault
// from its earlier samples.
func TestLiveClockSkewIsVerifiedWhenASecondSkewOverlapsIt(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"add_ns": 5000 * ms}
	m := newMeterWithBaseline(t.Context(), t, bench, "clock.skew", site, params)
	set := func(d faults.Dose) {
		inj, err := bench.Source("clock.skew", "agent").Inject(t.Context(), site, d)
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { _ = inj.Heal(context.Background()) })
	}
	set(params)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	go func() {
		defer cancel()
		time.Sleep(2 * time.Second)
		set(faults.Dose{"add_ns": 7000 * ms})
	}()
	for range 2 { // in the second call, ctx has already ended
		if r := measureOnce(ctx, t, m, params); !r.isVerified() {
			t.Errorf("Measure = %s, %v", r.Why, r.err)
		}
	}
}

// measureOneShotFault injects a fault that ends by itself, and measures it until it has ended.
func measureOneShotFault(
	t *testing.T, bench faults.Bench, kind string, p faults.Provider, site faults.Site, params faults.Dose,
) measureResult {
	t.Helper()
	m := newMeterWithBaseline(t.Context(), t, bench, kind, site, params)
	inj, err := p.Inject(t.Context(), site, params)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	go func() {
		<-inj.(interface{ Done() <-chan struct{} }).Done()
		cancel()
	}()
	r := measureOnce(ctx, t, m, params)
	if err := inj.Heal(t.Context()); err != nil {
		t.Error(err)
	}
	return r
}
