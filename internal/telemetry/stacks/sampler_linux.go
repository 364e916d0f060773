package stacks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/bits"
	"os"
	"slices"
	"strings"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/perf"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
	"brownout/internal/telemetry/cost"
)

// A Node is a named group of processes whose stacks are sampled.
type Node struct {
	Name string
	Pids func() ([]int, error)
}

// A Rate is the number of stack samples per second and CPU.
type Rate struct {
	OnCPU    int // samples of running threads; not round, to avoid aliasing with timers
	Switches int // samples at context switches, which show where threads without a request wait
}

// Rates for the different uses of a [Sampler].
var (
	TestbedRate     = Rate{OnCPU: 199, Switches: 400} // for the nodes of a run, whose phases last only seconds
	LongRunningRate = Rate{OnCPU: 49, Switches: 400}  // for the nodes of a long-running cluster
	// ProductionRate is for processes that brownout did not start, and must disturb as little as possible. Sampling
	// context switches would cost time at every switch.
	ProductionRate = Rate{OnCPU: 49}
)

const (
	maxSwitchStackDepth  = 48                     // frames of a stack that the kernel records at a context switch
	maxUnwindDepth       = 128                    // frames that are unwound from a sleeping thread
	userStackBytes       = 8 << 10                // bytes of a running thread's stack that are copied with each sample
	smallRingBufferBytes = 256 << 10              // half of what kernel.perf_event_mlock_kb allows by default
	pollInterval         = 200 * time.Millisecond // time between polls of what the threads wait for
	// pollOffset shifts the polls away from the times at which the nodes' threads answer telemetry queries.
	pollOffset        = pollInterval / 2
	processListStride = 2 // the processes are listed once in this many polls
	// threadListStride means that a process's threads are listed only once in this many listings of the processes. In
	// between, perf records reveal the threads that are active.
	threadListStride = 3
	idlePollStride   = 5 // after this many idle polls, a thread is polled this many times less often
	emitInterval     = time.Second
	maxUnusedSamples = 20 // number of emitted samples for which an unused stack stays cached
)

// A Sampler records the on-CPU and off-CPU stacks of nodes.
//
// Recording every wait costs a tenth of a core at thousands of context switches per second. The kernel therefore
// records only some waits, and the sampler periodically polls what each thread is waiting for.
type Sampler struct {
	// IsServingRequest reports whether a thread is serving a request, and whether that is known. The caller may replace
	// it before Run.
	IsServingRequest func(tid int) (holds, known bool)
	// RequestGoroutines returns the addresses of a process's goroutines that have read an unanswered request. The
	// caller may replace it before Run.
	RequestGoroutines func(pid int) []uint64

	goroutines        *goroutinePoller
	perf              *perf.Sampler
	hz                int
	period            int64 // time between two on-CPU samples of one CPU, in ns
	clock             clock.Clock
	nodes             []Node
	symbolizer        *symbols.Symbolizer
	seed              maphash.Seed
	procs             map[int]*process
	leafIsEnoughCache map[string]bool // cached results of [isLeafFunctionEnough], by kernel function
	files             []*proc.Reader  // one reader for each node
	pollCount         int
	lastPoll          int64 // time of the last poll
	lastEmit          int64 // end time of the last emitted sample
	lostRecords       uint64

	unwindCount     int // number of stacks unwound in the current poll
	javaUnwindCount int // the same for JVM threads that serve no request
	unwoundWaits    map[sleepSite]wait
}

// A process holds the stacks and threads of one of a node's processes.
type process struct {
	nodeIndex    int
	exited       bool
	isGo         bool // whether the process is a Go program, whose stacks show what each futex is for
	timesListed  int  // number of listings that included the process
	symbols      *symbols.Process
	stacks       map[uint64]*stack
	threads      map[int]*polledThread
	onCPUSamples []timedSample // the samples that pauses has not seen yet; only in Node.js and CPython
	pauses       pauseFinder
	goroutines   goroutineState
}

// A polledThread is a thread together with the paths of the /proc files that show where it sleeps; see proc(5).
type polledThread struct {
	thread
	wchan, stack, syscall string
	lastWait              wait // the wait found by the latest poll
	idlePolls             int  // consecutive polls that found the same idle wait; reset when perf samples the thread
	hasRun                bool // whether perf has sampled the thread since its stack was last unwound
}

