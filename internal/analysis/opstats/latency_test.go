package opstats

import (
	"math"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestLatencyRuleClassifiesEachEnding(t *testing.T) {
	failedAfter := func(ns int64) history.Op {
		return history.Op{Kind: history.Put, Outcome: history.Fail, Error: "no", Call: 10, Return: ns}
	}
	plain := LatencyRule{Timeout: 1000}
	firstAnswer := LatencyRule{Timeout: 1000, TimesRefusals: true}
	campaign := LatencyRule{Timeout: 1000, FailuresTimeOut: true}
	retrying := LatencyRule{Timeout: 1000, WasRetried: func(*history.Op) bool { return true }}

	for _, tt := range []struct {
		name string
		rule LatencyRule
		op   history.Op
		want Latency
	}{
		{"late success", plain, history.Op{Outcome: history.OK, Return: 3000}, Latency{3000, Answered}},
		{"quick error", plain, failedAfter(499), Latency{499, Refused}},
		{"slow error", plain, failedAfter(500), Latency{500, Unanswered}},
		{"never sent", plain, failedAfter(10), Latency{10, Unanswered}},
		{"no timeout", LatencyRule{}, failedAfter(5000), Latency{5000, Refused}},
		{"first answer is an error", firstAnswer, failedAfter(800), Latency{800, Answered}},
		{"no first answer", firstAnswer, failedAfter(1000), Latency{1000, Unanswered}},
		{"quick error in a campaign", campaign, failedAfter(20), Latency{1010, Unanswered}},
		{"retried", retrying, failedAfter(1010), Latency{1010, Retried}},
	} {
		if got := tt.rule.Latency(&tt.op); got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

// newDistribution returns replies after 10, 20, …, 80 ns, and two requests like other.
func newDistribution(other Latency) *Distribution {
	var d Distribution
	for i := range int64(8) {
		d.Add(Latency{NS: 10 * (i + 1)})
	}
	d.Add(other)
	d.Add(other)
	return &d
}

func TestBoundsHoldWhatTheClientsCouldHaveSeen(t *testing.T) {
	for _, tt := range []struct {
		name      string
		other     Latency
		statistic Statistic
		low, high float64
	}{
		{"below the timeouts", Latency{1000, Unanswered}, Quantile(0.8), 80, 80},
		{"on a timeout", Latency{1000, Unanswered}, Quantile(0.9), 1000, math.Inf(1)},
		{"mean with timeouts", Latency{1000, Unanswered}, Mean(), 236, math.Inf(1)},
		{"given up early", Latency{1, Unanswered}, Quantile(0.5), 30, 50},
		{"quick errors", Latency{1, Refused}, Quantile(0.5), 40, 40},
		{"errors slower than the replies", Latency{400, Refused}, Quantile(0.9), 400, 400},
		{"retried timeouts", Latency{70, Retried}, Quantile(1), 80, 80},
	} {
		if low, high := newDistribution(tt.other).Bounds(tt.statistic); low != tt.low || high != tt.high {
			t.Errorf("%s: from %v to %v, want from %v to %v", tt.name, low, high, tt.low, tt.high)
		}
	}
}

func TestQuantilesMarkWhereTheBoundsBegin(t *testing.T) {
	d := newDistribution(Latency{1000, Unanswered})
	d.Add(Latency{1, Refused})

	want := run.Quantiles{
		P50: 50, P90: 1000, P99: 1000, P999: 1000, Max: 1000, N: 10, Unanswered: 2, AtLeastFrom: 1000, Refused: 1,
	}
	if got := d.Quantiles(); got != want || got.IsLowerBound(got.P50) || !got.IsLowerBound(got.P90) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
