package wire

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// addWindow adds a window of 100 ms with one frame, which was in flight for 1 ms.
func addWindow(d *saturationDetector, waited, late time.Duration) {
	now := d.windowStart + 100*ms
	d.recordWait(waited)
	d.recordWrite(&Frame{Arrival: now - ms, Due: now - late}, now)
	d.advance(now)
}

func TestLinkEmulatorIsSaturatedOnlyIfBusyAndLate(t *testing.T) {
	var d saturationDetector
	addWindow(&d, 21*ms, 900*us)
	addWindow(&d, 19*ms, 110*us)
	addWindow(&d, 0, 90*us)
	addWindow(&d, 0, 500*us)
	addWindow(&d, 0, 200*us)

	want := []Saturation{{100 * ms, 200 * ms, 0.11}, {300 * ms, 500 * ms, 0.5}}
	if diff := cmp.Diff(want, d.periods); diff != "" {
		t.Error(diff)
	}
}

func TestFullListOfSaturationsExtendsItsLastEntry(t *testing.T) {
	var d saturationDetector
	for range 1001 {
		addWindow(&d, 100*ms, 0)
		addWindow(&d, 0, ms)
	}
	if n := len(d.periods); n != 1000 || d.periods[n-1].End != 200_200*ms {
		t.Errorf("%d periods, the last is %+v", n, d.periods[n-1])
	}
}
