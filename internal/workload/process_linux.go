package workload

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"brownout/internal/history"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/sched"
	"brownout/internal/sys/timerfd"
	"brownout/internal/undo"
)

// fdControl is the load generator's end of the socket pair to its supervisor.
const fdControl = 3

// How the load generator is scheduled; see keepTime.
const (
	priority  = 10 // real-time, less than the wire's
	busyLimit = 500 * time.Millisecond
	niceness  = -10
)

// A call is one line from the supervisor. The load generator answers each with
// a reply of the same number, in any order.
type call struct {
	ID     int64         `json:"id"`
	Verb   string        `json:"verb"` // dial, calibrate, run, end, stop, final, probe, finish, role
	Spec   *Spec         `json:"spec,omitempty"`
	Keys   []string      `json:"keys,omitempty"`
	Within time.Duration `json:"within_ns,omitempty"`
	End    time.Duration `json:"end_ns,omitempty"`
	Probe  *Probe        `json:"probe,omitempty"`

	Roles    bool        `json:"roles,omitempty"`    // the supervisor answers questions for the leader
	Question int64       `json:"question,omitempty"` // of role: the question that Role answers
	Role     *roleAnswer `json:"role,omitempty"`
}

// An answer is one line from the load generator; number 0 is news.
type answer struct {
	ID      int64   `json:"id"`
	Error   string  `json:"error,omitempty"`
	MaxPerS float64 `json:"max_per_s,omitempty"`
	Report  *Report `json:"report,omitempty"`
	Back    *Back   `json:"back,omitempty"`
	News

	Refusal *Refusal `json:"refusal,omitempty"` // of probe

	RoleOf   string `json:"role_of,omitempty"` // the node that the supervisor shall ask for the leader
	Question int64  `json:"question,omitempty"`
}

// A Generator is the load generator's process, seen from its supervisor.
type Generator struct {
	conn     *os.File
	logPath  string
	pid      int
	done     chan struct{} // closed when the process has ended and waitErr is set
	waitErr  error
	found    chan Violation // the first
	programs proc.Family    // of clients

	mu       sync.Mutex
	next     int64
	waiting  map[int64]chan answer
	progress Progress
	spec     Spec // of the run
	started  bool // a run: there is a history to write
	finished bool
	running  int64       // the call of the run, 0 if none
	bound    *time.Timer // ends a run that hangs
	leaderOf LeaderOf
}

