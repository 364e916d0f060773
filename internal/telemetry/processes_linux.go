package telemetry

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

const (
	maxThreadsPerRound       = 64 // a node with more threads has them polled in rotation
	processListIntervalTicks = 5  // ticks between listings of the processes; a listing costs as much as polling them
	idleAfterPolls           = 10 // a thread is idle after this many polls without CPU time
	idlePollIntervalTicks    = 4  // ticks between polls of an idle thread
	// longIdleAfterPolls is the number of polls without CPU time after which a thread is polled even less often. That
	// is three seconds, which is longer than the period of a background fsync.
	longIdleAfterPolls        = 15
	longIdlePollIntervalTicks = 10
)

// A processPoller reads the counters and thread states of a node's processes, in one pass for all sources.
type processPoller struct {
	listPids func() ([]int, error)
	isFrozen func() bool // reports whether the processes are frozen; nil if that is unknown

	tracepoints TracepointGroup
	servers     *serverTracker
	ioTotals    runningTotals

	roundTicks          int // sampler ticks in one polling round
	skipRounds          int // rounds to skip between readings of the counters; thread states are read in every round
	roundsUntilCounters int // rounds left until the counters are read again

	stops      stopDetector
	allStopped bool // whether all processes were stopped or frozen when the counters were last read

	pids          []int
	round         int
	nextListRound int // round in which pids is listed again
	threads       []*thread
	threadExited  bool // whether a thread has exited, so that the threads must be listed again
	cursor        int  // index in threads of the thread that was polled last
	files         *proc.Reader

	io, sched, stateCounts, kernel map[string]float64 // metrics of the last round, one map for each source
	totalSched                     proc.SchedStat     // sum over all threads so far, including those that have exited
	busiestThreadSched             proc.SchedStat     // sum over all rounds of each round's busiest thread
	gcTime                         time.Duration      // total CPU time of garbage collector threads
	sawGCThread                    bool
}

// A thread holds the polling state of one live thread.
type thread struct {
	pid, tid                   int
	procDir                    string // the thread's directory in /proc, with a trailing slash
	schedstatPath, syscallPath string // paths of two files in procDir
	lastSched                  proc.SchedStat
	states                     []string // thread-state metrics that the thread counted toward at the last poll
	idlePolls                  int      // consecutive polls in which the thread had used no CPU time
	lastPollRound              int      // round of the last poll; 0 before the first
	name                       []byte   // the thread's name from /proc; nil until it is read
}

func newProcessPoller(files *proc.Reader, list func() ([]int, error), frozen func() bool) *processPoller {
	return &processPoller{listPids: list, isFrozen: frozen, files: files, roundTicks: 1, servers: newServerTracker()}
}

// source returns a Source that emits the metrics of several sources from one poll.
func (p *processPoller) source(node string) Source {
	s := Source{Node: node, Name: run.IOSource, Read: func(context.Context) (map[string]float64, error) {
		err := p.poll()
		return p.io, err
	}, ExtraSources: []ExtraSource{
		{run.SchedSource, func() map[string]float64 { return p.sched }},
		{run.ThreadsSource, func() map[string]float64 { return p.stateCounts }},
	}}
	s.SkipTicks = p.roundTicks - 1
	if p.tracepoints.Threads != nil {
		s.ExtraSources = append(s.ExtraSources,
			ExtraSource{run.KernelSource, func() map[string]float64 { return p.kernel }})
	}
	return s
}

// ticksToRounds converts a number of sampler ticks to polling rounds, rounding up.
func (p *processPoller) ticksToRounds(ticks int) int {
	return (ticks + p.roundTicks - 1) / p.roundTicks
}

// poll performs one round. It always reads thread states, and reads the counters when they are due.
func (p *processPoller) poll() error {
	p.round++
	p.roundsUntilCounters--
	if p.roundsUntilCounters >= 0 && !p.threadExited && !p.allStopped {
		p.io = nil
		p.sched = nil
		p.kernel = nil
		p.pollThreads(false)
		return nil
	}
	p.roundsUntilCounters = p.skipRounds
	return p.readCounters()
}

