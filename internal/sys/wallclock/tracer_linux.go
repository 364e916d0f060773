package wallclock

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
)

const (
	stopWithin    = 4 * time.Second // long, because a throttled thread stops only when it gets a CPU
	stopPoll      = 200 * time.Microsecond
	readWithin    = 250 * time.Millisecond
	readPrecision = 100 * time.Microsecond

	traceOptions = unix.PTRACE_O_TRACESYSGOOD | unix.PTRACE_O_TRACESECCOMP | unix.PTRACE_O_TRACEEXEC |
		unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK | unix.PTRACE_O_EXITKILL
)

// A tracer is the state of the tracer process. One locked OS thread owns it, as ptrace requires; collectEvents uses
// only the last three fields. A thread that has stopped stays stopped until its event is handled.
type tracer struct {
	vdso      *vdso
	skew      Skew
	redirect  bool // whether the vDSO's clock functions jump to the stub
	reads     int  // number of read requests so far, which identifies the current one
	threads   map[int]*thread
	processes map[int]*process

	events chan event
	seized chan struct{} // wakes collectEvents when a thread has been attached
	// reapMu is held while an event is collected or handled. An exec waits until the other threads are reaped, so it
	// cannot take over the ID of a thread whose event is being handled.
	reaping sync.Mutex
}

type process struct {
	pid        int
	base       uint64 // address of the process's vDSO; 0 until the stub is written to it
	installing bool   // one of the process's threads is installing the seccomp filter
	filtered   bool
	problem    string
	asked      bool // the tracer is waiting for the process to read its clock
	reading    Reading
}

type thread struct {
	tid     int
	process *process
	atExit  func(*registers) // runs when the thread's current system call returns; may be nil
	saved   *registers       // the program's registers while the thread runs the stub's read routine; otherwise nil
	answers int              // the value of tracer.numReads when the thread entered the read routine
}

// collectEvents sends the events of traced threads to t.events. It needs its own thread: PTRACE_SEIZE waits for an exec
// in progress, and that exec waits until the other threads of its process have been reaped.
func (t *tracer) wait() {
	for {
		err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WSTOPPED|unix.WALL|unix.WNOWAIT, nil)
		if errors.Is(err, unix.ECHILD) {
			<-t.seized
		}
		var status unix.WaitStatus
		t.reaping.Lock()
		tid, _ := unix.Wait4(-1, &status, unix.WALL|unix.WNOHANG, nil)
		t.reaping.Unlock()
		if tid > 0 {
			t.events <- event{tid, status}
		}
	}
}

func (t *tracer) add(pid, tid int) *thread {
	if t.processes[pid] == nil {
		t.processes[pid] = &process{pid: pid}
	}
	t.threads[tid] = &thread{tid: tid, process: t.processes[pid]}
	return t.threads[tid]
}

// update traces the roots and their descendants, and applies the current skew to the processes of the new threads and
// of the threads in known. The threads are stopped meanwhile.
func (t *tracer) update(roots []int, known []*thread) error {
	stopped := known
	interrupt(stopped)
	for late := time.Now().Add(stopWithin); ; <-time.After(stopPoll) {
		// A search is sure to find every new thread only if all known threads had stopped before it began.
		running := slices.ContainsFunc(stopped, func(th *thread) bool {
			_, runs := position(th.tid)
			return runs
		})
		found, err := t.seize(roots)
		if err != nil {
			return err
		}
		stopped = append(stopped, found...)
		if !running && len(found) == 0 && !t.leaveEntries(stopped) {
			break
		}
		if time.Now().After(late) {
			return fmt.Errorf("the processes did not stop within %v", stopWithin)
		}
	}
	done := map[*process]bool{}
	for _, th := range stopped {
		done[th.process] = done[th.process] || t.patch(th)
	}
	return nil
}

func interrupt(threads []*thread) {
	for _, th := range threads {
		_ = unix.PtraceInterrupt(th.tid) // the thread may have exited
	}
}

// stepOutOfPrologues lets the threads run for a moment if one has stopped in a prologue that rewindToEntry cannot undo.
// It reports whether it did.
func (t *tracer) leaveEntries(threads []*thread) bool {
	inTheWay := func(th *thread) bool {
		pc, _ := position(th.tid)
		done := t.vdso.entered(pc - vdsoBase(th.tid))
		_, known := prologues[done]
		return done != "" && !known
	}
	if !slices.ContainsFunc(threads, inTheWay) {
		return false
	}
	t.serveUntil(time.Millisecond, func() bool { return false })
	interrupt(slices.Collect(maps.Values(t.threads)))
	return true
}

// seize attaches to and interrupts the threads of pids and their descendants that are not traced yet.
func (t *tracer) seize(pids []int) (found []*thread, err error) {
	for queue := slices.Clone(pids); len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		tids, _ := proc.Threads(pid) // the process may have exited
		for _, tid := range tids {
			if t.threads[tid] != nil {
				continue
			}
			if err := ptrace(unix.PTRACE_SEIZE, tid, traceOptions); err != nil {
				if err := refusal(tid, err); err != nil {
					return nil, err
				}
				continue
			}
			found = append(found, t.add(pid, tid))
			select {
			case t.seized <- struct{}{}:
			default:
			}
		}
		children, _ := proc.Children(pid)
		queue = append(queue, children...)
	}
	interrupt(found)
	return found, nil
}

// explainAttachError explains a failed attach. It returns nil if the thread has exited, or if this tracer already
// traces it and has not received its first event yet.
func refusal(tid int, cause error) error {
	by := procNumber(tid, "status", "TracerPid:")
	switch st, err := proc.ReadStat(tid); {
	case err != nil || st.Exiting || by == unix.Gettid():
		return nil
	case by > 0:
		return fmt.Errorf("%s already runs under a debugger or strace", st.Comm)
	default:
		return fmt.Errorf("attach to %s with ptrace: %w", st.Comm, cause)
	}
}

// patch writes the current skew to a thread's process, and reports whether the thread has a vDSO.
func (t *tracer) patch(th *thread) bool {
	p := th.process
	p.base = vdsoBase(th.tid)
	if p.base == 0 {
		return false
	}
	err := t.vdso.write(th.tid, p.base, t.vdso.render(p.base, t.skew, t.redirect))
	if err != nil && vdsoBase(th.tid) == p.base {
		p.problem = fmt.Sprint("change its vDSO: ", err)
	}
	return true
}

// readClocks makes each process call clock_gettime, and returns the readings sorted by PID.
func (t *tracer) read() (all []Reading) {
	t.reads++
	asked := slices.Collect(maps.Values(t.processes))
	for _, p := range asked {
		p.asked = true
		p.reading = Reading{}
	}
	interrupt(slices.Collect(maps.Values(t.threads)))
	pending := func(p *process) bool { return p.asked && p.problem == "" && t.processes[p.pid] == p }
	t.serveUntil(readWithin, func() bool { return !slices.ContainsFunc(asked, pending) })
	for _, p := range asked {
		p.asked = false
		if st, err := proc.ReadStat(p.pid); err == nil && t.processes[p.pid] == p {
			r := p.reading
			r.PID = p.pid
			r.Name = st.Comm
			r.Problem = p.problem
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b Reading) int { return a.PID - b.PID })
	return all
}

func (t *tracer) serveUntil(limit time.Duration, done func() bool) {
	for late := time.After(limit); !done(); {
		select {
		case e := <-t.events:
			t.handle(e)
		case <-late:
			return
		}
	}
}
