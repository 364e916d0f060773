package faultfs

import (
	"cmp"
	"slices"
	"sync"
)

// maxMisses bounds the number of files that a missLog remembers for each class of operations.
const maxMisses = 64

// A Miss counts the node's calls of one name on one file, which the rules for a file pattern did not select.
type Miss struct {
	Name  string `json:"name"`
	File  string `json:"file"`
	Count int    `json:"count"`
}

// A missLog records the node's calls until a set of [Scoped] rules selects one. It explains a pattern that matches
// nothing.
type missLog struct {
	mu     sync.Mutex
	hasHit bool
	counts [6]map[Miss]int // indexed by opIndex; the keys have no Count
}

func (l *missLog) record(c Call, isHit bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasHit = l.hasHit || isHit
	if l.hasHit || c.Name == "" || c.File == "" {
		return
	}

	class := opIndex(c.Op)
	if l.counts[class] == nil {
		l.counts[class] = map[Miss]int{}
	}
	counts := l.counts[class]
	if key := (Miss{Name: c.Name, File: c.File}); counts[key] > 0 || len(counts) < maxMisses {
		counts[key]++
	}
}

// list returns the recorded calls, the most frequent first, or nil once a call was selected.
func (l *missLog) list() (all []Miss) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hasHit {
		return nil
	}

	for _, counts := range l.counts {
		for miss := range counts {
			miss.Count = counts[miss]
			all = append(all, miss)
		}
	}
	slices.SortFunc(all, func(a, b Miss) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.File, b.File), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// Misses returns the node's calls for each file pattern that has selected none of them.
func (e *Engine) Misses() map[string][]Miss {
	byPattern := map[string][]Miss{}
	for _, scope := range e.scopes {
		if misses := scope.misses.list(); misses != nil {
			byPattern[scope.Filter.File] = misses
		}
	}
	return byPattern
}

// actsOn reports whether one of the engine's own rules is for the class of a call.
func (e *Engine) actsOn(c Call) bool {
	class := &e.classes[opIndex(c.Op)]
	slows := class.hang || class.delays != nil || e.HasRateLimit(c.Op)
	fails := slices.ContainsFunc(e.rules.Error, func(r Error) bool { return r.Op.covers(c.Op) })
	changesData := (c.Op == Read && e.corruptions != nil) || (c.Op == Write && e.spaceLimits != nil)
	return slows || fails || changesData
}
