package diagnose

import (
	"cmp"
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

// A stackKey identifies a stack by its frames and by where it was sampled.
type stackKey struct {
	source          string // "on" or "off" (CPU), or the kind of location of a goroutine's wait
	frames, origins string
}

// location returns the location of the stack, without its node.
func (k stackKey) location() codeLocation {
	l := locate(run.Stack{Frames: k.frames, Origins: k.origins})
	l.kind = k.source
	if k.source == "on" || k.source == "off" {
		l.kind = stackKind(k.frames, k.source == "on")
	}
	return l
}

// goroutineWaits lists the waits that have a series, such as "goroutines.mutex".
var goroutineWaits = []run.GoroutineWait{
	run.WaitMutex, run.WaitPool, run.WaitChannel, run.WaitSleep, run.WaitNetwork, run.WaitGC, run.WaitOther,
}

// addStacks adds a stack sample to the node's series of thread time, in thread-seconds per second. There is a series
// for each kind of stack, such as "on.gc", for all work on a CPU ("on.all"), for each wait of goroutines, and for each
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
		kindHeld: 0, kindHeldInGC: 0, kindHeldInCodec: 0,
	}
	for _, wait := range goroutineWaits {
		kinds["goroutines."+string(wait)] = 0
	}
	places := map[codeLocation]int64{}
	addStack := func(source string, st run.Stack) {
		key := stackKey{source, st.Frames, st.Origins}
		p, ok := known[key]
		if !ok {
			p = key.location()
			known[key] = p
		}
		if _, wanted := kinds[p.kind]; wanted {
			kinds[p.kind] += float64(st.NS)
		}
		if p.kind != "on.idle" && p.kind != "off.idle" {
			p.node = s.Node
			places[p] += st.NS
		}
		if source == "on" && p.kind != "on.idle" {
			kinds["on.all"] += float64(st.NS)
		}
	}
	for _, st := range s.OnCPU {
		addStack("on", st)
	}
	for _, st := range s.OffCPU {
		addStack("off", st)
	}
	for _, st := range s.Goroutines {
		addStack("goroutines."+string(st.Wait), st.Stack)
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
	add("stacks.hz", float64(s.OnCPUHz()))
	add(callsUnderMutexSeries, float64(btoi(makesCallsUnderMutex(s.Goroutines))))
	addSample(&o.locations, s, places, float64(s.IntervalNS))
}

// addSample adds each of the times in a stack sample, divided by unit, to the series that has its key.
func addSample[K comparable](all *map[K]*series, s run.StackSample, times map[K]int64, unit float64) {
	if *all == nil {
		*all = map[K]*series{}
	}
	for key, ns := range times {
		(*all)[key] = cmp.Or((*all)[key], &series{})
		(*all)[key].add(s.T-s.IntervalNS/2, float64(ns)/unit)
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

// threadPollsPerSecond is how often the waiting threads are counted.
const threadPollsPerSecond = 5

// stacksPerSecond returns how often the stack on each CPU was sampled.
func (n nodeMetrics) stacksPerSecond() int {
	if hz := n["stacks.hz"]; hz != nil && len(hz.values) > 0 {
		return int(hz.values[0])
	}
	return run.StackSample{}.OnCPUHz()
}