// LoadSymbols loads the symbols of the kernel and of the nodes' current programs. That takes 0.1 s of CPU time or more,
// so call it before measuring.
func LoadSymbols(nodes []Node) *symbols.Symbolizer {
	f := symbols.NewSymbolizer()
	AddSymbols(f, nodes)
	return f
}

// AddSymbols loads the symbols of the nodes' current programs.
func AddSymbols(f *symbols.Symbolizer, nodes []Node) {
	for _, n := range nodes {
		pids, _ := n.Pids() // a node that is down has no processes
		for _, pid := range pids {
			f.Preload(pid)
		}
	}
}

// Open starts recording stacks at a rate such as [TestbedRate]. names, which comes from [LoadSymbols], resolves
// addresses to function names. An error that matches [errors.ErrUnsupported] describes what the host lacks.
func Open(c clock.Clock, nodes []Node, names *symbols.Symbolizer, rate Rate) (*Sampler, error) {
	hz := rate.OnCPU
	// The ring buffer holds the samples of at least half a second, and more at a low rate.
	p, err := openPerf(rate, max(512<<10, 1<<bits.Len(uint(hz*userStackBytes/2))))
	if errors.Is(err, os.ErrPermission) { // without CAP_IPC_LOCK, the kernel limits the size of the buffers
		p, err = openPerf(rate, smallRingBufferBytes)
	}
	if err != nil {
		return nil, err
	}
	now := clock.MonotonicNow()
	var files []*proc.Reader
	for range nodes {
		files = append(files, proc.NewReader())
	}
	return &Sampler{
		hz: hz, period: int64(time.Second) / int64(hz),
		perf: p, clock: c, nodes: nodes, symbolizer: names, seed: maphash.MakeSeed(),
		procs: map[int]*process{}, leafIsEnoughCache: map[string]bool{}, files: files, lastEmit: now, lastPoll: now,
		IsServingRequest: func(int) (bool, bool) { return false, false }, unwoundWaits: map[sleepSite]wait{},
		RequestGoroutines: func(int) []uint64 { return nil }, goroutines: newGoroutinePoller(),
	}, nil
}

func openPerf(rate Rate, ringBufferBytes int) (*perf.Sampler, error) {
	return perf.Open(perf.Options{
		Hz: rate.OnCPU, SwitchSamplesPerSecond: rate.Switches, MaxSwitchStackDepth: maxSwitchStackDepth,
		UserStackBytes: userStackBytes, RingBufferBytes: ringBufferBytes,
	})
}

// Run emits one sample per node and second until ctx ends.
func (s *Sampler) Run(ctx context.Context, emit func(run.StackSample) error) error {
	tick := beat.New(pollInterval, pollOffset)
	defer tick.Stop()
	cost.Stacks.Do(s.listProcesses)
	for {
		done := false
		select {
		case <-ctx.Done():
			done = true
		case <-s.goroutines.timer.C:
			cost.Stacks.Do(s.pollGoroutines)
			continue
		case <-tick.C:
		}
		var err error
		cost.Stacks.Do(func() { err = s.poll(done, emit) })
		if err != nil || done {
			return err
		}
	}
}

// poll reads the kernel's records and the threads' states, and emits samples if they are due.
func (s *Sampler) poll(last bool, emit func(run.StackSample) error) (err error) {
	s.readRecords()
	now := clock.MonotonicNow()
	s.pollCount++
	s.pollThreads(now - s.lastPoll)
	s.lastPoll = now
	if last || now-s.lastEmit >= int64(emitInterval-pollInterval/2) {
		err = s.emitSamples(now, emit)
	}
	if s.pollCount%processListStride == 0 {
		s.listProcesses()
	}
	return err
}

// Lost returns the number of records that did not fit into the kernel's buffers.
func (s *Sampler) Lost() uint64 { return s.lostRecords }

// Close ends the recording.
func (s *Sampler) Close() error {
	for _, f := range s.files {
		f.Close()
	}
	return s.perf.Close()
}

