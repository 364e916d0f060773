package search

import (
	"strings"
	"testing"
)

func TestFailureRateChartLabelsEachFault(t *testing.T) {
	f := &Finding{Kind: "stale read", PrefixFailureRates: []PrefixFailureRate{{Tries: 10}, {LastFaultKind: "net.partition", Failed: 3, Tries: 10}, {LastFaultKind: "process.kill", Failed: 10, Tries: 10}}}
	svg := newFailureRateChart(f).SVG()
	for _, want := range []string{"stale read", ">none<", ">net.partition<", ">process.kill<", ">100<"} {
		if !strings.Contains(svg, want) {
			t.Errorf("the drawing lacks %s:\n%s", want, svg)
		}
	}
}
