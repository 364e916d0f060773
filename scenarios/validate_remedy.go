package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A remedy is one way to change a fault that was refused: candidates in order of preference, of which the first that
// works is offered. A candidate is fields as a file has them ("from: n1, to: n2"), or "no FIELD".
type remedy []string

// anyOf returns one remedy for each candidate.
func anyOf(candidates ...string) (out []remedy) {
	for _, c := range candidates {
		out = append(out, remedy{c})
	}
	return out
}

// lasting is the remedy of a round duration of the fault that is at least least.
func lasting(least time.Duration) (out remedy) {
	const s, m = time.Second, time.Minute
	for _, d := range []time.Duration{2 * s, 5 * s, 10 * s, 20 * s, 30 * s, m, 2 * m, 5 * m, 15 * m, 30 * m, 60 * m} {
		if d >= least {
			out = append(out, "for: "+quantity.Duration(d))
		}
	}
	return append(out, setTo("for", 2*least))
}

func setTo(field string, d time.Duration) string { return field + ": " + quantity.Duration(d) }

// mostChanges is how many candidates one remedy may combine.
const mostChanges = 3

// problems returns everything that is wrong with a scenario that has its defaults. It tries the remedies of each
// fault, and offers only those that lead to no new problem.
func (s *Scenario) problems() []problem {
	all := s.validate()
	for n := range all[:min(len(all), maxErrors)] {
		p := &all[n]
		var i int
		if _, err := fmt.Sscanf(p.path, "timeline.faults[%d]", &i); err != nil {
			continue
		}
		others := slices.Delete(slices.Clone(all), n, n+1)
		var offered []string
		for _, r := range p.remedies {
			if words := s.try(i, r, others, mostChanges); words != "" && !slices.Contains(offered, words) {
				offered = append(offered, words)
			}
		}
		if offered != nil {
			p.hint = "write " + strings.Join(offered, ", or ")
		}
	}
	return all
}

// try returns the first candidate after which fault i has no problem but the known ones, or "". If each causes a new
// problem, it combines one with a remedy for that problem.
func (s *Scenario) try(i int, r remedy, known []problem, changes int) string {
	type attempt struct {
		words   string
		changed *Scenario
		next    problem
	}
	var failed []attempt
	for _, words := range r {
		changed := *s
		changed.Timeline.Faults = slices.Clone(s.Timeline.Faults)
		if !changed.Timeline.Faults[i].change(words) {
			continue
		}
		left := slices.DeleteFunc(changed.validate(), func(p problem) bool {
			return slices.ContainsFunc(known, func(k problem) bool { return k.path == p.path && k.msg == p.msg })
		})
		if len(left) == 0 {
			return words
		}
		failed = append(failed, attempt{words, &changed, left[0]})
	}
	for _, a := range failed[:min(len(failed), 2)] { // the work grows with the power of this
		if changes == 1 || !under(a.next.path, fmt.Sprintf("timeline.faults[%d]", i)) {
			continue
		}
		field, _, _ := strings.Cut(strings.TrimPrefix(a.words, "no "), ":")
		for _, next := range a.next.remedies {
			more := a.changed.try(i, next, known, changes-1)
			if more != "" && !strings.Contains(more, field+":") && !strings.Contains(more, "no "+field) {
				return a.words + " and " + more
			}
		}
	}
	return ""
}

// change applies a candidate of a remedy, and reports whether its values are valid.
func (f *Fault) change(words string) bool {
	k, _ := plan.KindNamed(f.Kind)
	f.Params = f.Params.Clone()
	if f.Params == nil {
		f.Params = plan.Params{}
	}
	remove := func(name string) {
		p, _ := param(k, name)
		delete(f.Params, p.Key())
	}
	if name, ok := strings.CutPrefix(words, "no "); ok {
		remove(name)
		switch name {
		case "profile":
			f.Profile = nil
		case "provider":
			f.Provider = ""
		}
		return true
	}
	root, err := yamldoc.Parse("{" + words + "}")
	if err != nil {
		return false
	}
	d := &decoder{marks: map[string]mark{}}
	for _, e := range root.Keys {
		remove(e.Key)
		at := kindSpec(k, f).field(e.Key)
		if at == nil {
			at = faultSpec(f).field(e.Key)
		}
		if at == nil {
			return false
		}
		d.decode(e.Value, at.spec, e.Key)
	}
	return len(d.errs) == 0
}