// runningTotals turns sums over the living processes into counters that never decrease. A sum drops if a process exits
// and no listed parent inherits its counts, which a reader would take for a restart from 0.
type runningTotals struct{ sums, totals map[string]float64 }

// add takes the latest sums, and returns the totals.
func (r *runningTotals) add(sums map[string]float64) map[string]float64 {
	totals := make(map[string]float64, len(sums))
	for name, sum := range sums {
		totals[name] = r.totals[name] + max(sum-r.sums[name], 0)
	}
	r.sums = sums
	r.totals = totals
	return totals
}

// readCounters performs a round that reads the processes' counters as well as the thread states.
func (p *processPoller) readCounters() (err error) {
	if p.round >= p.nextListRound || len(p.pids) == 0 {
		if p.pids, err = p.listPids(); err != nil {
			return err
		}
		if err := p.tracepoints.addPids(p.pids); err != nil {
			return err
		}
		p.nextListRound = p.round + p.ticksToRounds(processListIntervalTicks)
	}
	p.kernel = p.tracepoints.metrics()
	var sum proc.IO
	var faults uint64
	alive := 0
	names := make(map[int]string, len(p.pids))
	stopped := 0
	threads := 0
	for _, pid := range p.pids {
		st, err := p.files.Stat(pid)
		var io proc.IO
		if err == nil {
			if io, err = p.files.IO(pid); errors.Is(err, os.ErrPermission) {
				err = nil // another user's process, or one that is exiting
			}
		}
		if errors.Is(err, os.ErrNotExist) {
			p.nextListRound = 0
			continue
		}
		if err != nil {
			return err
		}
		alive++
		names[pid] = st.Comm
		threads += st.Threads
		if p.stops.isStopped(pid, st.State) {
			stopped++
		}
		faults += st.MajFlt
		sum.RChar += io.RChar
		sum.WChar += io.WChar
		sum.SyscR += io.SyscR
		sum.SyscW += io.SyscW
		sum.ReadBytes += io.ReadBytes
		sum.WriteBytes += io.WriteBytes
	}
	p.io = p.ioTotals.add(map[string]float64{
		run.IOReadChars: float64(sum.RChar), run.IOWriteChars: float64(sum.WChar),
		run.IOReadCalls: float64(sum.SyscR), run.IOWriteCalls: float64(sum.SyscW),
		run.ReadBytes: float64(sum.ReadBytes), run.WriteBytes: float64(sum.WriteBytes),
		run.MajorFaults: float64(faults),
	})
	p.io[run.IOProcesses] = float64(alive)
	p.io[run.IOExitedServers] = float64(p.servers.update(names, time.Now()))
	if threads != len(p.threads) || p.threadExited {
		if err := p.listThreads(); err != nil {
			return err
		}
	}
	p.allStopped = alive > 0 && (stopped == alive || (p.isFrozen != nil && p.isFrozen()))
	p.pollThreads(p.allStopped)
	p.sched = map[string]float64{
		run.SchedOnCPUTime: float64(p.totalSched.Run), run.SchedRunQueueWait: float64(p.totalSched.Wait),
		run.SchedTimeSlices: float64(p.totalSched.Slices), run.SchedStoppedProcesses: float64(stopped),
		run.SchedBusiestThreadCPUTime:  float64(p.busiestThreadSched.Run),
		run.SchedBusiestThreadWaitTime: float64(p.busiestThreadSched.Wait),
	}
	if p.sawGCThread {
		p.sched[run.SchedGCThreadCPUTime] = float64(p.gcTime)
	}
	var cpus unix.CPUSet
	if len(p.pids) > 0 && unix.SchedGetaffinity(p.pids[0], &cpus) == nil {
		p.sched[run.SchedAllowedCPUs] = float64(cpus.Count())
	}
	return nil
}