// readRecords adds the kernel's pending perf records to the processes' stacks.
func (s *Sampler) readRecords() {
	s.perf.Read(func(r perf.Record) {
		if r.Kind == perf.Lost {
			s.lostRecords += r.N
			return
		}
		p := s.procs[r.PID]
		if p == nil {
			return // the process belongs to no node, or has not been listed yet
		}
		r.Stack = p.completeStack(r)
		h := maphash.Bytes(s.seed, r.Stack)
		st := p.stacks[h]
		if st == nil {
			st = &stack{addrs: slices.Clone(r.Stack)}
			p.stacks[h] = st
		}
		st.unusedSamples = 0
		if r.Kind == perf.Running {
			p.addOnCPUSample(r, st, s.period)
		} else if t := p.findOrAddThread(r.PID, r.TID); t != nil {
			t.addRecentStack(st)
			t.idlePolls = 0
			t.hasRun = true
			st.offCPURecords++
			st.contextSwitches += int64(r.N)
		}
	})
}

// listProcesses finds the nodes' processes and threads.
func (s *Sampler) listProcesses() {
	for _, p := range s.procs {
		p.exited = true
	}
	for i, n := range s.nodes {
		pids, _ := n.Pids() // a node that is down has no processes
		for _, pid := range pids {
			p := s.procs[pid]
			if p == nil {
				p = &process{
					nodeIndex: i, symbols: s.symbolizer.Process(pid), stacks: map[uint64]*stack{},
					threads: map[int]*polledThread{},
				}
				p.refreshNames()
				s.procs[pid] = p
			}
			p.exited = false
			p.timesListed++
			if p.timesListed%threadListStride != 1 {
				continue
			}
			tids, _ := proc.Threads(pid)
			for _, tid := range tids {
				p.findOrAddThread(pid, tid)
			}
		}
	}
}

// findOrAddThread returns the state of a thread of the process, and creates it if necessary. It returns nil if a new
// thread has already exited.
func (p *process) findOrAddThread(pid, tid int) *polledThread {
	t := p.threads[tid]
	if t == nil {
		dir := fmt.Sprintf("/proc/%d/task/%d", pid, tid)
		if _, err := os.Stat(dir); err != nil {
			return nil
		}
		t = &polledThread{wchan: dir + "/wchan", stack: dir + "/stack", syscall: dir + "/syscall"}
		t.waits = map[wait]int64{}
		p.threads[tid] = t
	}
	return t
}

// pollThreads adds the elapsed nanoseconds to the wait that each thread is in. It skips threads that are running or
// runnable.
func (s *Sampler) pollThreads(elapsed int64) {
	s.unwindCount = 0
	s.javaUnwindCount = 0
	clear(s.unwoundWaits)
	for _, p := range s.procs {
		files := s.files[p.nodeIndex]
		for tid, t := range p.threads {
			holds, followed := s.IsServingRequest(tid)
			if !holds && t.idlePolls >= idlePollStride && (s.pollCount+tid)%idlePollStride != 0 {
				t.waits[t.lastWait] += elapsed
				continue
			}
			idlePolls := t.idlePolls
			t.idlePolls = 0
			b, err := files.Read(t.wchan)
			if err != nil { // the thread has exited
				delete(p.threads, tid)
				continue
			}
			fn := string(b)
			if fn == "" || fn == "0" {
				continue
			}
			held, isHeld := s.findBreakpointWait(p, t, tid, fn)
			if isHeld {
				held.servingRequest = holds
				t.waits[held] += elapsed
				continue
			}
			if holds {
				t.waits[s.unwindRequestWait(p, t, fn)] += elapsed
				continue
			}
			if w, ok := s.findJavaLockWait(p, t, fn); ok {
				t.waits[w] += elapsed
				t.lastWait = w
				continue
			}
			leafOnly, known := s.leafIsEnoughCache[fn]
			if !known {
				leafOnly = isLeafFunctionEnough(fn)
				s.leafIsEnoughCache[fn] = leafOnly
			}
			w := wait{kernelFrames: fn}
			switch {
			case !leafOnly:
				if b, err := files.Read(t.stack); err == nil && len(b) > 0 {
					w.kernelFrames = parseKernelStack(string(b))
				}
			case isFutexWait(fn) && !p.isGo:
				if b, err := files.Read(t.syscall); err == nil {
					w.futexMarker = classifyFutexWait(string(b))
				}
			}
			w.idle = isIdleServerWait(fn) ||
				(followed && !leafOnly && run.StackKind(w.kernelFrames, false) == run.StackNetwork)
			t.waits[w] += elapsed
			if leafOnly && w == t.lastWait && w.futexMarker != mutexFrame {
				t.idlePolls = idlePolls + 1
			}
			t.lastWait = w
		}
	}
}

