// Package stacks profiles each node's threads, on and off the CPU, using only the kernel. It produces one
// [run.StackSample] per node and second. A compiled program needs only its symbols. Node.js and CPython need an option
// that makes them name their program's functions; a sample says so if the names are missing.
package stacks

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"brownout/internal/run"
)

// These are the maximum numbers of stacks per node and second that are written in full. As many again are written up to
// the application's function, and the others are summed by their category.
const (
	maxOnCPUStacks  = 16
	maxOffCPUStacks = 10
)

// A stack is a call stack of one process, with the time and the records that were counted for it.
type stack struct {
	addrs           []byte
	frames          string // function names of addrs; "" until they are first needed
	onCPUTime       int64  // on-CPU nanoseconds since the last sample
	offCPURecords   int    // number of off-CPU perf records with this stack; halved at each sample
	contextSwitches int64  // context switches that the off-CPU records represent, since the last sample
	unusedSamples   int    // number of samples emitted since the stack was last recorded
}

// maxRecentStacks is the number of recent off-CPU stacks that are kept for each thread.
const maxRecentStacks = 8

// A thread holds the recent off-CPU stacks and the wait times of one of a node's threads.
type thread struct {
	recentStacks   [maxRecentStacks]*stack // ring of the latest sampled stacks at which the thread left a CPU
	nextStackIndex int                     // position of the next entry in recentStacks, modulo its length
	waits          map[wait]int64          // nanoseconds in each wait since the last sample
}

// A wait describes where a poll found a thread sleeping.
type wait struct {
	kernelFrames   string // the innermost kernel function, or the whole kernel stack
	futexMarker    string // for a futex, the result of classifyFutexWait; "" if it is not known
	servingRequest bool   // whether the thread was serving a request
	idle           bool   // whether the thread was waiting for its next request
	userFrames     string // the user-space frames, if they were unwound
}

// isIdleServerWait reports whether fn is a kernel function in which a listener, or the parent of worker processes,
// waits while it is idle.
func isIdleServerWait(fn string) bool {
	return strings.HasPrefix(fn, "inet_csk_") || strings.HasPrefix(fn, "sigsuspend")
}

// annotate returns frames with marker frames added for what else is known about the wait.
func (w wait) annotate(frames string) string {
	switch {
	case w.servingRequest:
		return run.RequestFrame + ";" + frames + w.futexMarker
	case w.idle:
		return "[" + run.StackIdle + "];[work]"
	}
	return frames + w.futexMarker
}

func (t *thread) addRecentStack(s *stack) {
	t.recentStacks[t.nextStackIndex%maxRecentStacks] = s
	t.nextStackIndex++
}

// distributeWait divides ns evenly among the thread's recent stacks that can have led to a wait in fn. The kernel
// reports the function of every waiting thread, but full stacks only for a sample of the waits. frames returns the
// names of a stack. If no recent stack matches, fallback may supply one from another thread, or "".
func (t *thread) distributeWait(
	fn string, ns int64, frames func(*stack) string, fallback func() string, add func(frames string, ns int64),
) {
	var matching []string
	for _, s := range t.recentStacks {
		if s != nil && canLeadToWait(frames(s), fn) {
			matching = append(matching, frames(s))
		}
	}
	if matching == nil {
		matching = []string{cmp.Or(fallback(), fn)}
	}
	for _, f := range matching {
		add(f, ns/int64(len(matching)))
	}
}

// canLeadToWait reports whether a stack can be the start of a wait in the kernel function fn. It excludes the locks
// inside Go's runtime: their waits end in the same function as waits for work and are as frequent, but are a thousand
// times shorter.
func canLeadToWait(frames, fn string) bool {
	contains := strings.HasSuffix(frames, ";"+fn) || strings.Contains(frames, ";"+fn+";")
	return contains && !strings.Contains(frames, ";runtime.lock2;") && !isStopTheWorldSleep(frames)
}

// stopTheWorldSleep is how long a Go thread sleeps while it waits for the other threads to stop the world: 100 µs, and
// about as long again until it gets a CPU.
const stopTheWorldSleep = 200 * time.Microsecond

// isStopTheWorldSleep reports whether a stack shows a Go thread sleeping during a stop-the-world pause. A pause of a
// few milliseconds is too short for polling to catch. But the pause contains many sleeps, so its length is estimated
// from their number.
func isStopTheWorldSleep(frames string) bool {
	return strings.Contains(frames, ";runtime.stopTheWorldWithSema;")
}

