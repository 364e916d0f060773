package diagnose

import (
	"math"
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

// A store that syncs once a second: its slow fsyncs fill most of the looks that have any, and are not what is usual.
func TestSlowFsyncsAreNotTheBaseline(t *testing.T) {
	const second, from, to = int64(1e9), int64(4e9), int64(22e9)
	count, took := &series{counter: true}, &series{counter: true}
	var n, ns float64
	for at := int64(0); at <= over; at += second / 10 {
		switch slow := at >= from && at < to; {
		case slow:
			if ns += 1e8; (at-from)%(3*second) == 0 {
				n++
			}
		case at%second == 0:
			n, ns = n+1, ns+1e6
		}
		count.add(at, n)
		took.add(at, ns)
	}
	o := &Observed{end: over, nodes: map[string]numbers{"n1": {"device.fsync_count": count, "device.fsync_ns": took}}}
	tracks := o.tracks(true)
	if len(tracks) != 1 {
		t.Fatalf("%d signals, want that of fsyncs", len(tracks))
	}
	if usual := tracks[0].usual(nil)[0]; usual > 2e6 {
		t.Errorf("an fsync usually takes %.0f ns, want 1e6", usual)
	}
}

// The slowdown's last window reaches past the fault, where fsyncs are four times as frequent.
func TestEvidenceIsNotDilutedByTheEdgesOfASlowdown(t *testing.T) {
	t.Parallel()
	w := world{grow: map[string]float64{"n1 device.fsync_ns": 1e9, "n1 device.fsync_count": 50}, slow: 30e6}
	d := w.observed().Diagnose(Options{})
	if len(d.Suspects) != 1 || math.Abs(d.Suspects[0].Signals[0].Now-20e6) > 0.1e6 {
		t.Errorf("want one suspect with an fsync latency of 20ms: %+v", d.Suspects)
	}
}