// emitSamples emits one sample for each node.
func (s *Sampler) emitSamples(now int64, emit func(run.StackSample) error) error {
	profiles := make([]nodeProfile, len(s.nodes))
	for i := range profiles {
		profiles[i] = nodeProfile{on: map[string]int64{}, off: map[string]int64{}}
	}
	samples := make([]run.StackSample, len(s.nodes))
	for i := range samples {
		samples[i].Goroutines, samples[i].Missing = s.takeGoroutineWaits(i)
	}
	for pid, p := range s.procs {
		s.addProcess(p, &profiles[p.nodeIndex])
		if p.exited || p.symbols.HasExecedOrExited() {
			delete(s.procs, pid)
		}
	}
	for i, n := range s.nodes {
		sample := run.StackSample{
			T: now - s.clock.Zero(), IntervalNS: now - s.lastEmit, Node: n.Name, Hz: s.hz,
			Goroutines: samples[i].Goroutines, Missing: samples[i].Missing,
		}
		profiles[i].fill(&sample)
		if err := emit(sample); err != nil {
			return fmt.Errorf("write stacks: %w", err)
		}
	}
	s.lastEmit = now
	return nil
}

// sumProcess adds a process's on-CPU and off-CPU time since the last sample to on and off, by stack.
func (s *Sampler) sumProcess(p *process, on, off map[string]int64) {
	frames := func(st *stack) string {
		if st.frames == "" {
			st.frames = s.symbolize(p, st.addrs)
			p.isGo = p.isGo || strings.Contains(st.frames, ";runtime.futexsleep;")
		}
		return st.frames
	}
	for h, st := range p.stacks {
		if st.onCPUTime > 0 {
			on[frames(st)] += st.onCPUTime
			st.onCPUTime = 0
		}
		if st.contextSwitches > 0 && isStopTheWorldSleep(frames(st)) {
			off[frames(st)] += st.contextSwitches * int64(stopTheWorldSleep)
		}
		st.contextSwitches = 0
		st.unusedSamples++
		if st.unusedSamples > maxUnusedSamples {
			delete(p.stacks, h)
		}
	}
	others := map[string]string{} // for each kernel function, the most frequent matching stack of any thread
	for _, t := range p.threads {
		for w, ns := range t.waits {
			fn := w.kernelFrames
			if w.userFrames != "" {
				off[w.annotate(w.userFrames+";"+fn)] += ns
				continue
			}
			t.distributeWait(fn, ns, frames, func() string {
				best := ""
				maxRecords := 0
				// If no stack matches, assume that the thread has been idle since before sampling began.
				if s.leafIsEnoughCache[fn] && w.futexMarker != mutexFrame && !w.servingRequest {
					best = "[" + run.StackIdle + "];" + fn
				}
				other, known := others[fn]
				if !known {
					for _, st := range p.stacks {
						if st.offCPURecords > maxRecords && canLeadToWait(frames(st), fn) {
							other = st.frames
							maxRecords = st.offCPURecords
						}
					}
					others[fn] = other
				}
				return cmp.Or(other, best)
			}, func(f string, ns int64) { off[w.annotate(f)] += ns })
		}
		clear(t.waits)
	}
	for _, st := range p.stacks {
		st.offCPURecords /= 2
	}
}

// symbolize converts the addresses of a stack to function names. All but the innermost address are return addresses,
// which may point to the start of the next function, so it subtracts 1 from them.
func (s *Sampler) symbolize(p *process, addrs perf.Stack) string {
	var names []string
	innermost := true
	addrs.Each(func(a uint64, kernel bool) {
		// A hardware breakpoint enters the kernel before its instruction, which may be the first of its function.
		isBreakpoint := len(names) > 0 && names[len(names)-1] == "asm_exc_debug"
		if !innermost && !isBreakpoint {
			a--
		}
		innermost = false
		if kernel {
			names = append(names, s.symbolizer.Kernel(a))
		} else {
			names = append(names, p.symbols.FunctionNames(a)...)
		}
	})
	if len(names) == 0 {
		return symbols.UnknownFunction
	}
	return joinFrames(names)
}

// CheckSupported returns an error if this host does not allow stack sampling.
func CheckSupported() error {
	s, err := openPerf(LongRunningRate, os.Getpagesize())
	if err != nil {
		return err
	}
	return errors.Join(s.Close())
}