// goTrapFunction is the frame that brownout's tracer pushes onto the stack of a goroutine that it holds.
const goTrapFunction = "runtime.debugCallV2"

// commonFrames are the entry and scheduler functions that appear in nearly every stack, and are left out.
var commonFrames = map[string]bool{
	"entry_SYSCALL_64_after_hwframe": true, "do_syscall_64": true, "x64_sys_call": true, "schedule": true,
	"__schedule": true, "preempt_schedule_common": true,
	"el0t_64_sync": true, "el0t_64_sync_handler": true, "el0_svc": true, "do_el0_svc": true, "el0_svc_common": true,
	"invoke_syscall":     true,
	"finish_task_switch": true, "pvm_irq_enable": true, "__raw_callee_save_pvm_irq_enable": true,
	"runtime.goexit": true, "ret_from_fork_asm": true, "ret_from_fork": true, goTrapFunction: true,
}

// joinFrames joins function names, given innermost first, into a semicolon-separated stack with the outermost first.
func joinFrames(names []string) string {
	var b strings.Builder
	last := ""
	for _, name := range slices.Backward(names) {
		if commonFrames[name] || name == last { // repeats come from recursion, or from files without symbols
			continue
		}
		if last != "" {
			b.WriteByte(';')
		}
		b.WriteString(name)
		last = name
	}
	return b.String()
}

// foldStacks keeps the stacks with the most time in full, up to limit of them. It cuts the others after the
// application's innermost function, so that their many different leaves count together, and keeps up to limit of those.
// It merges the rest into one stack for each category, and the stacks of idle threads into one for each innermost
// function.
func foldStacks(sums map[string]int64, onCPU bool, limit int, origin originFunc) []run.Stack {
	full, cut, merged := map[string]int64{}, map[string]int64{}, map[string]int64{}
	for frames, ns := range sums {
		if !onCPU && run.StackKind(frames, onCPU) == run.StackIdle {
			merged["["+run.StackIdle+"];"+frames[strings.LastIndexByte(frames, ';')+1:]] += ns
		} else {
			full[frames] = ns
		}
	}
	kindFrames := func(frames string) string { return "[other];[" + run.StackKind(frames, onCPU) + "]" }
	kept, rest := largestStacks(full, limit)
	for _, s := range rest {
		if callers := origin.upToApplication(s.Frames); callers != "" {
			cut[callers+kindFrames(s.Frames)] += s.NS
		} else {
			merged[kindFrames(s.Frames)] += s.NS
		}
	}
	keptCut, rest := largestStacks(cut, limit)
	for _, s := range rest {
		merged[kindFrames(s.Frames)] += s.NS
	}
	keptMerged, _ := largestStacks(merged, len(merged))
	all := slices.Concat(kept, keptCut, keptMerged)
	for i := range all {
		all[i].Origins = origin.letters(all[i].Frames)
	}
	slices.SortFunc(all, byDescendingTime)
	return all
}

// largestStacks returns up to limit stacks with the most time, and the others.
func largestStacks(sums map[string]int64, limit int) (largest, rest []run.Stack) {
	all := make([]run.Stack, 0, len(sums))
	for frames, ns := range sums {
		all = append(all, run.Stack{Frames: frames, NS: ns})
	}
	slices.SortFunc(all, byDescendingTime)
	limit = min(limit, len(all))
	return all[:limit], all[limit:]
}

func byDescendingTime(a, b run.Stack) int {
	return cmp.Or(cmp.Compare(b.NS, a.NS), cmp.Compare(a.Frames, b.Frames))
}

// isLeafFunctionEnough reports whether the innermost kernel function alone shows what a thread waits for. Most threads
// are idle, and reading the full stack of each would cost more than all other sampling.
func isLeafFunctionEnough(fn string) bool {
	return isFutexWait(fn) || run.StackKind(fn, false) == run.StackIdle
}

// parseKernelStack parses /proc/PID/task/TID/stack, which has lines such as "[<0>] do_fsync+0x38/0x70", the innermost
// first.
func parseKernelStack(s string) string {
	var names []string
	for line := range strings.Lines(s) {
		_, name, _ := strings.Cut(line, "] ")
		name, _, _ = strings.Cut(strings.TrimSpace(name), "+")
		name, _, _ = strings.Cut(name, ".")
		if name != "" {
			names = append(names, name)
		}
	}
	return joinFrames(names)
}
