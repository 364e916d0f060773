package diagnose

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// An activity is something that a program does at a [codeLocation].
type activity struct {
	name  string   // the words before " in FUNCTION"
	kinds []string // the kinds of location that show the activity
}

func (a activity) isOnCPU() bool { return strings.HasPrefix(a.kinds[0], "on.") }

var (
	computing     = activity{"CPU time", []string{"on.other", "on.lock", "on.memory", "on.file", kindAllocation}}
	serializing   = activity{"CPU time", []string{"on.serialization"}}
	allocating    = activity{"CPU time for allocation and GC", []string{"on.gc", kindAllocation}}
	awaitingLock  = activity{"waiting for a lock", []string{"off.lock"}}
	awaitingMutex = activity{"waiting for a mutex", []string{"goroutines.mutex"}}
	awaitingPool  = activity{"waiting for a pool", []string{"goroutines.pool"}}
	awaitingChan  = activity{"waiting for a channel", []string{"goroutines.channel"}}
	awaitingOther = activity{"waiting", []string{kindRequestWait}}
	awaitingDisk  = activity{"waiting for the disk", []string{"off.fsync", "off.file"}}
	awaitingReply = activity{"waiting for a reply", []string{"goroutines.network", kindReplyWait}}
	sleeping      = activity{"sleeping", []string{"goroutines.sleep", kindSleep}}
	held          = activity{"waiting", []string{kindHeld, kindHeldInGC, kindHeldInCodec}}
)

// activitiesByState lists, for each state, the activities that show where in the program that time is spent. They are
// grouped in order of preference. If no function is seen waiting for a lock, the function on the CPU is its holder.
var activitiesByState = map[run.State][][]activity{
	run.InGC:    {{allocating, held}},
	run.InCodec: {{serializing, held}},
	run.OnCPU:   {{computing}, {serializing}},
	run.InDisk:  {{awaitingDisk}},
	run.OnLocks: {
		{held}, {awaitingLock, awaitingMutex, awaitingPool, awaitingOther}, {awaitingChan}, {computing, serializing},
	},
	run.Queued:          {{awaitingLock, awaitingMutex, awaitingPool, awaitingChan, awaitingOther}},
	run.AsleepInProgram: {{sleeping, held}, {awaitingOther, awaitingChan}},
	run.OnDownstream:    {{awaitingReply}},
}

// An increase holds thread time in the baseline and now, in thread-seconds per second.
type increase struct{ before, now float64 }

func (i increase) plus(other increase) increase {
	return increase{i.before + other.before, i.now + other.now}
}

func (i increase) size() float64 { return i.now - i.before }

// isSignificant reports whether the time has at least doubled, and has risen by more than the noise of so many samples.
func (i increase) isSignificant(samples float64) bool {
	return i.size() > 2*math.Sqrt(i.now/samples) && i.now >= 2*i.before
}

// sumDuring returns the sum of a series' values in the given spans.
func sumDuring(values *series, spans ...run.Span) (sum float64) {
	for _, s := range spans {
		sum += sumOf(values.valuesIn(s.Start, s.End))
	}
	return sum
}

// A callIncrease is the increase at one location, whose functions and callees are split into names.
type callIncrease struct {
	increase
	functions, callees []string
}

// A hotFunction is the function of the application that accounts for most of an activity's increase.
type hotFunction struct {
	increase
	activity activity
	caller   string // the application's function that calls it most; "" if there is none
	place    run.Place
}

// functionEvidence returns evidence that names the function in which most of a cause's time is spent. It returns false
// if the stack samples show no such function.
func (o *Observations) functionEvidence(c cause, s run.Span, baselines []run.Span) (run.Signal, bool) {
	// A function on the CPU replaces one of a preferred activity whose increase is this many times smaller.
	const dominanceFactor = 4
	var chosen hotFunction
	for _, group := range activitiesByState[c.state] {
		var best hotFunction
		for _, a := range group {
			if f, ok := o.findHotFunction(c.node, a, s, baselines); ok && f.size() > best.size() {
				best = f
			}
		}
		if chosen.size() == 0 || (best.size() > dominanceFactor*chosen.size() && best.activity.isOnCPU()) {
			chosen = best
		}
	}
	if chosen.size() == 0 {
		return run.Signal{}, false
	}
	return chosen.signal(c.node, len(baselines) > 0), true
}

func (f hotFunction) signal(node string, hasBaseline bool) run.Signal {
	sig := run.Signal{
		Name: f.activity.name + " in " + f.place.Function, Node: node, Before: f.before, Now: f.now,
		Unit: "count", Why: "the function with the most stack samples", Place: &f.place,
	}
	if f.activity.isOnCPU() {
		sig.Unit = "share"
	}
	if hasBaseline {
		sig.Why = "the function with the largest increase in stack samples"
	}
	if f.caller != "" {
		sig.Why += ", called by " + f.caller
	}
	if len(f.place.Path) > 0 {
		sig.Why += ": " + strings.Join(f.place.Path, " > ")
	}
	return sig
}

