package html

import (
	"fmt"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// TestMessageDeliveryLatencyIsChartedSeparatelyFromRequestLatency checks that their latency gets a line of its own, and
// is not included in the totals.
func TestMessageDeliveryLatencyIsChartedSeparatelyFromRequestLatency(t *testing.T) {
	line := newTimeline()
	line.background = backgroundKinds(run.Result{}, "watch")
	line.add(&history.Op{Kind: history.Put, Outcome: history.OK, Return: 10})
	line.add(&history.Op{Kind: history.Delivery, Outcome: history.OK, Return: 50})
	line.finish()
	got := ""
	for _, l := range clientCharts(run.Result{}, line)[0].Lines {
		got += fmt.Sprint(l.Text, l.Values)
	}
	if want := "p99[10]p50(put)[10]p99(delivery)[50]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
