package diagnose

import (
	"errors"
	"io/fs"
	"iter"

	"brownout/internal/run"
)

// readStackSamples yields the stack samples of a run. If the file is missing or damaged, it records that in
// o.missingData.
func (o *Observations) readStackSamples(fsys fs.FS) iter.Seq[run.StackSample] {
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
			o.recordMissingData("stacks", lacks)
		}
	}
}

// maxCachedStacks bounds the number of stacks whose code location is cached.
const maxCachedStacks = 4096

// A stackKey identifies a stack by its frames and by whether it was sampled on a CPU.
type stackKey struct {
	onCPU  bool
	frames string
}

// addStacks adds a stack sample to the node's series of thread time, in thread-seconds per second. There is a series
// for each kind of stack, such as "on.gc", and for each function. The sample is dated to the middle of its interval.
// known caches the location of each stack.
func (o *Observations) addStacks(s run.StackSample, known map[stackKey]codeLocation) {
	n := o.nodes[s.Node]
	if n == nil || s.IntervalNS <= 0 {
		return
	}
	if len(known) > maxCachedStacks {
		clear(known)
	}
	kinds := map[string]float64{"on.gc": 0, "on.serialization": 0, "on.lock": 0, "off.lock": 0, "off.gc": 0}
	places := map[codeLocation]float64{}
	for _, on := range []bool{true, false} {
		stacks := s.OffCPU
		if on {
			stacks = s.OnCPU
		}
		for _, st := range stacks {
			p, ok := known[stackKey{on, st.Frames}]
			if !ok {
				p = classifyStack(st.Frames, on)
				known[stackKey{on, st.Frames}] = p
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
		n[name].add(s.T-s.IntervalNS/2, ns/float64(s.IntervalNS))
	}
	if o.locations == nil {
		o.locations = map[codeLocation]*series{}
	}
	for p, ns := range places {
		if o.locations[p] == nil {
			o.locations[p] = &series{}
		}
		o.locations[p].add(s.T-s.IntervalNS/2, ns/float64(s.IntervalNS))
	}
}

// Sampling rates: how often each CPU's stack is sampled, and how often the waiting threads are counted.
const (
	stacksPerSecond      = 49
	threadPollsPerSecond = 5
)
