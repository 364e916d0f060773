package httpproxy

import (
	"cmp"
	"slices"
	"time"
)

// A Wait is the time during which a caller has waited for a dropped reply.
type Wait struct {
	Since, Until time.Time
	// GaveUp is set if the caller's side closed the connection or the stream. The proxy cannot tell whether that was
	// the program or its kernel.
	GaveUp bool
}

func (w Wait) length() time.Duration { return w.Until.Sub(w.Since) }

const (
	// maxLoggedWaits bounds a waitLog.
	maxLoggedWaits = 16
	// waitLogInterval keeps one event, such as a kill, from filling a waitLog with the waits that it ended.
	waitLogInterval = 250 * time.Millisecond
)

// A waitLog holds the longest waits, longest first. Of those that ended alike in one waitLogInterval, it has only one.
type waitLog []Wait

func (l waitLog) with(w Wait) waitLog {
	endedAlike := func(other Wait) bool {
		return other.GaveUp == w.GaveUp && other.Until.Sub(w.Until).Abs() < waitLogInterval
	}
	if i := slices.IndexFunc(l, endedAlike); i < 0 {
		l = append(l, w)
	} else if w.length() > l[i].length() {
		l[i] = w
	}

	slices.SortStableFunc(l, func(a, b Wait) int { return cmp.Compare(b.length(), a.length()) })
	return l[:min(len(l), maxLoggedWaits)]
}

// An openWait is a wait that has begun.
type openWait struct {
	proxy *Proxy
	rule  *ruleState
	since time.Time
}

// startWait records that the caller of c waits for a reply that a rule has dropped.
func (p *Proxy) startWait(c *connection, id RuleID) *openWait {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := &openWait{proxy: p, rule: p.stateOf(c, id), since: time.Now()}
	w.rule.waiting[w] = true
	return w
}

// end records the end of a wait. It does nothing if w is nil or has ended.
func (w *openWait) end(gaveUp bool) {
	if w == nil {
		return
	}

	w.proxy.mu.Lock()
	defer w.proxy.mu.Unlock()
	if w.rule.waiting[w] {
		delete(w.rule.waiting, w)
		w.rule.endedWaits = w.rule.endedWaits.with(Wait{w.since, time.Now(), gaveUp})
	}
}

// LongestWaits returns the longest waits so far, longest first, for each match whose replies were dropped. It also
// returns the matches whose callers still wait.
func (p *Proxy) LongestWaits() (longest map[Match][]Wait, waiting []Match) {
	p.mu.Lock()
	defer p.mu.Unlock()

	longest = map[Match][]Wait{}
	now := time.Now()
	for id, state := range p.ledger {
		waits := slices.Clone(state.endedWaits)
		for w := range state.waiting {
			waits = waits.with(Wait{Since: w.since, Until: now})
		}
		if len(waits) > 0 {
			longest[id.Match] = waits
		}
		if len(state.waiting) > 0 {
			waiting = append(waiting, id.Match)
		}
	}
	return longest, waiting
}