// Start starts the load generator in a network namespace (nil: in our own). It
// ends when we end, whatever the way. run is the run's short id, which marks the
// process for those who look for leftovers; logPath takes what it says.
func Start(ctx context.Context, exe string, ns *os.File, logPath, run string) (*Generator, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	owner, err := undo.Self(run)
	if err != nil {
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	log, err := os.OpenFile(logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	defer log.Close()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("start load generator: socket pair: %w", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "load generator"), os.NewFile(uintptr(fds[1]), "supervisor")
	defer theirs.Close()
	cmd := exec.Command(exe, "_load")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{theirs}
	cmd.Env = []string{undo.RunEnv + "=" + owner.String(), "PATH=/usr/bin:/bin", "HOME=/"}
	// A session of its own: Ctrl-C at the terminal is for the supervisor, who knows
	// what to do about it, and the kernel shares CPU time among sessions; see sched.Favour.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}

	g := &Generator{conn: ours, logPath: logPath, done: make(chan struct{}), found: make(chan Violation, 1), waiting: map[int64]chan answer{}}
	begun := make(chan error, 1)
	go func() {
		// The death signal comes when the thread that forked ends, so the thread stays until the process has ended.
		life := func() error {
			proc.UsualSlack()
			err := cmd.Start()
			if err == nil {
				g.pid = cmd.Process.Pid
			}
			begun <- err
			if err != nil {
				return nil
			}
			return cmd.Wait()
		}
		var err error
		if ns == nil {
			runtime.LockOSThread()
			err = life()
		} else {
			err = netns.Do(ns, life)
		}
		select {
		case begun <- err: // the namespace could not be entered
		default:
		}
		g.waitErr = err
		close(g.done)
	}()
	if err := <-begun; err != nil {
		<-g.done
		ours.Close()
		return nil, fmt.Errorf("start load generator: %w", err)
	}
	go g.read()
	return g, nil
}

// read takes in answers until the process closes its end.
func (g *Generator) read() {
	in := json.NewDecoder(bufio.NewReader(g.conn))
	for {
		var a answer
		if err := in.Decode(&a); err != nil {
			g.mu.Lock()
			for id, ch := range g.waiting {
				delete(g.waiting, id)
				close(ch)
			}
			g.waiting = nil
			g.mu.Unlock()
			return
		}
		g.mu.Lock()
		if a.Progress != nil {
			g.progress = *a.Progress
		}
		if a.RoleOf != "" {
			go g.answerRole(g.leaderOf, a.RoleOf, a.Question)
		}
		if a.Violation != nil {
			select {
			case g.found <- *a.Violation:
			default: // a later run's
			}
		}
		ch := g.waiting[a.ID]
		delete(g.waiting, a.ID)
		g.mu.Unlock()
		if ch != nil {
			ch <- a
		}
	}
}

// ErrGone says that the load generator's process ended before it answered.
var ErrGone = errors.New("the load generator ended")

// send writes a call; its answer comes through the channel, which is closed if none comes any more.
func (g *Generator) send(c call) (int64, chan answer, error) {
	ch := make(chan answer, 1)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waiting == nil {
		return 0, nil, g.gone()
	}
	g.next++
	c.ID, c.Roles = g.next, g.leaderOf != nil
	b, err := json.Marshal(c)
	if err != nil {
		return 0, nil, fmt.Errorf("ask load generator: %w", err)
	}
	g.waiting[c.ID] = ch
	_ = g.conn.SetWriteDeadline(time.Now().Add(5 * time.Second)) // it reads at once or is stuck
	if _, err := g.conn.Write(append(b, '\n')); err != nil {
		delete(g.waiting, c.ID)
		return 0, nil, fmt.Errorf("ask load generator: %w", errors.Join(g.gone(), err))
	}
	return c.ID, ch, nil
}

// await waits for an answer.
func (g *Generator) await(ctx context.Context, id int64, ch chan answer) (answer, error) {
	select {
	case a, ok := <-ch:
		switch {
		case !ok:
			return a, g.gone()
		case a.Error != "":
			return a, errors.New(a.Error)
		}
		return a, nil
	case <-ctx.Done():
		g.mu.Lock()
		delete(g.waiting, id)
		g.mu.Unlock()
		return answer{}, context.Cause(ctx)
	}
}

func (g *Generator) ask(ctx context.Context, c call) (answer, error) {
	id, ch, err := g.send(c)
	if err != nil {
		return answer{}, err
	}
	return g.await(ctx, id, ch)
}

// gone says how the process ended, with the end of its log. It waits a moment
// for that end, since the connection breaks before the process is reaped.
func (g *Generator) gone() error {
	t := time.NewTimer(time.Second)
	defer t.Stop()
	select {
	case <-g.done:
	case <-t.C:
		return ErrGone
	}
	how := "it exited"
	if g.waitErr != nil {
		how = g.waitErr.Error()
	}
	if tail := logTail(g.logPath); tail != "" {
		how += "; the end of its log:\n" + tail
	}
	return fmt.Errorf("%w: %s", ErrGone, how)
}

func logTail(path string) string {
	const most = 2000
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	if st, err := f.Stat(); err == nil && st.Size() > most {
		_, _ = f.Seek(-most, io.SeekEnd)
	}
	b, _ := io.ReadAll(io.LimitReader(f, most))
	return string(b)
}

// PID returns the process's pid.
func (g *Generator) PID() int { return g.pid }

// ProgramsCPU returns the CPU time that the clients' own processes have used so far.
func (g *Generator) ProgramsCPU() time.Duration { return g.programs.CPUTime(g.pid) }

// Dial makes the load's clients and returns when they are ready: what they need to start is no
// response time of the target's.
func (g *Generator) Dial(ctx context.Context, s Spec) error {
	ctx, cancel := context.WithTimeoutCause(ctx, dialWithin, fmt.Errorf("the clients are not ready within %v", dialWithin))
	defer cancel()
	_, err := g.ask(ctx, call{Verb: "dial", Spec: &s})
	return err
}

// dialWithin bounds the start of all clients.
const dialWithin = time.Minute

// Calibrate runs the load as a closed loop for d, on keys of its own and
// unrecorded, and returns the operations a second that the target sustains.
func (g *Generator) Calibrate(ctx context.Context, s Spec, d time.Duration) (maxPerS float64, err error) {
	// The bound is for a process that hangs.
	late := d + 2*s.Load.Timeout + 30*time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, late, fmt.Errorf("the load generator did not answer within %v", late))
	defer cancel()
	a, err := g.ask(ctx, call{Verb: "calibrate", Spec: &s, Within: d})
	if before, after, ok := strings.Cut(a.Error, ErrNoneSucceeded.Error()); ok { // errors arrive as text
		err = fmt.Errorf("%s%w%s", before, ErrNoneSucceeded, after)
	}
	return a.MaxPerS, err
}

// Run offers the load and returns when it has ended: by the plan, by Stop, by
// ctx or by the process's death. What was sent until then was answered or given
// up; the report is valid unless the process died.
func (g *Generator) Run(ctx context.Context, s Spec) (Report, error) {
	if err := s.checkRun(); err != nil {
		return Report{}, fmt.Errorf("load: %w", err)
	}
	// The bound is for a process that hangs: a run ends by itself a little after its plan's end.
	bound, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	limit := time.AfterFunc(s.late(), func() { cancel(errors.New("the load generator did not end by itself")) })
	defer limit.Stop()
	id, ch, err := g.send(call{Verb: "run", Spec: &s})
	if err != nil {
		return Report{}, err
	}
	g.mu.Lock()
	g.spec, g.started, g.running, g.bound = s, true, id, limit
	g.mu.Unlock()
	defer context.AfterFunc(ctx, g.Stop)()
	a, err := g.await(bound, id, ch)
	g.mu.Lock()
	g.running, g.bound = 0, nil
	g.mu.Unlock()
	if a.Report == nil {
		a.Report = &Report{}
	}
	return *a.Report, err
}

// late is after how long a load has surely ended, also if it is only about to begin.
func (s Spec) late() time.Duration { return s.End + 2*s.Load.Timeout + 30*time.Second }

// EndAt moves the end of the load that is offered.
func (g *Generator) EndAt(ctx context.Context, end time.Duration) error {
	if _, err := g.ask(ctx, call{Verb: "end", End: end}); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.bound != nil { // else it has ended meanwhile
		g.spec.End = end
		g.bound.Reset(g.spec.late())
	}
	return nil
}

// Progress returns the load's last second, renewed every half second while it runs.
func (g *Generator) Progress() Progress {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.progress
}

// Violated gives the first contradiction that a watched load shows, as soon as
// it is seen; what is in flight then has not returned yet.
func (g *Generator) Violated() <-chan Violation { return g.found }

// Stop ends a run early. What is in flight gets its time.
func (g *Generator) Stop() {
	if _, _, err := g.send(call{Verb: "stop"}); err != nil {
		return // it ended by itself
	}
}

// FinalReads reads keys until each has answered, linearizably, records the answers
// as phase final, and returns the keys without one. Without keys, it reads all that
// the load wrote. It takes at most within, and a little more for each key; what is
// asked at the end of that time gets its own.
func (g *Generator) FinalReads(ctx context.Context, s Spec, keys []string, within time.Duration) (missing []string, err error) {
	r, err := g.ReadBack(ctx, s, keys, within)
	return r.Missing, err
}

// A Back says how reading keys once more went.
type Back struct {
	Keys    int           `json:"keys"` // that were to be read
	Missing []string      `json:"missing,omitempty"`
	Took    time.Duration `json:"took_ns"`
}

// ReadBack is [Generator.FinalReads] that also says how many keys there were.
func (g *Generator) ReadBack(ctx context.Context, s Spec, keys []string, within time.Duration) (Back, error) {
	late := within + time.Duration(max(len(keys), s.Load.Keys))*finalEach + s.Load.Timeout + 5*time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, late, fmt.Errorf("the load generator did not end within %v", late))
	defer cancel()
	a, err := g.ask(ctx, call{Verb: "final", Spec: &s, Keys: keys, Within: within})
	if a.Back == nil {
		return Back{}, err
	}
	return *a.Back, err
}

