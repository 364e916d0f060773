package diagnose

import (
	"testing"
)

// While one fsync takes seconds, the time in fsyncs grows and their count does not.
func TestAnFsyncOfSecondsIsTheDisk(t *testing.T) {
	w := world{grow: map[string]float64{"n1 device.fsync_ns": 1e9, "n1 device.fsync_count": 0}, slow: 900e6}
	d := w.observed().Diagnose(Options{BlackBox: true})
	if got := said(d); got != "named disk@n1 leader" || len(d.Slow) != 1 || d.Slow[0].End < ends-margin {
		t.Errorf("%s in %+v, want the disk of n1 until the end", got, d.Slow)
	}
}
