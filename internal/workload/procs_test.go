package workload

import "testing"

func TestProcScalerAdjustsGOMAXPROCSToCPUUse(t *testing.T) {
	for _, tt := range []struct {
		name             string
		cpus, procs      int
		looped, assigned int64
		used             float64
		want             int
	}{
		{"a busy event loop", 2, 1, 100, 1, 0.8, 1},
		{"a saturated event loop", 2, 1, 100, 0, 0.95, 2},
		{"a retry storm", 2, 1, 1, 100, 0.8, 2},
		{"a closed loop on two CPUs", 2, 1, 0, 0, 1, 1},
		{"a closed loop on 16 CPUs", 16, 1, 0, 0, 3, 4},
		{"one CPU", 1, 1, 0, 100, 1, 1},
		{"low CPU use after a burst", 16, 8, 0, 100, 0.5, 1},
	} {
		s := procScaler{availableCPUs: tt.cpus, procs: tt.procs}
		for range 3 * scaleDownIntervals {
			s.loopOps.Store(tt.looped)
			s.goroutineOps.Store(tt.assigned)
			s.adjustProcs(tt.used)
		}
		if s.procs != tt.want {
			t.Errorf("%s: %d processors, want %d", tt.name, s.procs, tt.want)
		}
	}
}
