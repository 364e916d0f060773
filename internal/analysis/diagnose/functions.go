package diagnose

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A codeLocation is the place in a node's program that a stack sample shows.
type codeLocation struct {
	node     string
	kind     string // "on." or "off." (CPU) followed by the stack's kind, as in "on.gc" and "off.fsync"
	function string // the function that an engineer would look up; "" if the stack has none
}

func (l codeLocation) onCPU() bool { return strings.HasPrefix(l.kind, "on.") }

// specificWaitKinds are the kinds of off-CPU stack that name a specific wait. Any other off-CPU stack of a thread that
// is handling a request gets the kind "off.request".
var specificWaitKinds = []string{"off.lock", "off.gc", "off.fsync", "off.file"}

// classifyStack returns the kind of a stack and the function to report for it. For GC or a codec, that is the outermost
// function of that work. Otherwise it is the innermost function of the program itself, which took the lock, called
// fsync or did the work.
func classifyStack(frames string, onCPU bool) codeLocation {
	kind := run.StackKind(frames, onCPU)
	p := codeLocation{kind: "off." + kind}
	if onCPU {
		p.kind = "on." + kind
	} else if strings.HasPrefix(frames, run.RequestFrame) && !slices.Contains(specificWaitKinds, p.kind) {
		p.kind = "off.request"
	} else if kind == run.StackIdle || kind == run.StackNetwork {
		return p
	}
	names := strings.Split(frames, ";")
	if i := slices.IndexFunc(names, entersKernel); i >= 0 {
		names = names[:i]
	}
	for _, name := range names {
		if (kind == run.StackGC || kind == run.StackSerialization) && !strings.HasPrefix(name, "[") &&
			run.StackKind(name, onCPU) == kind {
			p.function = name
			break
		}
		if isProgramFunction(name) {
			p.function = name
		}
	}
	path, _, _ := strings.Cut(p.function, "(") // keep only the last element of a Go package path
	p.function = p.function[strings.LastIndexByte(path, '/')+1:]
	return p
}

// entersKernel reports whether a function is an entry point of system calls or interrupts.
func entersKernel(name string) bool {
	return strings.Contains(name, "_sys_") || strings.HasPrefix(name, "ksys_") || strings.HasPrefix(name, "asm_") ||
		strings.HasPrefix(name, "el0")
}

// isProgramFunction reports whether a function probably belongs to the program, and not to its language runtime or the
// C library.
func isProgramFunction(name string) bool {
	name += ";"
	return !slices.ContainsFunc([]string{
		"[", "_", "runtime.", "syscall.", "os.", "time.", "sync.", "internal/", "golang.org/x/sys/", "std::", "core::",
		"pthread_", "clock_", "futex",
		"fsync;", "fdatasync;", "read;", "write;", "pread", "pwrite", "syscall;",
		"epoll_", "poll;", "ppoll;", "select;", "nanosleep;", "os::",
	}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// stackKindsByState lists, for each state, the kinds of stack that show where in the program that time is spent.
var stackKindsByState = map[run.State][]string{
	run.InGC:            {"on.gc", "off.gc"},
	run.InCodec:         {"on.serialization"},
	run.OnLocks:         {"on.lock", "off.lock", "off.request", "on.other"},
	run.AsleepInProgram: {"off.request"},
	run.InDisk:          {"off.fsync", "off.file"},
	run.OnCPU:           {"on.other", "on.lock"},
}

// A locationIncrease is the thread time at one location in the baseline and now, in thread-seconds per second.
type locationIncrease struct {
	codeLocation
	before, now float64
}

// largestIncrease returns the code location of a node whose thread time rose most over the baselines, among the
// locations for which wanted returns true. ok is false if none rose by more than sampling noise.
func (o *Observations) largestIncrease(
	node string, s run.Span, baselines []run.Span, wanted func(codeLocation) bool,
) (best locationIncrease, ok bool) {
	// To count the stack samples, use the series "on.gc", which has a value in every sample. The series of a code
	// location has a value only while a thread is at that location.
	samples := func(spans ...run.Span) (n float64) {
		for _, s := range spans {
			n += float64(len(o.nodes[node]["on.gc"].valuesIn(s.Start, s.End)))
		}
		return n
	}
	now := samples(s)
	before := samples(baselines...)
	if now == 0 || (before == 0 && len(baselines) > 0) {
		return best, false
	}
	for p, line := range o.locations {
		if p.node != node || !wanted(p) {
			continue
		}
		r := locationIncrease{codeLocation: p, now: sumOf(line.valuesIn(s.Start, s.End)) / now}
		for _, c := range baselines {
			r.before += sumOf(line.valuesIn(c.Start, c.End)) / before
		}
		numSamples := now * threadPollsPerSecond
		if p.onCPU() {
			numSamples = now * stacksPerSecond
		}
		if r.now-r.before <= 2*math.Sqrt(r.now/numSamples) || r.now < 2*r.before {
			continue
		}
		if !ok || cmp.Or(cmp.Compare(r.now-r.before, best.now-best.before),
			cmp.Compare(best.function, r.function)) > 0 {
			best = r
			ok = true
		}
	}
	return best, ok
}

// functionEvidence returns evidence that names the function in which most of a cause's time is spent. It returns false
// if the stack samples show no such function.
func (o *Observations) functionEvidence(c cause, s run.Span, baselines []run.Span) (run.Signal, bool) {
	r, ok := o.largestIncrease(c.node, s, baselines,
		func(p codeLocation) bool { return slices.Contains(stackKindsByState[c.state], p.kind) })
	sig := run.Signal{
		Name: "threads blocked in " + r.function, Node: c.node, Before: r.before, Now: r.now,
		Unit: "count", Why: "the function with the largest increase in stack samples",
	}
	if len(baselines) == 0 {
		sig.Why = "the function with the most stack samples"
	}
	if r.onCPU() {
		sig.Name = "CPU time in " + r.function
		sig.Unit = "share"
	}
	return sig, ok
}