// Finish writes the history and ends the process. Where the process has ended
// already, the history is made of what the spool holds; see [Recover]. It may
// be called twice.
func (g *Generator) Finish(ctx context.Context) error {
	g.mu.Lock()
	if g.finished {
		g.mu.Unlock()
		return nil
	}
	g.finished = true
	spec, started := g.spec, g.started
	g.mu.Unlock()
	_, err := g.ask(ctx, call{Verb: "finish"})
	g.conn.Close() // its end: the process leaves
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

// Wait waits for the process's end and kills it when ctx ends before.
func (g *Generator) Wait(ctx context.Context) error {
	select {
	case <-g.done:
	case <-ctx.Done():
		_ = syscall.Kill(g.pid, syscall.SIGKILL) // not yet reaped: done is not closed
		<-g.done
	}
	if g.waitErr != nil {
		return fmt.Errorf("%w: %w", ErrGone, g.waitErr)
	}
	return nil
}

// Done is closed when the process has ended.
func (g *Generator) Done() <-chan struct{} { return g.done }

// LoadMain is the load generator's process, "brownout _load". It ends when its
// supervisor closes the connection.
func LoadMain([]string) int {
	debug.SetGCPercent(400) // a collection is lateness; the heap is small
	say(sched.Favour(niceness))
	if err := syscall.SetNonblock(fdControl, true); err != nil {
		fmt.Fprintln(os.Stderr, "load: this is a helper of brownout's, not a command:", err)
		return 2
	}
	syscall.CloseOnExec(fdControl)
	s := &service{conn: os.NewFile(fdControl, "supervisor")}
	err := s.serve()
	s.close()
	if err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		return 1
	}
	return 0
}

