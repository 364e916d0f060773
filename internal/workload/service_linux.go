package workload

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/internal/history"
	"brownout/internal/run/owner"
	"brownout/internal/sys/sched"
	"brownout/internal/sys/sysmon"
	"brownout/internal/sys/timerfd"
)

// Scheduling parameters of the load generator; see raisePriority.
const (
	realTimePriority      = 10 // lower than that of the link emulator
	maxNonBlockingRunTime = 500 * time.Millisecond
)

// Serve is the main function of the load generator's process, "brownout _load". It returns the exit code when the
// supervisor closes the connection.
func Serve(dialers Dialers) int {
	// A garbage collection delays operations. The ballast makes collections rare while the heap is small, and is never
	// resident.
	ballast := make([]byte, 12<<20)
	defer runtime.KeepAlive(&ballast[0])
	warn(sched.SetNormal(0))
	if err := syscall.SetNonblock(fdControl, true); err != nil {
		fmt.Fprintln(os.Stderr, "load: this is an internal process of brownout, not a command:", err)
		return 2
	}
	syscall.CloseOnExec(fdControl)
	s := &service{conn: os.NewFile(fdControl, "supervisor"), dialers: dialers}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go globalScaler.run(ctx)
	err := s.serve()
	s.close()
	if err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		return 1
	}
	return 0
}

// raisePriority gives this process a real-time priority until end is called. The process falls back to normal
// scheduling if real-time scheduling is not permitted, or if a thread runs for maxNonBlockingRunTime without blocking.
//
// An open loop needs the priority to send on time: its clients represent separate machines, which busy nodes would not
// slow down. A closed loop does not use it, because it has no schedule to keep and would preempt the nodes for each
// reply.
func raisePriority() (end func()) {
	busy := make(chan os.Signal, 1)
	over := make(chan struct{})
	signal.Notify(busy, syscall.SIGXCPU)
	if err := sched.SetRealTimePriority(realTimePriority, maxNonBlockingRunTime, false); err != nil {
		signal.Stop(busy)
		warn(errors.Join(err, sched.SetNormal(0))) // some threads may already have the real-time priority
		return func() {}
	}
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-busy:
			warn(fmt.Errorf("real-time priority dropped: a thread ran for %v without blocking", maxNonBlockingRunTime))
		case <-over:
		}
		warn(sched.SetNormal(0))
	})
	return func() {
		close(over)
		watch.Wait()
		signal.Stop(busy)
	}
}

// A service handles the supervisor's calls in the load generator process.
type service struct {
	conn          *os.File
	dialers       Dialers
	outMu         sync.Mutex
	jobs          sync.WaitGroup
	leaderQueries leaderQueries
	nodes         atomic.Pointer[[]Node]

	mu    sync.Mutex         // guards the fields below; the supervisor requests one job at a time
	stop  context.CancelFunc // cancels the running job; nil if there is none
	pool  *pool
	spool *os.File
}

func (s *service) send(a controlReply) {
	b, err := json.Marshal(a)
	if err != nil {
		b = fmt.Appendf(nil, `{"id":%d,"error":%q}`, a.ID, err.Error())
	}
	s.outMu.Lock()
	defer s.outMu.Unlock()
	_, _ = s.conn.Write(append(b, '\n')) // if the supervisor is gone, serve fails to read and returns
}

// serve answers calls until the supervisor hangs up.
func (s *service) serve() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer s.jobs.Wait()
	defer cancel()
	in := json.NewDecoder(bufio.NewReader(s.conn))
	for {
		var c controlCall
		err := in.Decode(&c)
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read call: %w", err)
		}
		if c.Roles && c.Spec != nil {
			c.Spec.leaderOf = s.leaderOf
		}
		if c.Spec != nil {
			s.nodes.Store(&c.Spec.Nodes)
			c.Spec.nodes = func() []Node { return *s.nodes.Load() }
			c.Spec.onTakeover = func(t Takeover) { s.send(controlReply{Takeover: &t}) }
		}
		if a, ok := s.handleControl(c); ok {
			s.send(a)
			continue
		}
		if c.Verb == "finish" { // the supervisor has given up on the running job
			s.stopJob()
			s.jobs.Wait()
		}
		s.mu.Lock()
		if s.stop != nil {
			s.mu.Unlock()
			s.send(controlReply{ID: c.ID, Error: "load generator: " + c.Verb + " while it is busy"})
			continue
		}
		job, stop := context.WithCancel(ctx)
		s.stop = stop
		s.mu.Unlock()
		s.jobs.Go(func() {
			a := controlReply{ID: c.ID}
			if err := s.runJob(job, c, &a); err != nil {
				a.setError(fmt.Errorf("%s: %w", c.Verb, err))
			}
			s.mu.Lock()
			s.stop = nil
			s.mu.Unlock()
			stop()
			s.send(a)
		})
	}
}

