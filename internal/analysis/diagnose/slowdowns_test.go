package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Reads and writes are judged separately, and at least five operations are needed.
func TestPeriodCountsAsFailingIfMostWritesFail(t *testing.T) {
	for _, tt := range []struct {
		writes, failed int
		want           bool
	}{{5, 3, true}, {6, 3, false}, {4, 4, false}} {
		ops := append(opsTaking(history.Put, tt.writes, 0, 1), opsTaking(history.Get, 50, 0, 1)...)
		for i := range tt.failed {
			ops[i].bits &^= flagOK
		}
		if got := mostlyFailed(ops); got != tt.want {
			t.Errorf("%d of %d writes failed: got %v, want %v", tt.failed, tt.writes, got, tt.want)
		}
	}
}

// The run lasts from 7 s to 16 s. It stalls in its first second, and is slow from 10 s on.
func TestStallInAShortBaselineDoesNotHideASlowdown(t *testing.T) {
	o := syntheticRun{writeDelay: 20e6, readDelay: 20e6}.observations().limitTo(secs(7, 16))
	for i := range o.opsDue(secs(7, 8)) {
		o.ops[i].bits += 100e6 << latencyShift
	}

	found := o.findSlowdowns()
	if len(found) == 0 || found[len(found)-1].Overlap(secs(10, 16)) < 5e9 {
		t.Errorf("none of %d slowdowns lasts from 10 s to 16 s", len(found))
	}
}

func TestPauseIsIdleIfItIsLongForTheRateOfRequests(t *testing.T) {
	for _, tt := range []struct {
		gap, pause int64
		isIdle     bool
	}{{1e6, 1e9 - 1, false}, {1e6, 1e9, true}, {1e9, 19e9, false}, {1e9, 21e9, true}} {
		const start, requests = 900e9, 1000
		o := &Observations{start: start, ops: []packedOp{{due: start}}}
		for i := range int64(requests) {
			o.end = start + tt.pause + i*tt.gap
			o.ops = append(o.ops, packedOp{due: o.end})
		}

		var want []run.Span
		if tt.isIdle {
			want = []run.Span{{Start: start, End: start + tt.pause}}
		}
		assertEqual(t, formatNS(float64(tt.pause)), o.idlePeriods(), want)
	}
}

// inTenths formats spans in seconds with one decimal.
func inTenths(spans []run.Span) string {
	var texts []string
	for _, s := range spans {
		texts = append(texts, fmt.Sprintf("%.1f-%.1f", float64(s.Start)/1e9, float64(s.End)/1e9))
	}
	return strings.Join(texts, " ")
}

// stallsAt delays the requests of 50 ms at each of the given seconds.
func stallsAt(ns int64, seconds ...float64) (delays []scriptedDelay) {
	for _, at := range seconds {
		delays = append(delays, scriptedDelay{secs(at, at+0.05), ns})
	}
	return delays
}

