package server

import (
	"testing"

	"brownout/kvserver"
)

// On a host that is starved of CPU, a GC storm has few GC cycles and little extra heap. The storm must not count as
// healed because of that.
func TestGCStormIsNotMistakenForHealedWhenCPUIsScarce(t *testing.T) {
	const heap = 32 << 20
	idle := gcSample{gogc: 100}
	for _, tt := range []struct {
		name         string
		gogc         int64
		during, now  gcSample
		still, known bool
	}{
		{"healed", 10, idle, idle, false, true},
		{"storm continues on a CPU-starved host", 10, idle, gcSample{gogc: 10, cycles: 1, rss: heap / 4}, true, true},
		{"GC cycles are still frequent", 10, idle, gcSample{gogc: 100, cycles: 9}, true, true},
		{"GOGC changed by a fix", 10, idle, gcSample{gogc: 400}, false, true},
		{"default GOGC on a CPU-starved host", 100, idle, idle, false, false},
		{"default GOGC and the extra heap remains", 100, gcSample{scanBytes: heap}, gcSample{gogc: 100, scanBytes: heap}, true, true},
		{"default GOGC and the extra heap is gone", 100, gcSample{scanBytes: heap}, idle, false, true},
	} {
		still, known := describeStormRemains(kvserver.StormRequest{HeapBytes: heap, GOGC: tt.gogc}, idle, tt.during,
			idle, tt.now)
		if (still != "") != tt.still || known != tt.known {
			t.Errorf("%s: still %q, known %v", tt.name, still, known)
		}
	}
}
