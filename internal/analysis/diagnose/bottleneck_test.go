package diagnose

import (
	"math"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestBottleneckIsFoundWithoutBaseline(t *testing.T) {
	distantPeers := map[string]float64{"n1 link.to_n2_ns": 4e7, "n1 link.to_n3_ns": 4e7}
	rareSlowFsync := map[string]float64{"n1 device.fsync_ns": 5e7, "n1 device.fsync_count": 1}
	for _, tt := range []struct {
		name          string
		world         syntheticRun
		culprit, node string
	}{
		{"distant peers", syntheticRun{faultGauges: distantPeers, writeDelay: 60e6}, run.CulpritNetwork, "n1"},
		{"a slow disk", syntheticRun{faultRates: slowDiskRates, writeDelay: 20e6}, run.CulpritDisk, "n1"},
		{
			"a quota",
			syntheticRun{faultRates: map[string]float64{"n1 cgroup.throttled_ns": 7e8, "n1 cgroup.throttled": 10}, writeDelay: 40e6},
			run.CulpritThrottling, "n1",
		},
		{
			"a distant replica that no commit waits for",
			syntheticRun{faultRates: slowDiskRates, faultGauges: map[string]float64{"n1 link.to_n3_ns": 2e8}, writeDelay: 20e6},
			run.CulpritDisk, "n1",
		},
		{"a slow fsync once a second", syntheticRun{faultRates: rareSlowFsync, faultGauges: distantPeers, writeDelay: 45e6}, run.CulpritNetwork, "n1"},
		{"no metric explains the latency", syntheticRun{writeDelay: 50e6}, run.CulpritUnknown, ""},
	} {
		d := tt.world.observations().limitTo(run.Span{Start: faultStart, End: faultEnd}).diagnoseAndCheck(t, Options{})
		b := d.Bottleneck
		if d.Answer != run.AnswerNoSlowdown || b.Culprit != tt.culprit || b.Node != tt.node || b.Share < 0.5 ||
			!b.NoBaseline || b.Window != run.WholeRun || strings.Contains(b.Text, "no faster period") != (b.Node != "") {
			t.Errorf("%s: %s; %+v", tt.name, d.Text, b)
		}
		sum := 0.0
		for _, p := range d.Accounts[0].Parts {
			sum += p.NS
		}
		if latency := d.Accounts[0].Latency; math.Abs(sum/latency-1) > 0.002 {
			t.Errorf("%s: the parts sum to %v of %v", tt.name, sum, latency)
		}
	}
}

func TestBottleneckDescribesWorstSlowdown(t *testing.T) {
	d := syntheticRun{faultRates: slowDiskRates, writeDelay: 20e6}.observations().diagnoseAndCheck(t, Options{})
	b := d.Bottleneck
	if b.Culprit != run.CulpritDisk || b.Role != roleLeader || b.Window != run.SlowdownWindow || b.NoBaseline ||
		b.Start != d.Slow[0].Start || b.Remedy == "" {
		t.Errorf("%+v", b)
	}
	if len(d.Accounts) != 2 || d.Accounts[1].Window != run.BaselineWindow {
		t.Errorf("accounts %+v, want the slowdown's and the baseline's", d.Accounts)
	}
	if got := d.Suspects[0].Signals[0].Now; math.Abs(got-8e8/60) > 1e5 {
		t.Errorf("fsync latency %v, want %v: the edges of the slowdown must not dilute it", got, 8e8/60)
	}
}

func TestStallSpanningSeveralSamplesCountsAsOneStall(t *testing.T) {
	s, sum := &series{isCounter: true}, 0.0
	for i, ms := range []float64{0, 0, 100, 100, 100, 0, 0} {
		sum += ms * 1e6
		s.add(int64(i)*1e8, sum)
	}
	if got := s.typicalStallLength(0, 6e8); got != 3e8 {
		t.Errorf("%v, want 300ms", got)
	}
}

func TestSlowLinksToAsynchronousReplicasHaveNoClientImpact(t *testing.T) {
	d := syntheticRun{faultGauges: map[string]float64{"n1 link.to_n2_ns": 2e7, "n1 link.to_n3_ns": 2e7}}.observations().diagnoseAndCheck(t, Options{})
	if d.Answer != run.AnswerNoClientImpact || d.Bottleneck.Culprit == run.CulpritNetwork {
		t.Errorf("%s; %s", d.Text, d.Bottleneck.Text)
	}
}

func TestHealthyStoreHasNoBottleneckAndNoRemedy(t *testing.T) {
	d := syntheticRun{}.observations().diagnoseAndCheck(t, Options{})
	if b := d.Bottleneck; b.Culprit != run.CulpritUnknown || b.Remedy != "" || len(d.Accounts[0].Parts) < 2 {
		t.Errorf("bottleneck %+v with the parts %+v", b, d.Accounts[0].Parts)
	}
}