// listThreads refreshes p.threads, keeping the state of the threads that still exist.
func (p *processPoller) listThreads() error {
	known := make(map[int]*thread, len(p.threads))
	for _, t := range p.threads {
		known[t.tid] = t
	}
	p.threads = nil
	p.threadExited = false
	for _, pid := range p.pids {
		tids, err := proc.Threads(pid)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, tid := range tids {
			t := known[tid]
			if t == nil || t.pid != pid {
				at := "/proc/" + strconv.Itoa(pid) + "/task/" + strconv.Itoa(tid) + "/"
				t = &thread{
					pid: pid, tid: tid, procDir: at, schedstatPath: at + "schedstat",
					syscallPath: at + "syscall",
				}
			}
			p.threads = append(p.threads, t)
		}
	}
	return nil
}

// pollThreads adds up the threads' scheduler times, and counts the threads by state in p.stateCounts.
func (p *processPoller) pollThreads(stopped bool) {
	p.stateCounts = make(map[string]float64, 10)
	p.stateCounts[run.ThreadsRunning] = 0
	p.stateCounts[run.ThreadsUninterruptible] = 0
	p.stateCounts[run.ThreadsStopped] = 0
	if canReadThreadSyscalls() {
		for _, name := range []string{
			run.ThreadsInFsync, run.ThreadsInFileCall, run.ThreadsInFutex, run.ThreadsInPoll, run.ThreadsInSocketCall,
			run.ThreadsInPageFault,
		} {
			p.stateCounts[name] = 0
		}
	}
	toPoll := min(len(p.threads), maxThreadsPerRound)
	if p.round == 1 {
		// Otherwise a later round would add the time that a thread has used since it started, as if it were new.
		toPoll = len(p.threads)
	}
	ended := 0
	var busiest proc.SchedStat
	for range toPoll {
		p.cursor = (p.cursor + 1) % len(p.threads)
		t := p.threads[p.cursor]
		if !stopped && (p.round+t.tid)%p.ticksToRounds(t.pollIntervalTicks()) != 0 {
			p.countStates(t)
			continue
		}
		s, err := proc.ParseSchedStat(p.readProcFile(t.schedstatPath))
		if err != nil {
			ended++
			continue
		}
		// Clamp at 0, because the counters restart if a new thread reuses the thread ID.
		ran := max(0, s.Run-t.lastSched.Run)
		waited := max(0, s.Wait-t.lastSched.Wait)
		p.totalSched.Run += ran
		p.totalSched.Wait += waited
		rounds := time.Duration(p.round - t.lastPollRound)
		if t.lastPollRound > 0 && (ran+waited)/rounds > busiest.Run+busiest.Wait {
			busiest.Run = ran / rounds
			busiest.Wait = waited / rounds
		}
		if ran > 0 && p.isGCThread(t) {
			p.gcTime += ran
			p.sawGCThread = true
		}
		t.lastPollRound = p.round
		if s.Slices > t.lastSched.Slices {
			p.totalSched.Slices += s.Slices - t.lastSched.Slices
		}
		// A thread that has not run since the last poll is still in the same wait. Some kernels do not count time
		// slices and report 0.
		same := s == t.lastSched && s.Slices > 0 && len(t.states) > 0 && t.states[0] != run.ThreadsRunning
		t.idlePolls++
		if !same {
			t.idlePolls = 0
		}
		t.lastSched = s
		if stopped {
			p.stateCounts[run.ThreadsStopped]++
			continue
		}
		if !same {
			t.states = t.states[:0]
			p.classifyThread(t)
		}
		p.countStates(t)
	}
	p.busiestThreadSched.Run += busiest.Run
	p.busiestThreadSched.Wait += busiest.Wait
	p.threadExited = ended > 0
	if seen := toPoll - ended; seen > 0 && seen < len(p.threads) {
		for name := range p.stateCounts {
			p.stateCounts[name] *= float64(len(p.threads)) / float64(seen)
		}
	}
	p.stateCounts[run.Threads] = float64(len(p.threads))
}

// gcThreadPrefixes are the prefixes of the names of HotSpot's GC threads.
var gcThreadPrefixes = []string{
	"GC Thread", "G1 ", "ZWorker", "ZDriver", "Shenandoah", "ParGC Thread", "CMS ", "GC task thread",
}

