package livecluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// maxSteps bounds the recorded faults and actions, so that they fit into a scenario.
const maxSteps = 1000

// Steps validates the faults and actions that arrive at a control URL, and adds them to a copy of the cluster's plan. It
// is safe for concurrent use.
type Steps struct {
	Parser EntryParser
	Plan   *plan.Plan // it is not changed
	// IsRun makes it record the faults. A long-running cluster needs only the actions, which change its members.
	IsRun     bool
	OnRefusal func(error) // receives the reason why a request started no fault or action; may be nil

	mu      sync.Mutex
	faults  []plan.Fault
	actions []plan.Action
	entries map[string]string // the text of each fault and action, by id
}

// Recorded returns the plan with the steps so far, and the text of each step by its id.
func (s *Steps) Recorded() (*plan.Plan, map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := *s.Plan
	p.Faults = append([]plan.Fault{}, s.faults...)
	p.Actions = slices.Clone(s.actions)
	return &p, maps.Clone(s.entries)
}

func (s *Steps) beginFault(entry string) (plan.Fault, error) {
	p, _ := s.Recorded()
	f, err := s.Parser.ParseFault(entry, p)
	if err != nil || !s.IsRun {
		return f, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	f.ID, err = s.addEntry("f", entry)
	if err == nil {
		s.faults = append(s.faults, f)
		s.faults[len(s.faults)-1].End = 0 // until it is injected
	}
	return f, err
}

func (s *Steps) beginAction(entry string) (plan.Action, error) {
	p, _ := s.Recorded()
	a, err := s.Parser.ParseAction(entry, p)
	if err != nil {
		return a, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	a.ID, err = s.addEntry("a", entry)
	if err == nil {
		s.actions = append(s.actions, a)
	}
	return a, err
}

// addEntry stores an entry under the first free id with this prefix. The caller holds s.mu.
func (s *Steps) addEntry(prefix, entry string) (id string, err error) {
	if len(s.entries) >= maxSteps {
		return "", fmt.Errorf("a cluster takes at most %d faults and actions; split the test", maxSteps)
	}
	if s.entries == nil {
		s.entries = map[string]string{}
	}

	for number := 1; ; number++ {
		id = fmt.Sprint(prefix, number)
		if s.entries[id] == "" {
			s.entries[id] = entry
			return id, nil
		}
	}
}

// withdraw forgets a step that did not start.
func (s *Steps) withdraw(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.entries, id)
	s.faults = slices.DeleteFunc(s.faults, func(f plan.Fault) bool { return f.ID == id })
	s.actions = slices.DeleteFunc(s.actions, func(a plan.Action) bool { return a.ID == id })
}

// RecordTime takes the actual time of a step from an event. It reports whether the event had one.
func (s *Steps) RecordTime(e run.Event) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := time.Duration(e.T)
	f := slices.IndexFunc(s.faults, func(f plan.Fault) bool { return f.ID == e.Fault })
	a := slices.IndexFunc(s.actions, func(a plan.Action) bool { return a.ID == e.Fix })

	switch {
	case f >= 0 && e.Type == run.FaultFired:
		s.faults[f].Start = at
		s.faults[f].End = at
	case f >= 0 && (e.Type == run.FaultHealed || e.Type == run.FaultFailed):
		s.faults[f].Start = cmp.Or(s.faults[f].Start, at) // the injection may have failed
		s.faults[f].End = at
	case a >= 0 && e.Type == run.ActionStarted:
		s.actions[a].At = at
	case a >= 0 && e.Type == run.ActionEnded:
		s.actions[a].For = max(s.actions[a].For, at-s.actions[a].At)
	default:
		return false
	}
	return true
}
