package diagnose

import (
	"errors"
	"io/fs"
	"iter"

	"brownout/internal/run"
)

// stacksOf yields the stack samples of a run, and records in o if they are missing or damaged.
func (o *Observed) stacksOf(fsys fs.FS) iter.Seq[run.StackSample] {
	return func(yield func(run.StackSample) bool) {
		lacks := errors.New("not sampled in this run; brownout doctor reports whether this host allows sampling")
		for s, err := range run.Stacks(fsys) {
			if errors.Is(err, fs.ErrNotExist) {
				break
			}
			lacks = err
			if err != nil || !yield(s) {
				break
			}
		}
		if lacks != nil {
			o.miss("stacks", lacks)
		}
	}
}

// mostKnown bounds the stacks whose meaning is remembered.
const mostKnown = 4096

// sampled is a stack on a CPU or off it.
type sampled struct {
	on     bool
	frames string
}

// addStacks adds to the series of what a node's threads did, in thread-seconds per second: by kind of stack, as
// "on.gc" and "off.fsync", and by function. A sample counts for the middle of its time. known remembers
// what stacks mean.
func (o *Observed) addStacks(s run.StackSample, known map[sampled]place) {
	n := o.nodes[s.Node]
	if n == nil || s.For <= 0 {
		return
	}
	if len(known) > mostKnown {
		clear(known)
	}
	kinds := map[string]float64{"on.gc": 0, "on.serialization": 0, "on.lock": 0, "off.lock": 0, "off.gc": 0}
	places := map[place]float64{}
	for _, on := range []bool{true, false} {
		stacks := s.Off
		if on {
			stacks = s.On
		}
		for _, st := range stacks {
			p, ok := known[sampled{on, st.Frames}]
			if !ok {
				p = placeOf(st.Frames, on)
				known[sampled{on, st.Frames}] = p
			}
			if _, wanted := kinds[p.kind]; wanted {
				kinds[p.kind] += float64(st.NS)
			}
			if p.function != "" {
				p.node = s.Node
				places[p] += float64(st.NS)
			}
		}
	}
	for name, ns := range kinds {
		if n[name] == nil {
			n[name] = &series{resolution: o.resolution}
		}
		n[name].add(s.T-s.For/2, ns/float64(s.For))
	}
	if o.places == nil {
		o.places = map[place]*series{}
	}
	for p, ns := range places {
		if o.places[p] == nil {
			o.places[p] = &series{}
		}
		o.places[p].add(s.T-s.For/2, ns/float64(s.For))
	}
}

// How often stacks are looked at on each CPU, and threads that wait are counted.
const (
	stacksPerSecond = 49
	countsPerSecond = 5
)
