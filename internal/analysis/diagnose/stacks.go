package diagnose

import (
	"errors"
	"io/fs"
	"iter"
	"slices"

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

// goroutineWaits lists the waits that have a series, such as "goroutines.mutex".
var goroutineWaits = []run.GoroutineWait{
	run.WaitMutex, run.WaitPool, run.WaitChannel, run.WaitSleep, run.WaitNetwork, run.WaitGC, run.WaitOther,
}

// addStacks adds a stack sample to the node's series of thread time, in thread-seconds per second. There is a series
// for each kind of stack, such as "on.gc", for all on-CPU time ("on.all"), for each wait of goroutines, and for each
// function. The series "gc.longest_pause_ns" holds the sample's longest GC pause. The sample is dated to the middle of
// its interval. known caches the location of each stack.
func (o *Observations) addStacks(s run.StackSample, known map[stackKey]codeLocation) {
	n := o.nodes[s.Node]
	if n == nil || s.IntervalNS <= 0 {
		return
	}
	o.addStatements(s)
	if len(known) > maxCachedStacks {
		clear(known)
	}
	o.recordMissingNames(s)
	kinds := map[string]float64{
		"on.all": 0, "on.gc": 0, "on.serialization": 0, "on.lock": 0, "off.lock": 0, "off.gc": 0,
	}
	for _, wait := range goroutineWaits {
		kinds["goroutines."+string(wait)] = 0
	}
	for _, st := range s.OnCPU {
		kinds["on.all"] += float64(st.NS)
	}
	for _, st := range s.Goroutines {
		if slices.Contains(goroutineWaits, st.Wait) {
			kinds["goroutines."+string(st.Wait)] += float64(st.NS)
		}
	}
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
	add := func(name string, value float64) {
		if n[name] == nil {
			n[name] = &series{resolution: o.resolution}
		}
		n[name].add(s.T-s.IntervalNS/2, value)
	}
	for name, ns := range kinds {
		add(name, ns/float64(s.IntervalNS))
	}
	add("gc.longest_pause_ns", float64(s.GCPauses.Max))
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

// recordMissingNames adds what a stack sample lacks to o.missingData, unless the same text is already there.
func (o *Observations) recordMissingNames(s run.StackSample) {
	for _, text := range s.Missing {
		if !slices.Contains(o.missingData, text) {
			o.missingData = append(o.missingData, text)
		}
	}
}

// Sampling rates: how often each CPU's stack is sampled, and how often the waiting threads are counted.
const (
	stacksPerSecond      = 49
	threadPollsPerSecond = 5
)