func TestSlowPeriodsComeFromTheClientsLatenciesAlone(t *testing.T) {
	lasting := func(s run.Span, ns int64) []scriptedDelay { return []scriptedDelay{{s, ns}} }
	for _, tt := range []struct {
		name        string
		usual       int64
		delays      []scriptedDelay
		slow, blips string
	}{
		{"a fast store takes over 2.5 times as long", 1e6, lasting(secs(8, 12), 15e5+1), "8.0-12.0", ""},
		{"a little less", 1e6, lasting(secs(8, 12), 15e5), "", ""},
		{"over 2 ms more", 4e6, lasting(secs(8, 12), 2e6+1), "8.0-12.0", ""},
		{"a slow store takes 31 % longer", 100e6, lasting(secs(8, 12), 31e6), "8.0-12.0", ""},
		{"29 % longer", 100e6, lasting(secs(8, 12), 29e6), "", ""},
		{"just long enough", 1e6, lasting(secs(8, 9.52), 5e6), "8.0-9.5", ""},
		{"too short", 1e6, lasting(secs(8, 9.5), 5e6), "", ""},
		{"nearly the whole run", 1e6, lasting(secs(4, 20), 9e6), "4.0-20.0", ""},
		{"a first second that is a little faster", 10e6, lasting(secs(1, 20), 6e6), "", ""},
		{"two slowdowns", 1e6, append(lasting(secs(4, 6), 9e6), lasting(secs(7, 9), 9e6)...), "4.0-6.0 7.0-9.0", ""},
		{"a tail that recurs", 1e6, stallsAt(11e6, 8, 9, 10), "8.0-10.1", ""},
		{"a tail that is too low", 1e6, stallsAt(10e6, 8, 9, 10), "", ""},
		{"four times a usual tail of 5 ms", 5e6, stallsAt(15e6, 8, 9, 10), "", ""},
		{"25 ms above a usual tail of 20 ms", 20e6, stallsAt(25e6+1, 8, 9, 10), "8.0-10.1", ""},
		{"twice a usual tail of 50 ms", 50e6, stallsAt(50e6, 8, 9, 10), "", ""},
		{"a tail that is just long enough", 1e6, stallsAt(11e6, 8, 8.8, 9.5), "8.0-9.6", ""},
		{"two stalls", 1e6, stallsAt(11e6, 8, 10), "", "8.0-10.1"},
		{"three stalls within a second", 1e6, stallsAt(11e6, 8, 8.5, 9), "", "8.0-9.1"},
		{"long stalls that are far apart", 1e6, stallsAt(200e6, 6, 10, 14), "6.0-14.1", ""},
		{"short stalls that are far apart", 1e6, stallsAt(100e6, 6, 10, 14), "", "6.0-6.1 10.0-10.1 14.0-14.1"},
		{"an outage", 1e6, stallsAt(510e6, 8), "8.0-8.5", ""},
		{"one slow request among fast ones", 1e6, lasting(secs(8, 8.01), 510e6), "", ""},
		{"weak stalls near a tail", 1e6, append(stallsAt(15e6, 7, 11), stallsAt(60e6, 8, 9, 10)...), "8.0-10.1", ""},
		{"weak stalls at its ends", 1e6, append(stallsAt(15e6, 7.6, 10.4), stallsAt(60e6, 8, 9, 10)...), "7.6-10.5", ""},
		{"a stall before a slowdown", 1e6, append(stallsAt(90e6, 7), lasting(secs(8, 12), 90e6)...), "8.0-12.0", "7.0-7.1"},
	} {
		slow, blips := scriptedRun{latency: tt.usual, delays: tt.delays}.observations().slowPeriods()
		assertEqual(t, tt.name, [2]string{inTenths(slow), inTenths(blips)}, [2]string{tt.slow, tt.blips})
	}
}

func TestFailuresAreASlowdownOnlyIfUnusuallyFrequent(t *testing.T) {
	for name, tt := range map[string]struct {
		run  scriptedRun
		want int
	}{
		"all fail":                {scriptedRun{failureSpan: secs(8, 12)}, 1},
		"a fifth fails":           {scriptedRun{failureSpan: secs(8, 12), successesPerFailure: 4}, 1},
		"a tenth fails":           {scriptedRun{failureSpan: secs(8, 12), successesPerFailure: 9}, 0},
		"a fifth fails all along": {scriptedRun{failureSpan: entireRun, successesPerFailure: 4}, 0},
	} {
		slow, _ := tt.run.observations().slowPeriods()
		assertEqual(t, name, len(slow), tt.want)
	}
}

func TestSlowdownIsFoundForOneKindOrShardAndAtALowRate(t *testing.T) {
	for name, tt := range map[string]struct {
		gap   int64
		kinds []history.Kind
		hit   int64 // every hit-th request is slowed
	}{
		"two requests a second":                {5e8, []history.Kind{history.Put}, 1},
		"a third of the requests":              {1e7, []history.Kind{history.Put}, 3},
		"one endpoint beside a far slower one": {1e7, []history.Kind{"page", "report"}, 2},
	} {
		o := &Observations{end: 20e9}
		for i := range o.end / tt.gap {
			due, kind := i*tt.gap, int(i)%len(tt.kinds)
			latency := int64(1e6 + kind*100e6 + 8e6*btoi(i%tt.hit == 0 && secs(9, 15.001).Contains(due)))
			o.ops = append(o.ops, timedOp(tt.kinds[kind], due, due, due+latency))
		}
		slow, _ := o.slowPeriods()
		assertEqual(t, name, inTenths(slow), "9.0-15.0")
	}
}

func TestTooFewRequestsAreNotCalledNoSlowdown(t *testing.T) {
	for count, want := range map[int]run.Answer{19: run.NotChecked, 20: run.AnswerNoSlowdown} {
		o := scriptedRun{}.observations()
		o.ops = o.ops[:count]
		assertEqual(t, "answer", o.Diagnose(Options{}).Answer, want)
	}
}

func TestShortAndMildLeadIsNotPartOfASlowdown(t *testing.T) {
	for lead, want := range map[scriptedDelay]string{
		{secs(8, 10), 2e6}: "10.0-14.0",
		{secs(7, 10), 2e6}: "7.0-14.0",
		{secs(8, 10), 9e6}: "8.0-14.0",
	} {
		r := slowLeaderDisk(20, secs(10, 14.01))
		r.delays = append(r.delays, lead)
		assertEqual(t, "slowdown", inTenths([]run.Span{r.observations().findSlowdowns()[0].Span}), want)
	}
}
