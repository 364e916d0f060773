package cpu

import "time"

const (
	checkPauseFactor = 100 // a check pauses for this multiple of its own duration, and so uses 1% of a CPU
	maxCheckPause    = time.Second
)

// A pacedCheck limits the CPU time of a periodic check that reads every thread of a node. A node can have thousands.
type pacedCheck struct{ next time.Time }

// run returns the reason that check finds, or "" if it is too early to check again. There is no pause after a finding,
// so that the next call can confirm it.
func (p *pacedCheck) run(check func() string) string {
	began := time.Now()
	if began.Before(p.next) {
		return ""
	}

	reason := check()
	if reason == "" {
		p.next = began.Add(min(checkPauseFactor*time.Since(began), maxCheckPause))
	}
	return reason
}