// isGCThread reports whether a thread belongs to a JVM's garbage collector.
func (p *processPoller) isGCThread(t *thread) bool {
	if t.name == nil {
		t.name, _ = proc.ReadFile(t.procDir + "comm")
	}
	return slices.ContainsFunc(gcThreadPrefixes,
		func(prefix string) bool { return bytes.HasPrefix(t.name, []byte(prefix)) })
}

// pollIntervalTicks returns the number of ticks between polls of the thread. Idle threads are polled less often,
// because programs keep threads that they seldom need.
func (t *thread) pollIntervalTicks() int {
	switch {
	case t.idlePolls >= longIdleAfterPolls:
		return longIdlePollIntervalTicks
	case t.idlePolls >= idleAfterPolls:
		return idlePollIntervalTicks
	}
	return 1
}

// countStates adds a thread's states to p.stateCounts.
func (p *processPoller) countStates(t *thread) {
	for _, what := range t.states {
		p.stateCounts[what]++
	}
}

// classifyThread determines what a thread is doing or waiting for, and appends the matching metric names to t.states.
func (p *processPoller) classifyThread(t *thread) {
	if !canReadThreadSyscalls() {
		p.readState(t)
		return
	}
	text := p.readProcFile(t.syscallPath)
	if bytes.HasPrefix(text, []byte("running")) {
		t.states = append(t.states, run.ThreadsRunning)
		return
	}
	number, rest, _ := bytes.Cut(text, []byte(" "))
	nr, err := strconv.Atoi(string(number))
	if err != nil { // the thread has exited, or belongs to another user
		if state, _ := p.readState(t); state == 'R' {
			t.states = append(t.states, run.ThreadsRunning)
		}
		return
	}
	if nr < 0 {
		if state, worker := p.readState(t); worker {
			t.states = append(t.states, run.ThreadsInFileCall)
		} else if state == 'D' {
			t.states = append(t.states, run.ThreadsInPageFault)
		}
		return
	}
	metric := metricByClass[syscallClasses[nr]]
	if metric == dependsOnFD {
		first, _, _ := bytes.Cut(rest, []byte(" "))
		metric = p.metricForFD(t, string(first))
	}
	if metric != "" {
		t.states = append(t.states, metric)
	}
	// Waits in futex and poll are never uninterruptible (state D), so their state need not be read.
	if metric != run.ThreadsInFutex && metric != run.ThreadsInPoll {
		p.readState(t)
	}
}

// readState returns a thread's state letter from /proc, and whether the thread is an io_uring worker in uninterruptible
// sleep. It also appends to t.states the metric that the letter implies.
func (p *processPoller) readState(t *thread) (state byte, worker bool) {
	b := p.readProcFile(t.procDir + "stat")
	name := bytes.IndexByte(b, '(')
	end := bytes.LastIndexByte(b, ')')
	if name < 0 || len(b) < end+3 {
		return 0, false
	}
	state = b[end+2]
	switch state {
	case 'D':
		t.states = append(t.states, run.ThreadsUninterruptible)
	case 'R':
		if !canReadThreadSyscalls() {
			t.states = append(t.states, run.ThreadsRunning)
		}
	}
	return state, state == 'D' && bytes.HasPrefix(b[name+1:], []byte("iou-wrk"))
}

// metricForFD returns the metric that counts a thread waiting on the given descriptor: the metric for files or that for
// sockets. It returns "" for other descriptors, such as pipes.
func (p *processPoller) metricForFD(t *thread, descriptor string) string {
	fd, err := strconv.ParseUint(descriptor, 0, 64)
	if err != nil {
		return ""
	}
	var st unix.Statx_t // use cached attributes, because the file system may hang
	path := t.procDir + "fd/" + strconv.FormatUint(fd, 10)
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE, &st) != nil {
		return ""
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG, unix.S_IFBLK:
		return run.ThreadsInFileCall
	case unix.S_IFSOCK:
		return run.ThreadsInSocketCall
	}
	return ""
}

// readProcFile returns the contents of a small file in /proc, or nothing if the read fails. The result is valid until
// the next read.
func (p *processPoller) readProcFile(path string) []byte {
	b, _ := p.files.Read(path)
	return b
}
