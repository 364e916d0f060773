package net

import (
	"testing"

	"brownout/faults/internal/fault"
)

func TestTraceWithAnIntervalHasTheRequestedOrder(t *testing.T) {
	for order, want := range map[string]bool{"free": false, "keep": true} {
		imp, err := delayImpairment(fault.Dose{"trace": "3s, 10ms", "interval_ns": int64(1e9), "order": order})
		if err != nil || imp.Ordered != want || imp.TraceInterval == 0 {
			t.Errorf("order %s: %+v, %v", order, imp, err)
		}
	}
}
