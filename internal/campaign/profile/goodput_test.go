package profile

import (
	"testing"
	"time"

	"brownout/internal/campaign/sweep"
)

func TestGoodputIsThatOfTheReadsOrTheWritesWhicheverIsWorse(t *testing.T) {
	// Half of the writes abort even without a fault.
	baseline := Baseline{ReadsInTime: 1, WritesInTime: 0.5}
	for _, tt := range []struct {
		name          string
		reads, writes classCounts
		want          float64
		ok            bool
	}{
		{"fewer requests were due by chance", classCounts{60, 60}, classCounts{60, 30}, 1, true},
		{"a few writes, which all fail", classCounts{990, 990}, classCounts{10, 0}, 0, true},
		{"too few writes to tell", classCounts{990, 990}, classCounts{9, 0}, 1, true},
		{"only the reads suffer", classCounts{100, 25}, classCounts{100, 50}, 0.25, true},
		{"too few of both", classCounts{9, 9}, classCounts{9, 9}, 0, false},
	} {
		counts := requestCounts{tt.reads, tt.writes}
		if got, ok := counts.worstShare(baseline); got != tt.want || ok != tt.ok {
			t.Errorf("%s: %v, %v; want %v, %v", tt.name, got, ok, tt.want, tt.ok)
		}
	}
}

func TestTheGoodputThatAFailoverCostsIsNoCollapse(t *testing.T) {
	for _, tt := range []struct {
		method    int
		goodput   float64
		rescuedBy string
		want      bool
	}{
		{CurrentMethod, 0.49, "", true},
		{CurrentMethod, 0.5, "", false},
		{CurrentMethod, 0.3, ByFailover, false},
		{0, 0.3, ByFailover, true},
	} {
		cell := &cellState{method: tt.method}
		trial := &cellTrial{Observation: Observation{Goodput: tt.goodput, RescuedBy: tt.rescuedBy}}
		if got := cell.isCollapse(trial); got != tt.want {
			t.Errorf("got %v for %+v", got, tt)
		}
	}
}

func TestFailoversAmongCollapsesDoNotRaiseTheThreshold(t *testing.T) {
	cell := &cellState{method: CurrentMethod}
	var trials []*cellTrial
	add := func(goodput float64, rescuedBy string, steps ...int) {
		for _, step := range steps {
			trials = append(trials, &cellTrial{
				step: step, Observation: Observation{Goodput: goodput, RescuedBy: rescuedBy},
			})
		}
	}
	add(0.9, "", 8, 9, 10)
	add(0.1, "", 11, 12, 17, 18, 19)
	add(0.3, ByFailover, 15, 16, 16, 22, 22)

	if got := locate(cell.collapseSamples(trials), false); got.low != 10 || got.high != 11 {
		t.Errorf("got %+v, want a collapse from between the steps 10 and 11", got)
	}
}

func TestGoodputCountsRequestsAndSuccessesByTheirDueTime(t *testing.T) {
	// The replies to the last 30 % of the requests arrive after the heal, but in time.
	trial := recordedTrial{role: Leader, latency: slowBetween(0, testHold, 900*ms)}
	observation, _ := trial.measure(t)
	if rate := sweep.Goodput.FormatIn(trial.run(t)); observation.Goodput != 1 || rate != "200/s" {
		t.Errorf("a share of %v and %s, want all of 200/s", observation.Goodput, rate)
	}
}

func TestAStallIsACollapseEvenIfTheTimeoutOutlastsIt(t *testing.T) {
	trial := recordedTrial{role: Leader, timeout: 10 * time.Second, latency: stalledUntil(testHold)}
	if got, _ := trial.measure(t); got.Goodput >= CollapseGoodput {
		t.Errorf("the goodput is %v", got.Goodput)
	}
}
