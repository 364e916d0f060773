package workload

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
	fileowner "brownout/internal/run/owner"
	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// A Generator is the supervisor's handle on the load generator process.
type Generator struct {
	conn       *os.File
	logPath    string
	pid        int
	done       chan struct{} // closed when the process has ended and waitErr is set
	waitErr    error
	violations chan Violation            // receives the first violation
	programs   proc.DescendantCPUTracker // the child processes of the load generator that run client programs

	mu           sync.Mutex
	lastCallID   int64
	pendingCalls map[int64]chan controlReply
	progress     Progress
	spec         Spec // the spec that was passed to Run
	started      bool // Run was called, so there is a history to write
	finished     bool
	runCallID    int64       // the id of the pending "run" call, or 0
	hangTimer    *time.Timer // ends a run that hangs
	leaderOf     LeaderOf
	onTakeover   func(leader, successor string) // may be nil
	onKeys       func(KeyProgress)
}

// Start starts the load generator in the network namespace ns, or in the caller's namespace if ns is nil. The process
// dies with its parent. run is the run's short id, which marks the process for cleanup; logPath receives its output.
func Start(ctx context.Context, exe string, ns *os.File, logPath, run string) (*Generator, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	owner, err := undo.CurrentOwner(run)
	if err != nil {
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	if ns != nil {
		// A client reconnects after each timeout. With the kernel's defaults, closed connections would use up the local
		// ports at 470 connections a second, and connect(2) would take long to find a free port. Errors are ignored,
		// because /proc/sys may be read-only.
		_ = link.SetSysctls(ns, link.SysctlSetting{Path: "ipv4/tcp_max_tw_buckets", Value: "2048"},
			link.SysctlSetting{Path: "ipv4/ip_local_port_range", Value: "16384 65535"})
	}
	log, err := fileowner.OpenFile(logPath, os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	defer log.Close()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("start load generator: socket pair: %w", err)
	}
	parentEnd := os.NewFile(uintptr(fds[0]), "load generator")
	childEnd := os.NewFile(uintptr(fds[1]), "supervisor")
	defer childEnd.Close()
	cmd := exec.Command(exe, "_load")
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.ExtraFiles = []*os.File{childEnd}
	cmd.Env = []string{undo.RunEnvVar + "=" + owner.String(), "PATH=/usr/bin:/bin", "HOME=/"}
	cmd.Env = append(cmd.Env, secret.Environ()...)
	// Start a new session, because Ctrl-C at the terminal must reach only the supervisor, which handles it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}

	g := &Generator{
		conn: parentEnd, logPath: logPath, done: make(chan struct{}), violations: make(chan Violation, 1),
		pendingCalls: map[int64]chan controlReply{},
	}
	started := make(chan error, 1)
	go func() {
		// The kernel sends Pdeathsig when the forking thread exits, so keep that thread until the process has ended.
		startAndWait := func() error {
			proc.ResetTimerSlack()
			err := cmd.Start()
			if err == nil {
				g.pid = cmd.Process.Pid
			}
			started <- err
			if err != nil {
				return nil
			}
			return cmd.Wait()
		}
		var err error
		if ns == nil {
			runtime.LockOSThread()
			err = startAndWait()
		} else {
			err = netns.Do(ns, startAndWait)
		}
		select {
		case started <- err: // the namespace could not be entered
		default:
		}
		g.waitErr = err
		close(g.done)
	}()
	if err := <-started; err != nil {
		<-g.done
		parentEnd.Close()
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	go g.readReplies()
	return g, nil
}

// readReplies receives and dispatches replies until the process closes its end of the connection.
func (g *Generator) readReplies() {
	in := json.NewDecoder(bufio.NewReader(g.conn))
	for {
		var a controlReply
		if err := in.Decode(&a); err != nil {
			g.mu.Lock()
			for id, ch := range g.pendingCalls {
				delete(g.pendingCalls, id)
				close(ch)
			}
			g.pendingCalls = nil
			g.mu.Unlock()
			return
		}
		g.mu.Lock()
		if a.Progress != nil {
			g.progress = *a.Progress
		}
		if a.LeaderQueryNode != "" {
			go g.answerLeaderQuery(g.leaderOf, a.LeaderQueryNode, a.QueryID)
		}
		if a.Takeover != nil && g.onTakeover != nil {
			g.onTakeover(a.Takeover.Leader, a.Takeover.Successor)
		}
		if a.Violation != nil {
			select {
			case g.violations <- *a.Violation:
			default: // an earlier violation has not been received yet
			}
		}
		ch := g.pendingCalls[a.ID]
		delete(g.pendingCalls, a.ID)
		onKeys := g.onKeys
		g.mu.Unlock()
		if a.Keys != nil && onKeys != nil {
			onKeys(*a.Keys)
		}
		if ch != nil {
			ch <- a
		}
	}
}

// ErrExited reports that the load generator exited before it answered.
var ErrExited = errors.New("the load generator exited")

// send writes a call, and returns its id and the channel for its reply. The channel is closed if the connection ends
// before the reply.
func (g *Generator) send(c controlCall) (int64, chan controlReply, error) {
	ch := make(chan controlReply, 1)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pendingCalls == nil {
		return 0, nil, g.exitError()
	}
	g.lastCallID++
	c.ID = g.lastCallID
	c.Roles = g.leaderOf != nil
	b, err := json.Marshal(c)
	if err != nil {
		return 0, nil, fmt.Errorf("call load generator: %w", err)
	}
	g.pendingCalls[c.ID] = ch
	_ = g.conn.SetWriteDeadline(time.Now().Add(5 * time.Second)) // a working generator reads immediately
	if _, err := g.conn.Write(append(b, '\n')); err != nil {
		delete(g.pendingCalls, c.ID)
		return 0, nil, fmt.Errorf("call load generator: %w", errors.Join(g.exitError(), err))
	}
	return c.ID, ch, nil
}

// awaitReply waits for the reply to a call.
func (g *Generator) awaitReply(ctx context.Context, id int64, ch chan controlReply) (controlReply, error) {
	select {
	case a, ok := <-ch:
		switch {
		case !ok:
			return a, g.exitError()
		case a.Error != "":
			return a, a.err()
		}
		return a, nil
	case <-ctx.Done():
		g.mu.Lock()
		delete(g.pendingCalls, id)
		g.mu.Unlock()
		return controlReply{}, context.Cause(ctx)
	}
}

func (g *Generator) roundTrip(ctx context.Context, c controlCall) (controlReply, error) {
	id, ch, err := g.send(c)
	if err != nil {
		return controlReply{}, err
	}
	return g.awaitReply(ctx, id, ch)
}

// callWithTimeout sends a call and waits at most d for the reply, in case the process hangs.
func (g *Generator) callWithTimeout(ctx context.Context, d time.Duration, c controlCall) (controlReply, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d, fmt.Errorf("the load generator did not answer within %v", d))
	defer cancel()
	return g.roundTrip(ctx, c)
}

// exitError returns an error that describes how the process ended and quotes the end of its log. It waits up to a
// second for the exit, since the connection breaks before the process is reaped.
func (g *Generator) exitError() error {
	t := time.NewTimer(time.Second)
	defer t.Stop()
	select {
	case <-g.done:
	case <-t.C:
		return ErrExited
	}
	how := "exit code 0"
	if g.waitErr != nil {
		how = g.waitErr.Error()
	}
	err := fmt.Errorf("%w: %s", ErrExited, how)
	if tail := logTail(g.logPath); tail != "" {
		return &run.OutputError{Err: err, Quoted: run.Excerpt{Source: run.ExcerptFromLog, Tail: tail}}
	}
	return err
}

func logTail(path string) string {
	const maxBytes = 2000
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	if st, err := f.Stat(); err == nil && st.Size() > maxBytes {
		_, _ = f.Seek(-maxBytes, io.SeekEnd)
	}
	b, _ := io.ReadAll(io.LimitReader(f, maxBytes))
	return string(b)
}

// PID returns the process's pid.
func (g *Generator) PID() int { return g.pid }

// ClientProgramsCPUTime returns the CPU time that the load generator's child processes, the client programs, have used
// so far.
func (g *Generator) ClientProgramsCPUTime() time.Duration { return g.programs.CPUTime(g.pid) }

// Dial creates the load's clients and waits until they are ready, so that their start-up does not count as latency.
func (g *Generator) Dial(ctx context.Context, s Spec) error {
	ctx, cancel := context.WithTimeoutCause(ctx, dialTimeout,
		fmt.Errorf("the clients were not ready within %v", dialTimeout))
	defer cancel()
	_, err := g.roundTrip(ctx, controlCall{Verb: "dial", Spec: &s})
	return err
}

// FirstWrite creates the load's clients if necessary, sends a write and reads it back. It retries until timeout.
func (g *Generator) FirstWrite(ctx context.Context, s Spec, timeout time.Duration) (FirstWrite, error) {
	replyTimeout := timeout + 4*s.Load.Timeout + 2*dialTimeout
	a, err := g.callWithTimeout(ctx, replyTimeout, controlCall{Verb: "first", Spec: &s, TimeLimit: timeout})
	return a.FirstWrite, err
}

// dialTimeout limits the time that all clients may take to start.
const dialTimeout = time.Minute

// Calibrate measures the store's capacity. It runs the load as an unrecorded closed loop on separate keys, with more
// and more clients.
func (g *Generator) Calibrate(ctx context.Context, s Spec) (run.Capacity, error) {
	replyTimeout := calibrationTimeLimit + 4*s.Load.Timeout + 2*dialTimeout
	a, err := g.callWithTimeout(ctx, replyTimeout, controlCall{Verb: "calibrate", Spec: &s})
	return a.Capacity, err
}

// ConnectSpares connects the clients that the load will need at the given latency, as far as the pool can grow.
func (g *Generator) ConnectSpares(ctx context.Context, s Spec, latency time.Duration) error {
	replyTimeout := spareTimeLimit + s.Load.Timeout + 2*dialTimeout
	_, err := g.callWithTimeout(ctx, replyTimeout, controlCall{Verb: "spares", Spec: &s, Latency: latency})
	return err
}

// OnKeyProgress sets the function that receives progress updates during the preload and the final reads.
func (g *Generator) OnKeyProgress(f func(KeyProgress)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onKeys = f
}

// Preload writes every key once. The error matches [ErrPreload] if the store stops accepting writes.
func (g *Generator) Preload(ctx context.Context, s Spec) error {
	const maxTimePerKey = 100 * time.Millisecond
	_, err := g.callWithTimeout(ctx, 2*dialTimeout+time.Duration(s.Load.Keys)*maxTimePerKey,
		controlCall{Verb: "preload", Spec: &s})
	return err
}

// Run runs the load. It returns at the load's planned end, after [Generator.Stop], when ctx ends or when the process
// dies. By then every request that was sent has completed or timed out. The report is valid unless the process died.
func (g *Generator) Run(ctx context.Context, s Spec) (Report, error) {
	if err := s.validateForRun(); err != nil {
		return Report{}, fmt.Errorf("load: %w", err)
	}
	// The timer only guards against a hung process: a run normally ends by itself shortly after its planned end.
	runCtx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	hangTimer := time.AfterFunc(s.runTimeout(),
		func() { cancel(errors.New("the load generator did not stop at the end of the load")) })
	defer hangTimer.Stop()
	id, ch, err := g.send(controlCall{Verb: "run", Spec: &s})
	if err != nil {
		return Report{}, err
	}
	g.mu.Lock()
	g.spec = s
	g.started = true
	g.runCallID = id
	g.hangTimer = hangTimer
	g.mu.Unlock()
	defer context.AfterFunc(ctx, g.Stop)()
	a, err := g.awaitReply(runCtx, id, ch)
	g.mu.Lock()
	g.runCallID = 0
	g.hangTimer = nil
	g.mu.Unlock()
	if a.Report == nil {
		a.Report = &Report{}
	}
	return *a.Report, err
}

// runTimeout returns the time after which a load has certainly ended, even if it has not started yet.
func (s Spec) runTimeout() time.Duration { return s.End + 3*s.Load.Timeout + 30*time.Second }

// EndAt changes the end time of the running load.
func (g *Generator) EndAt(ctx context.Context, end time.Duration) error {
	if _, err := g.roundTrip(ctx, controlCall{Verb: "end", End: end}); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.hangTimer != nil { // the timer is nil if the run has ended meanwhile
		g.spec.End = end
		g.hangTimer.Reset(g.spec.runTimeout())
	}
	return nil
}

// Progress returns the metrics of the last second, updated every half second.
func (g *Generator) Progress() Progress {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.progress
}

// Health reports whether the store served the operations that were sent between since and now, both on the run's clock.
// The generator starts tracking those operations at the first call with a new value of since.
func (g *Generator) Health(ctx context.Context, since, now time.Duration) Health {
	// Ignore the error: Run reports it if the generator has exited.
	a, _ := g.roundTrip(ctx, controlCall{Verb: "health", Since: since, End: now})
	return a.Health
}

// Violated returns a channel that receives the first violation that the online checker finds. The violation is sent
// without waiting for requests in flight.
func (g *Generator) Violated() <-chan Violation { return g.violations }

// Stop ends a run early. Requests in flight keep their timeout.
func (g *Generator) Stop() {
	_, _, _ = g.send(controlCall{Verb: "stop"}) // an error means that the generator has already exited
}

// Notify tells the load generator that the store is faulty or may have lost writes. It does not wait for a reply.
func (g *Generator) Notify(n AuditNotice) {
	_, _, _ = g.send(controlCall{Verb: "notice", Notice: n}) // an error means that the generator has already exited
}

// CloseClients closes the clients of the scheduled operations. The load cannot run again.
func (g *Generator) CloseClients(ctx context.Context, s Spec) error {
	_, err := g.callWithTimeout(ctx, dialTimeout, controlCall{Verb: "hangup", Spec: &s})
	return err
}

// Release waits up to timeout for the workload's background clients (actors) to finish, and closes all clients. Any
// final reads after that use only one client.
func (g *Generator) Release(ctx context.Context, s Spec, timeout time.Duration) error {
	_, err := g.callWithTimeout(ctx, timeout+dialTimeout, controlCall{Verb: "release", Spec: &s, TimeLimit: timeout})
	return err
}

// FinalReads reads each key linearizably until a read succeeds, and records the reads in the history's phase "final".
// It returns the keys that it could not read. If keys is empty, it reads all keys that the load wrote. It gives up when
// no read has succeeded for timeout, and takes at most timeout plus a few milliseconds per key.
func (g *Generator) FinalReads(
	ctx context.Context, s Spec, keys []string, timeout time.Duration,
) (missing []string, err error) {
	r, err := g.ReadBack(ctx, s, keys, timeout)
	return r.Missing, err
}

// ReadBackRequests reads back the requests of an HTTP load, and records the read-backs in the history's phase "final".
// It gives up on a server that has not responded for timeout. recovery is how long it waits for a missing effect by
// default, or 0 for no wait. sent is the number of requests that the load sent.
func (g *Generator) ReadBackRequests(
	ctx context.Context, s Spec, timeout, recovery time.Duration, sent int,
) (FinalReadResult, error) {
	var perRequest int
	for _, r := range s.Load.HTTP.Requests {
		perRequest = max(perRequest, len(r.Verify))
	}
	replyTimeout := 2*readBackTimeLimit(s.Load, recovery, sent*perRequest) + dialTimeout
	call := controlCall{Verb: "read_back", Spec: &s, TimeLimit: timeout, Recovery: recovery}
	a, err := g.callWithTimeout(ctx, replyTimeout, call)
	return *cmp.Or(a.FinalReads, &FinalReadResult{}), err
}

// ReadBack is [Generator.FinalReads] that also returns the number of keys and the duration.
func (g *Generator) ReadBack(
	ctx context.Context, s Spec, keys []string, timeout time.Duration,
) (FinalReadResult, error) {
	replyTimeout := 2*timeout + time.Duration(max(len(keys), s.Load.Keys+maxCanaries))*finalTimePerKey +
		s.Load.Timeout + 5*time.Second
	replyTimeout += extraDrainTime(s.Load)
	a, err := g.callWithTimeout(ctx, replyTimeout, controlCall{Verb: "final", Spec: &s, Keys: keys, TimeLimit: timeout})
	if a.FinalReads == nil {
		return FinalReadResult{}, err
	}
	return *a.FinalReads, err
}

// OpenReplicaReaders prepares the reads of [Spec.ReplicaReads], and returns the replicas that serve reads.
func (g *Generator) OpenReplicaReaders(ctx context.Context, s Spec) ([]string, error) {
	a, err := g.callWithTimeout(ctx, dialTimeout+2*s.Load.Timeout, controlCall{Verb: "list_replicas", Spec: &s})
	return a.Readable, err
}

// CompareReplicas reads each replica after the load, and reports on all reads of the replicas.
func (g *Generator) CompareReplicas(ctx context.Context, s Spec, want ReplicaComparison) (run.ReplicaReadsData, error) {
	lastRound := dialTimeout + minKeysPerReplica*max(s.Load.Timeout, minFinalTimeout)
	call := controlCall{Verb: "compare_replicas", Spec: &s, Comparison: want}
	a, err := g.callWithTimeout(ctx, (1+maxPatienceFactor)*want.Patience+oldValueTimeout+lastRound, call)
	return a.ReplicaReads, err
}

// canaryPassTimeLimit guards against a hung process while the canaries are removed.
const canaryPassTimeLimit = 10 * time.Minute

// RemoveCanaries deletes the canaries, waits up to patience for the replicas to follow, and returns how many are left.
func (g *Generator) RemoveCanaries(
	ctx context.Context, s Spec, replicas []string, patience time.Duration,
) (left int, _ error) {
	want := ReplicaComparison{MustServe: replicas, Patience: patience}
	call := controlCall{Verb: "remove_canaries", Spec: &s, Comparison: want}
	a, err := g.callWithTimeout(ctx, canaryPassTimeLimit+patience, call)
	return a.CanariesLeft, err
}

// Finish writes the history and ends the process. If the process has already exited, Finish recovers the history from
// the spool; see [Recover]. Calling Finish again has no effect.
func (g *Generator) Finish(ctx context.Context) error {
	g.mu.Lock()
	if g.finished {
		g.mu.Unlock()
		return nil
	}
	g.finished = true
	spec := g.spec
	started := g.started
	g.mu.Unlock()
	_, err := g.roundTrip(ctx, controlCall{Verb: "finish"})
	g.conn.Close() // this makes the process exit
	if werr := g.Wait(ctx); werr != nil && err == nil {
		err = werr
	}
	if err == nil || !started {
		return err
	}
	if rerr := Recover(spec); rerr != nil {
		return errors.Join(err, fmt.Errorf("recover history: %w", rerr))
	}
	return err
}

// Wait waits for the process to exit, and kills it if ctx ends first.
func (g *Generator) Wait(ctx context.Context) error {
	select {
	case <-g.done:
	case <-ctx.Done():
		_ = syscall.Kill(g.pid, syscall.SIGKILL) // the pid is still valid, since done is not closed
		<-g.done
	}
	if g.waitErr != nil {
		return fmt.Errorf("%w: %w", ErrExited, g.waitErr)
	}
	return nil
}

// Done returns a channel that is closed when the process has ended.
func (g *Generator) Done() <-chan struct{} { return g.done }

// Probe sends a probe from the load generator's process. It returns nil if the store served it.
func (g *Generator) Probe(ctx context.Context, s Spec, p Probe) (*Refusal, error) {
	replyTimeout := 2*p.Timeout + s.Load.Timeout + 5*time.Second
	a, err := g.callWithTimeout(ctx, replyTimeout, controlCall{Verb: "probe", Spec: &s, Probe: &p})
	return a.Refusal, err
}
