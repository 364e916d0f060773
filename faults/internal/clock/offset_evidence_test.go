package clock

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

const ms = time.Millisecond

var yes = evidencetest.Want{Verdict: evidencetest.Yes}

func no(why string) evidencetest.Want { return evidencetest.Want{Verdict: evidencetest.No, Why: why} }

func TestOffsetIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name                         string
		direction                    string
		monotonic, boot, uncertainty time.Duration
		want                         evidencetest.Want
	}{
		{"no effect", "", 0, 0, 0, no("n1: boot clock offset 0s, tolerance 2ms; n1: monotonic clock offset 0s")},
		{"2ms off", "", 102 * ms, 98 * ms, 0, yes},
		{"over 2ms above", "", 102*ms + 1, 100 * ms, 0, no("monotonic clock offset 102ms")},
		{"over 2ms below", "", 100 * ms, 98*ms - 1, 0, no("boot clock offset 98ms")},
		{"within a slow probe's uncertainty", "", 107 * ms, 93 * ms, 5 * ms, yes},
		{"above a slow probe's uncertainty", "", 100 * ms, 107*ms + 1, 5 * ms, no("tolerance 7ms")},
		{"below a slow probe's uncertainty", "", 93*ms - 1, 100 * ms, 5 * ms, no("tolerance 7ms")},
		{"set back", "back", -100 * ms, -100 * ms, 0, yes},
		{"the wrong direction", "back", 100 * ms, 100 * ms, 0, no("(requested -100ms); reported by the kernel, n=1")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := offsetSample{
				Node:      "n1",
				Monotonic: Sample{Off: tt.monotonic, Err: tt.uncertainty},
				Boot:      Sample{Off: tt.boot, Err: tt.uncertainty},
			}
			d := fault.Dose{"add_ns": 100 * ms, "direction": tt.direction}

			reading, answer, err := judgeOffset(offsetSamples{Nodes: []offsetSample{node}}, d)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestOffsetReadingHasTheMedianAndSortedDeviations(t *testing.T) {
	samples := offsetSamples{ReadByTarget: true, Nodes: []offsetSample{
		{Node: "n3", Monotonic: Sample{Off: 101 * ms}},
		{Node: "n2", Monotonic: Sample{Off: 102 * ms}},
		{Node: "n1", Monotonic: Sample{Off: 99 * ms}},
	}}
	want := evidencetest.Want{
		Verdict: evidencetest.No,
		Why:     "clock offset 101ms (requested 100ms); read by the target, n=45: n1: boot",
		Values:  map[string]any{"off_ns": int64(101 * ms), "n": 45},
	}

	reading, answer, err := judgeOffset(samples, fault.Dose{"add_ns": 100 * ms})
	want.Check(t, reading, answer, err)
}

func TestOffsetIsHealedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name           string
		clock          Sample
		hasOtherFaults bool
		want           evidencetest.Want
	}{
		{"2ms ahead", Sample{Off: 2 * ms}, false, yes},
		{"over 2ms ahead", Sample{Off: 2*ms + 1}, false, no("n2: clock offset is still 2ms")},
		{"2ms behind", Sample{Off: -2 * ms}, false, yes},
		{"over 2ms behind", Sample{Off: -2*ms - 1}, false, no("still -2ms")},
		{"within a slow probe's uncertainty", Sample{Off: 7 * ms, Err: 5 * ms}, false, yes},
		{"another fault's offset", Sample{Off: time.Hour}, true, yes},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nodes := []offsetHealSample{{Node: "n1"}, {"n2", tt.clock, tt.hasOtherFaults, 100 * ms}}
			reading, answer, err := judgeOffsetHeal(nodes)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestOffsetBelowTheToleranceMustShowAndDisappear(t *testing.T) {
	absent, remains := no("less than half"), no("is still")
	uncertain := evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved, Why: "by 2ms"}

	for _, tt := range []struct {
		name, direction  string
		clock            Sample
		injected, healed evidencetest.Want
	}{
		{"no offset", "", Sample{}, absent, yes},
		{"under half", "", Sample{Off: ms - 1}, absent, yes},
		{"half", "", Sample{Off: ms}, yes, remains},
		{"under half, backwards", "back", Sample{Off: -ms + 1}, absent, yes},
		{"half, backwards", "back", Sample{Off: -ms}, yes, remains},
		{"a slow probe may have missed it", "", Sample{Err: 2 * ms}, uncertain, yes},
		{"a slow probe cannot have missed it", "", Sample{Err: 2*ms - 1}, absent, yes},
		{"a slow probe explains it", "", Sample{Off: 2 * ms, Err: 2 * ms}, yes, yes},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := fault.Dose{"add_ns": 2 * ms, "direction": tt.direction}
			reading, answer, err := judgeOffset(offsetSamples{Nodes: []offsetSample{{"n1", tt.clock, tt.clock}}}, d)
			tt.injected.Check(t, reading, answer, err)

			healed := offsetHealSample{Monotonic: tt.clock, Requested: RequestedOffset(d)}
			reading, answer, err = judgeOffsetHeal([]offsetHealSample{healed})
			tt.healed.Check(t, reading, answer, err)
		})
	}
}