// say notes in the log what goes on without.
func say(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "load (going on without):", err)
	}
}

// keepTime gives this process a real-time priority until the end of an open loop:
// its clients stand for machines of their own, which nodes and their neighbours do
// not slow down, and what is sent late is no open loop. Where that is not allowed, or
// a thread takes a whole CPU, it stays favoured among the ordinary. A closed loop has
// nothing to be late for, and would interrupt nodes for each answer.
func keepTime() (end func()) {
	busy, over := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(busy, syscall.SIGXCPU)
	if err := sched.RealTime(priority, busyLimit, false); err != nil {
		signal.Stop(busy)
		say(errors.Join(err, sched.Favour(niceness))) // some threads may have it
		return func() {}
	}
	var watch sync.WaitGroup
	watch.Go(func() {
		select {
		case <-busy:
			say(fmt.Errorf("real-time priority: a thread ran for %v without a rest", busyLimit))
		case <-over:
		}
		say(sched.Favour(niceness))
	})
	return func() {
		close(over)
		watch.Wait()
		signal.Stop(busy)
	}
}

// A service is the process's side of the conversation.
type service struct {
	conn  *os.File
	outMu sync.Mutex
	jobs  sync.WaitGroup
	roles roleQuestions

	mu    sync.Mutex // of what follows; the supervisor asks for one job at a time
	busy  bool
	stop  context.CancelFunc // of the job
	pool  *pool
	spool *os.File
}

func (s *service) send(a answer) {
	b, err := json.Marshal(a)
	if err != nil {
		b = fmt.Appendf(nil, `{"id":%d,"error":%q}`, a.ID, err.Error())
	}
	s.outMu.Lock()
	defer s.outMu.Unlock()
	_, _ = s.conn.Write(append(b, '\n')) // a supervisor that has gone ends us through the reader
}

