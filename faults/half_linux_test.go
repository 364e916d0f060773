package faults_test

import (
	"context"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// Each fault is injected twice. With half of the requested intensity, its meter must not verify it. With the full
// intensity, its meter must not report a heal while the fault is still active.
func TestAccuracyFaultsInjectedAtHalfIntensityAreNotVerified(t *testing.T) {
	needs.QuietHost(t)
	c := startClusterOnDisk(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n1, _ := c.Node("n1")
	for kind, tt := range halvedFaults {
		for _, variant := range []struct {
			name   string
			params faults.Dose
		}{{"half", tt.half}, {"not healed", tt.whole}} {
			t.Run(kind+" "+variant.name, func(t *testing.T) {
				hold := 800 * time.Millisecond
				if kind == "cpu.quota" {
					hold = 3 * time.Second // the probe needs several periods
					startPingLoad(t, c, "n1")
				}
				if kind == "memory.pressure" {
					bench.StartPageCacheLoad(t.Context(), t.Cleanup, n1)
				}
				site := faults.Site{Nodes: []string{"n1"}}
				if kind == "codec.switch" { // only the leader encodes commands, so inject the fault on all nodes
					site.Nodes = []string{"n1", "n2", "n3"}
				}
				p := supportedProvider(t, bench, kind, tt.providers)
				m := newMeterWithBaseline(t.Context(), t, bench, kind, site, tt.whole)
				inj, err := p.Inject(t.Context(), site, variant.params)
				if err != nil {
					t.Fatal(err)
				}
				defer func() {
					if err := inj.Heal(context.WithoutCancel(t.Context())); err != nil {
						t.Error(err)
					}
				}()
				time.Sleep(30 * time.Millisecond)
				if variant.name == "not healed" {
					healCtx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
					defer cancel()
					r, a, err := m.Healed(healCtx)
					if p, ok := m.(interface{ Relapse(context.Context) string }); ok && a.Yes {
						a.Why = p.Relapse(healCtx)
						a.Yes = a.Why == ""
					}
					t.Log(r.Values, a.Why, err)
					if a.Yes {
						t.Error("taken for healed")
						logSamplesOnFailure(t, "during the fault", r)
					}
					return
				}
				enough := measureResult.isConclusive
				if kind == "disk.rate" || kind == "disk.iops" { // a busy host can halve the rate of one burst
					enough = func(r measureResult) bool { return r.isConclusive() && (!r.Yes || r.Values["n"].(int) >= 3) }
				}
				if kind == "code.delay" { // other lengths may be those of another fault, so they refute nothing
					enough = func(r measureResult) bool { return r.value(run.FunctionHitsKey) >= 10 }
				}
				if r := awaitMeasureResult(t, m, tt.whole, hold, enough); r.Yes {
					t.Errorf("verified: %s", r.Why)
				}
			})
		}
	}
}

func halvedFaults(yield func(kind string, f halvedFault) bool) {
	for _, row := range kindCases {
		for _, f := range row.halved {
			if !yield(row.kind, f) {
				return
			}
		}
	}
}
