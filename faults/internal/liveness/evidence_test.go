package liveness

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault/evidencetest"
)

const ms = time.Millisecond

func at(millis int64) time.Time { return time.UnixMilli(millis) }

func gap(from, to int64) []Gap { return []Gap{{at(from), at(to)}} }

// twoSeconds returns samples in which n1 is healthy, and n2 and n3 both have the given signal.
func twoSeconds(gaps []Gap, lastSeen int64) signalSamples {
	return signalSamples{
		AbsencePhrase: "was stopped", GapNoun: "full stop", From: at(0), To: at(2000),
		Nodes: []NodeSample{
			{"n1", nil, 2 * ms, at(1999)},
			{"n2", gaps, 2 * ms, at(lastSeen)},
			{"n3", gaps, 2 * ms, at(lastSeen)},
		},
	}
}

func TestPauseTolerancesAreFractionsWithAFloor(t *testing.T) {
	for _, tt := range []struct{ length, short, long time.Duration }{
		{100 * ms, 10 * ms, 20 * ms},
		{1000 * ms, 50 * ms, 150 * ms},
	} {
		if short, long := PauseTolerances(tt.length); short != tt.short || long != tt.long {
			t.Errorf("%v: -%v +%v, want -%v +%v", tt.length, short, long, tt.short, tt.long)
		}
	}
}

func TestLongestGapIsNotTheFirstOrLast(t *testing.T) {
	if got := LongestGap(slices.Concat(gap(0, 5), gap(10, 40), gap(50, 60))); got != 30*ms {
		t.Errorf("longest gap %v, want 30ms", got)
	}
}

func TestNodesAreAliveOnlyWithoutLongGaps(t *testing.T) {
	const yes, no = evidencetest.Yes, evidencetest.No
	for _, tt := range []struct {
		name    string
		pause   time.Duration
		samples signalSamples
		verdict evidencetest.Verdict
		longest time.Duration
		why     string
	}{
		{"no gap", 100 * ms, twoSeconds(nil, 2000), yes, ms, "no full stop above 50ms in 2s"},
		{"at the floor", 100 * ms, twoSeconds(gap(1, 51), 2000), yes, 50 * ms, ""},
		{"above the floor", 100 * ms, twoSeconds(gap(1, 52), 2000), no, 51 * ms, "n2 was stopped for 51ms"},
		{"a quarter of the pause", 400 * ms, twoSeconds(gap(1, 101), 2000), yes, 100 * ms, ""},
		{"above a quarter", 400 * ms, twoSeconds(gap(1, 102), 2000), no, 101 * ms, "(tolerance 100ms)"},
		{"the healed pause itself", 100 * ms, twoSeconds(gap(-99, 1), 2000), yes, ms, ""},
		{"an ongoing gap", 100 * ms, twoSeconds(nil, 1949), no, 51 * ms, "n2 was stopped"},
		{"no signal since the heal", time.Minute, twoSeconds(nil, 0), no, 2000 * ms, "n2 was stopped for 2s"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, a, err := judgeAlive(aliveSamples{tt.samples, MaxGapAfterPause(tt.pause)})
			values := map[string]any{"max_ns": int64(tt.longest)}
			evidencetest.Want{Verdict: tt.verdict, Why: tt.why, Values: values}.Check(t, r, a, err)
		})
	}
}

func TestGapOfAboutThePauseLengthIsARelapse(t *testing.T) {
	for _, tt := range []struct {
		name    string
		pause   time.Duration
		samples signalSamples
		want    string
	}{
		{"no gap", 100 * ms, twoSeconds(nil, 2000), ""},
		{"11 ms short", 100 * ms, twoSeconds(gap(10, 101), 2000), ""},
		{"10 ms short", 100 * ms, twoSeconds(gap(10, 102), 2000), "n2 was stopped for 90ms, 10ms after the heal"},
		{"over 5% short", 1000 * ms, twoSeconds(gap(10, 961), 2000), ""},
		{"5% short", 1000 * ms, twoSeconds(gap(10, 962), 2000), "n2 was stopped for 950ms, 10ms after the heal"},
		{"host noise", 20 * ms, twoSeconds(gap(10, 61), 2000), ""},
		{"above host noise", 20 * ms, twoSeconds(gap(10, 62), 2000), "n2 was stopped for 50ms, 10ms after the heal"},
		{"an ongoing gap", 100 * ms, twoSeconds(nil, 1900), "n2 was stopped for 98ms, 1.9s after the heal"},
	} {
		if got := describeRelapse(tt.samples, tt.pause); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