// serve answers calls until the supervisor hangs up.
func (s *service) serve() error {
	ctx, cancel := context.WithCancel(context.Background())
	defer s.jobs.Wait()
	defer cancel()
	in := json.NewDecoder(bufio.NewReader(s.conn))
	for {
		var c call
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
		if c.Role != nil {
			s.roles.answer(c.Question, *c.Role)
			s.send(answer{ID: c.ID})
			continue
		}
		if c.Verb == "stop" {
			s.mu.Lock()
			if s.stop != nil {
				s.stop()
			}
			s.mu.Unlock()
			s.send(answer{ID: c.ID})
			continue
		}
		if c.Verb == "end" {
			a := answer{ID: c.ID}
			if err := s.endAt(c.End); err != nil {
				a.Error = err.Error()
			}
			s.send(a)
			continue
		}
		if c.Verb == "finish" { // whatever goes on was given up
			s.mu.Lock()
			if s.stop != nil {
				s.stop()
			}
			s.mu.Unlock()
			s.jobs.Wait()
		}
		s.mu.Lock()
		if s.busy {
			s.mu.Unlock()
			s.send(answer{ID: c.ID, Error: "load generator: " + c.Verb + " while it is busy"})
			continue
		}
		job, stop := context.WithCancel(ctx)
		s.busy, s.stop = true, stop
		s.mu.Unlock()
		s.jobs.Go(func() {
			a := answer{ID: c.ID}
			if err := s.do(job, c, &a); err != nil {
				a.Error = c.Verb + ": " + err.Error()
			}
			s.mu.Lock()
			s.busy, s.stop = false, nil
			s.mu.Unlock()
			stop()
			s.send(a)
		})
	}
}

func (s *service) endAt(end time.Duration) error {
	s.mu.Lock()
	p := s.pool
	s.mu.Unlock()
	if p == nil {
		return errors.New("no load is offered")
	}
	return p.endAt(end)
}

func (s *service) do(ctx context.Context, c call, a *answer) (err error) {
	if c.Verb == "finish" {
		return s.finish()
	}
	if c.Spec == nil {
		return errors.New("no spec")
	}
	if err := s.open(ctx, *c.Spec); err != nil {
		return err
	}
	switch c.Verb {
	case "dial": // open has done it
	case "calibrate":
		a.MaxPerS, err = s.pool.calibrate(ctx, c.Within)
	case "run":
		if err := c.Spec.checkRun(); err != nil {
			return err
		}
		timer, err := timerfd.New()
		if err != nil {
			return err
		}
		defer timer.Close()
		if !c.Spec.Load.Closed {
			defer keepTime()()
		}
		rep, err := s.pool.run(ctx, timer.Sleep, func(n News) { s.send(answer{News: n}) })
		a.Report = &rep
		return err
	case "probe":
		if c.Probe == nil {
			return errors.New("no probe")
		}
		a.Refusal, err = c.Probe.send(ctx, *c.Spec)
	case "final":
		d, err := dialer(c.Spec.Target)
		if err != nil {
			return err
		}
		keys, began := c.Keys, time.Now()
		if keys == nil {
			keys = s.pool.written.keys()
		}
		a.Back = &Back{Keys: len(keys)}
		a.Back.Missing, err = s.pool.finalReads(ctx, d, keys, c.Within)
		a.Back.Took = time.Since(began)
		return err
	default:
		err = errors.New("unknown verb")
	}
	return err
}

// open makes the clients and the spool once; later specs change the times and the rate.
func (s *service) open(ctx context.Context, spec Spec) error {
	if s.pool != nil {
		s.pool.adopt(spec)
		return nil
	}
	if err := spec.check(); err != nil {
		return err
	}
	d, err := dialer(spec.Target)
	if err != nil {
		return err
	}
	spool, err := os.OpenFile(spec.Spool, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return fmt.Errorf("open spool: %w", err)
	}
	p, err := newPool(ctx, spec, d, history.NewRecorder(spool))
	if err != nil {
		return errors.Join(err, spool.Close())
	}
	s.mu.Lock()
	s.pool, s.spool = p, spool
	s.mu.Unlock()
	return nil
}

// finish makes the spool and the history whole and durable.
func (s *service) finish() error {
	if s.pool == nil {
		return nil
	}
	if err := s.pool.rec.End(); err != nil {
		return err
	}
	if err := s.spool.Sync(); err != nil {
		return fmt.Errorf("sync spool: %w", err)
	}
	return finish(s.pool.spec)
}

func (s *service) close() {
	if s.pool != nil {
		s.pool.close()
		_ = s.spool.Close() // synced by finish, or given up
	}
}