// handleControl handles the calls that are allowed while a job runs. ok is false for any other call.
func (s *service) handleControl(c controlCall) (a controlReply, ok bool) {
	a.ID = c.ID
	switch {
	case c.Role != nil:
		s.leaderQueries.resolve(c.QueryID, *c.Role)
	case c.Verb == "nodes":
		s.nodes.Store(&c.Nodes)
	case c.Verb == "notice":
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.pool != nil {
			s.pool.handleNotice(c.Notice)
		}
	case c.Verb == "health":
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.pool != nil {
			a.Health = s.pool.streak.healthSince(c.Since, c.End)
		}
	case c.Verb == "stop":
		s.stopJob()
	case c.Verb == "end":
		if err := s.setEndTime(c.End); err != nil {
			a.setError(err)
		}
	default:
		return a, false
	}
	return a, true
}

func (s *service) stopJob() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stop != nil {
		s.stop()
	}
}

func (s *service) setEndTime(end time.Duration) error {
	s.mu.Lock()
	p := s.pool
	s.mu.Unlock()
	if p == nil {
		return ErrNotRunning
	}
	return p.setEndTime(end)
}

// runJob performs a call that may take long, and stores its result in a.
func (s *service) runJob(ctx context.Context, c controlCall, a *controlReply) (err error) {
	if c.Verb == "finish" {
		return s.finish()
	}
	if c.Spec == nil {
		return errors.New("no spec")
	}
	d, err := s.dialers(c.Spec.Target)
	if err != nil {
		return err
	}
	if err := s.open(ctx, d, *c.Spec); err != nil {
		return err
	}
	notify := func(n LoadUpdate) { s.send(controlReply{LoadUpdate: n}) }
	switch c.Verb {
	case "dial": // open has already created the clients
	case "first":
		a.FirstWrite, err = s.pool.sendFirstWrite(ctx, c.TimeLimit)
	case "preload":
		err = s.pool.preload(ctx, d, notify)
	case "calibrate":
		a.Capacity, err = s.pool.calibrate(ctx)
	case "spares":
		s.pool.connectSpares(ctx, c.Latency)
	case "run":
		if err := c.Spec.validateForRun(); err != nil {
			return err
		}
		timer, err := timerfd.New()
		if err != nil {
			return err
		}
		defer timer.Close()
		if !c.Spec.Load.Closed {
			defer raisePriority()()
		}
		if c.Spec.Unpaced { // No latency is measured, and sysmon would take a tenth of the load's CPU time.
			sysmon.Demote()
		}
		rep, err := s.pool.run(ctx, timer.Sleep, notify)
		a.Report = &rep
		return err
	case "hangup":
		s.pool.closeClients()
	case "release":
		s.pool.actors.drain(ctx, c.TimeLimit)
		s.pool.close()
		s.pool.actors = nil
		s.pool.singleFinalReader = true
	case "probe":
		if c.Probe == nil {
			return errors.New("no probe")
		}
		a.Refusal, err = s.pool.sendProbe(ctx, *c.Probe, *c.Spec)
	case "read_back":
		a.FinalReads = new(FinalReadResult)
		*a.FinalReads, err = s.pool.readBackRequests(ctx, c.TimeLimit, c.Recovery, notify)
	case "final":
		keys := c.Keys
		began := time.Now()
		if keys == nil {
			keys = append(s.pool.writtenKeys(), s.pool.canaries.keys()...)
		}
		a.FinalReads = &FinalReadResult{Keys: len(keys)}
		a.FinalReads.Missing, err = s.pool.finalReads(ctx, d, keys, c.TimeLimit, notify)
		a.FinalReads.Elapsed = time.Since(began)
	case "list_replicas":
		a.Readable = s.pool.openReplicaReaders(ctx)
	case "compare_replicas":
		a.ReplicaReads, err = s.pool.compareReplicas(ctx, c.Comparison)
	case "remove_canaries":
		a.CanariesLeft, err = s.pool.removeCanaries(ctx, c.Comparison.MustServe, c.Comparison.Patience)
	default:
		err = errors.New("unknown verb")
	}
	return err
}

// open creates the clients and the spool on the first call. Later calls only update the times and the rate.
func (s *service) open(ctx context.Context, d Dialer, spec Spec) error {
	if s.pool != nil {
		s.pool.updateSpec(spec)
		return nil
	}
	if err := spec.validate(); err != nil {
		return err
	}
	spool, err := owner.OpenFile(spec.SpoolPath, os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		return fmt.Errorf("open spool: %w", err)
	}
	p, err := newPool(ctx, spec, d, history.NewRecorder(spool))
	if err != nil {
		return errors.Join(err, spool.Close())
	}
	s.mu.Lock()
	s.pool = p
	s.spool = spool
	s.mu.Unlock()
	return nil
}

// finish completes and syncs the spool, and writes the history from it.
func (s *service) finish() error {
	if s.pool == nil {
		return nil
	}
	s.pool.actors.stop()
	if err := s.pool.rec.End(); err != nil {
		return err
	}
	if err := s.spool.Sync(); err != nil {
		return fmt.Errorf("sync spool: %w", err)
	}
	return writeHistory(s.pool.spec)
}

func (s *service) close() {
	if s.pool != nil {
		s.pool.close()
		_ = s.spool.Close() // finish has synced the spool, or the run was abandoned
	}
}
