package sweep

import (
	"fmt"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

func TestDefaultMedianNeverPoolsReadsAndWrites(t *testing.T) {
	for mixes, want := range map[string]string{
		"[{get: 50%, put: 50%}]":              "p50(put)",
		"[{get: 50%, put: 20%, cas: 30%}]":    "p50(cas)",
		"[{get: 99%, put: 1%}]":               "p50(get)",
		"[{put: 100%}, {get: 90%, put: 10%}]": "p50(put)",
		"[{put: 100%}, {get: 100%}]":          "p50",
		"[{get: 100%}, {get: 50%, put: 50%}]": "p50(main operation)",
	} {
		d := mustDesign(t, "vary:\n  workload.mix: "+mixes+"\n")
		wantMetrics := fmt.Sprintf("[%s / baseline throughput / baseline p99 / baseline]", want)
		if got := fmt.Sprint(d.Metrics()); got != wantMetrics {
			t.Errorf("%s: %s, want %s", mixes, got, wantMetrics)
		}
		if _, isReplaced := d.PooledMedian(); isReplaced != (want != "p50") {
			t.Errorf("%s: the pooled median is replaced: %v", mixes, isReplaced)
		}
	}
}

func TestEachTrialResolvesItsOwnMainOperation(t *testing.T) {
	q := metric.NewQuery("p50", opOfEachSetting, metric.Period{})
	load := plan.Load{Mix: []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}}
	if got := resolveOp(q, load).String(); got != "p50(put)" {
		t.Errorf("got %s", got)
	}
}
