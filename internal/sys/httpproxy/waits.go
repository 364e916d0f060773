package httpproxy

import "time"

// A Wait is the time during which a caller has waited for a dropped reply.
type Wait struct{ Since, Until time.Time }

// longer returns the longer of two waits.
func (w Wait) longer(other Wait) Wait {
	if other.Until.Sub(other.Since) > w.Until.Sub(w.Since) {
		return other
	}
	return w
}

// LongestWaits returns the longest wait so far for each match whose replies were dropped, and the matches whose callers
// still wait.
func (p *Proxy) LongestWaits() (longest map[Match]Wait, waiting []Match) {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest = map[Match]Wait{}
	now := time.Now()
	for id, state := range p.ledger {
		w := state.longestWait
		for since := range state.waiting {
			w = w.longer(Wait{*since, now})
		}
		if w != (Wait{}) {
			longest[id.Match] = w
		}
		if len(state.waiting) > 0 {
			waiting = append(waiting, id.Match)
		}
	}
	return longest, waiting
}