// findHotFunction returns false unless a function's time in the activity has doubled, has risen by more than sampling
// noise, and is a considerable part of the activity's increase.
func (o *Observations) findHotFunction(
	node string, a activity, s run.Span, baselines []run.Span,
) (hotFunction, bool) {
	const minShareOfActivity = 0.25
	calls, samples := o.callIncreases(node, a, s, baselines)
	f := hotFunction{activity: a, place: run.Place{Function: chooseFunction(calls)}}
	total := 0.0
	callers := map[string]float64{}
	var paths []callIncrease
	for _, c := range calls {
		// A collector's own threads have no function of the application, and take most of the GC's time.
		if len(c.functions) > 0 || a.name != allocating.name {
			total += c.size()
		}
		at := slices.Index(c.functions, f.place.Function)
		if at < 0 {
			continue
		}
		f.increase = f.plus(c.increase)
		paths = append(paths, callIncrease{increase: c.increase, callees: slices.Concat(c.functions[at:], c.callees)})
		if at > 0 {
			callers[c.functions[at-1]] += c.size()
		}
	}
	if !f.isSignificant(samples) || f.size() < minShareOfActivity*total {
		return hotFunction{}, false
	}
	if caller, size := maxEntry(callers); size > f.size()/2 {
		f.caller = caller
	}
	f.place.Path = choosePath(paths)
	return f, true
}

// callIncreases returns the increase at each of a node's locations of an activity, in a fixed order. samples is the
// number of times that a thread which spends all of s in the activity is sampled.
func (o *Observations) callIncreases(
	node string, a activity, s run.Span, baselines []run.Span,
) (calls []callIncrease, samples float64) {
	// To count the stack samples, use the series "on.gc", which has a value in every sample. The series of a code
	// location has a value only while a thread is at that location.
	countSamples := func(spans ...run.Span) (n float64) {
		for _, s := range spans {
			n += float64(len(o.nodes[node]["on.gc"].valuesIn(s.Start, s.End)))
		}
		return n
	}
	now := countSamples(s)
	before := countSamples(baselines...)
	if now == 0 || (before == 0 && len(baselines) > 0) {
		return nil, 0
	}
	var locations []codeLocation
	for l := range o.locations {
		if l.node == node && slices.Contains(a.kinds, l.kind) {
			locations = append(locations, l)
		}
	}
	slices.SortFunc(locations, func(a, b codeLocation) int {
		return cmp.Or(cmp.Compare(a.functions, b.functions), cmp.Compare(a.callees, b.callees),
			cmp.Compare(a.kind, b.kind))
	})
	split := func(names string) []string { return strings.FieldsFunc(names, func(r rune) bool { return r == ';' }) }
	for _, l := range locations {
		c := callIncrease{functions: split(l.functions), callees: split(l.callees)}
		c.now = sumDuring(o.locations[l], s) / now
		c.before = safeDiv(sumDuring(o.locations[l], baselines...), before)
		if a.isOnCPU() {
			end := startOfTraversal(c.functions)
			c.functions, c.callees = c.functions[:end], slices.Concat(c.functions[end:], c.callees)
		}
		calls = append(calls, c)
	}
	if a.isOnCPU() {
		return calls, now * float64(o.nodes[node].stacksPerSecond())
	}
	return calls, now * threadPollsPerSecond
}

// containerMethod matches a function whose type or package is named after a data structure.
var containerMethod = regexp.MustCompile(`(?i)^[^@]*(index|tree|trie|list|map|heap|iter|iterator|cursor)\)?(\.|::)`)

// startOfTraversal returns the index at which a stack descends into a data structure for good, or its length if it
// does not. All operations share such code, so the CPU time belongs to the one that called it.
func startOfTraversal(functions []string) int {
	const minDepth = 3 // a method or two of such a type may be the operation itself
	start := len(functions)
	for start > 1 && containerMethod.MatchString(functions[start-1]) {
		start--
	}
	if len(functions)-start < minDepth {
		return len(functions)
	}
	return start
}

// chooseFunction returns the innermost function that accounts for most of the increase, or for about as much of it as
// any function does. It returns "" if none has risen.
func chooseFunction(calls []callIncrease) string {
	const shareOfTotal, shareOfLargest = 0.6, 0.95
	total := 0.0
	rises, times := map[string]float64{}, map[string]float64{}
	depths := map[string]float64{} // the distance from the innermost function, weighted by time
	for _, c := range calls {
		total += c.size()
		for i, name := range c.functions {
			rises[name] += c.size()
			times[name] += c.now
			depths[name] += c.now * float64(len(c.functions)-i)
		}
	}

	_, largest := maxEntry(rises)
	needed := min(shareOfTotal*total, shareOfLargest*largest)
	nearness := map[string]float64{}
	for name, rise := range rises {
		if rise > max(needed, 0) {
			nearness[name] = times[name] / depths[name]
		}
	}
	function, _ := maxEntry(nearness)
	return function
}

// choosePath returns a short call path that follows the largest increase at each step. The callees of each of calls
// begin with the same function. The path is nil if that function calls nothing that matters.
func choosePath(calls []callIncrease) (path []string) {
	const maxLength, minShareOfCalls = 4, 0.1
	total := 0.0
	for _, c := range calls {
		total += c.size()
	}
	for depth := 0; ; depth++ {
		calls = slices.DeleteFunc(calls, func(c callIncrease) bool { return len(c.callees) <= depth })
		next := map[string]float64{}
		for _, c := range calls {
			next[c.callees[depth]] += c.size()
		}
		name, rise := maxEntry(next)
		if name == "" || (depth == 1 && rise < minShareOfCalls*total) {
			break
		}
		path = append(path, name)
		calls = slices.DeleteFunc(calls, func(c callIncrease) bool { return c.callees[depth] != name })
	}
	switch {
	case len(path) < 2:
		return nil
	case len(path) > maxLength:
		return []string{path[0], path[1], ellipsis, path[len(path)-1]}
	}
	return path
}
