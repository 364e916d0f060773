package trace

import (
	"io/fs"
	"time"

	"brownout/internal/run"
)

// Zero is the time of day at the run's zero, from which all times are counted. It is
// rough if the run is of a version that did not note it: then it is some tenths of a
// second early at most, and right among the run's own times.
func (n *Notes) Zero() (at time.Time, rough bool) { return n.zero, n.rough }

// readZero finds the time of day at the run's zero.
func (n *Notes) readZero(fsys fs.FS) {
	for _, e := range n.Events {
		if e.Type != run.LoadStarted {
			continue
		}
		if d, err := run.Unpack[run.LoadStartData](e); err == nil {
			if at, err := time.Parse(time.RFC3339Nano, d.ZeroTime); err == nil {
				n.zero = at
				return
			}
		}
	}
	n.rough = true
	m, err := run.ReadManifest(fsys)
	if err != nil {
		return // the traces are in 1970, and still right among themselves
	}
	started, err := time.Parse(time.RFC3339, m.Started)
	if err != nil {
		return
	}
	// The manifest is made right before the cluster, whose first event has a time before zero.
	first := int64(0)
	for _, e := range n.Events {
		first = min(first, e.T)
	}
	n.zero = started.Add(-time.Duration(first))
}
