package diagnose

import (
	"math"
	"strings"
	"testing"

	"brownout/internal/analysis/trace"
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
			!b.NoBaseline || b.Window != run.WholeRun || !strings.Contains(b.Text, "no faster period") {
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

func TestLatencyComponentsAreComputedSeparatelyForSlowdownAndBaseline(t *testing.T) {
	o := syntheticRun{faultRates: slowDiskRates, writeDelay: 20e6}.observations()
	d := o.diagnoseAndCheck(t, Options{})
	for _, a := range d.Accounts {
		sum := 0.0
		for _, p := range a.Parts {
			sum += p.NS
		}
		alone := o.measureBreakdown(run.Span{Start: a.Start, End: a.End}, btoi(a.Of == "writes"), "n1")
		if math.Abs(sum/a.Latency-1) > 0.002 || a.Latency != alone.latency {
			t.Errorf("%s: the parts sum to %v of %v, and writes took %v", a.Window, sum, a.Latency, alone.latency)
		}
	}
	for _, now := range d.Accounts[0].Parts {
		for _, before := range d.Accounts[1].Parts {
			if now.State == before.State && now.NS == before.NS {
				t.Errorf("%s is %v in both windows", now.State, now.NS)
			}
		}
	}
	if got, want := d.Bottleneck.Share, d.Accounts[0].Parts[0].Share; got != want {
		t.Errorf("the bottleneck's share is %v, and its part's %v", got, want)
	}
}

func TestBottleneckIsFoundFromNodeMetricsWithoutClientOperations(t *testing.T) {
	for culprit, perSecond := range map[string]map[run.Series]float64{
		run.CulpritThrottling: {{Source: run.CgroupSource, Name: run.CgroupThrottledTime}: 8e8},
		run.CulpritDisk: {
			{Source: run.KernelSource, Name: run.KernelFsyncTime}:  9e8,
			{Source: run.KernelSource, Name: run.KernelFsyncCount}: 45,
		},
		run.CulpritCPU: {},
	} {
		perSecond[run.Series{Source: run.SchedSource, Name: run.SchedOnCPUTime}] = 1e8
		r := NewLiveBuffer()
		for at := int64(0); at <= 3e9; at += 1e8 {
			for id, rate := range perSecond {
				values := map[string]float64{id.Name: rate * float64(at) / 1e9}
				r.Add([]run.Sample{{T: at, Node: "redis", Source: id.Source, Values: values}}, nil)
			}
		}
		d := r.Summary(Options{})
		if b := d.Bottleneck; b == nil || b.Culprit != culprit || b.Node != "redis" {
			t.Fatalf("%+v, want %s", b, culprit)
		}
		if time := d.Accounts[0].Nodes[0].Time; math.Abs(time[run.OnCPU]-0.1) > 1e-6 {
			t.Errorf("%s: thread time %v, want 0.1 on a CPU", culprit, time)
		}
	}
}

// A request's network stage counts only up to a multiple of the measured link delay, because the stage also includes
// the wait for a receiver that reads late.
func TestTracedNetworkTimeIsCappedByMeasuredLinkDelay(t *testing.T) {
	a := &timeBreakdown{
		period: period{latency: 30e6},
		stages: &stageTimes{Path: trace.Path{Stages: map[trace.NodeStage]float64{
			{Stage: "follower: network there", Node: "n2"}: 20e6, {Stage: "leader's log: fsync", Node: "n1"}: 5e6,
			{Stage: "follower: fsync", Node: "n2"}: 2e6, {Stage: "apply queue", Node: "n1"}: 3e6,
		}}},
	}
	got := a.withStages([]stateWait{{state: run.OnLink, rawWait: 1e5, ns: 1e5}, {state: run.InDisk, rawWait: 4e6, ns: 4e6}},
		nil)
	if got[0].ns != 2e5 || got[1].ns != 7e6 {
		t.Errorf("%+v, want 0.2ms for the link and 7ms for the disk", got)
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

func TestBottleneckSaysIfItsShareIncludesTheCallersQueue(t *testing.T) {
	for spentNS, want := range map[float64]string{
		9e6: "90 % of the 10ms that a round trip took in the slowdown",
		3e6: "90 % of the 10ms that a round trip took, with the queue behind it, in the slowdown",
	} {
		f := findingSpec{before: 1e6, now: 10e6, tracedState: run.InDisk}.build()
		f.requests.delays[0].spentNS = spentNS
		if got := (&Observations{}).bottleneck(f, false).Text; !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
}
