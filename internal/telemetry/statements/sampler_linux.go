package statements

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"brownout/internal/run"
	"brownout/internal/telemetry/cost"
)

const (
	minPollInterval = 53 * time.Millisecond // not round, to avoid aliasing with timers
	// pollIntervalPerBackend makes polls rarer on a server with many backends, which bounds their cost.
	pollIntervalPerBackend = 2 * time.Millisecond
	listInterval           = 250 * time.Millisecond // time between listings of the processes
	maxBackends            = 512                    // each backend needs an open file
)

// A Sampler sums the time that the PostgreSQL backends of one node spend in each statement.
type Sampler struct {
	listPids func() ([]int, error)
	backends map[int]*backend // by pid
	programs []program

	mu      sync.Mutex // guards the fields below
	sums    sums
	problem error // the reason why the latest listing left out a backend, or nil
}

// NewSampler returns a Sampler of the processes that listPids returns. It ignores those of other programs.
func NewSampler(listPids func() ([]int, error)) *Sampler {
	return &Sampler{listPids: listPids, backends: map[int]*backend{}, sums: sums{}}
}

// Run polls the backends until ctx ends.
func (s *Sampler) Run(ctx context.Context) {
	defer s.closeBackendsExcept(nil)
	var lastListing time.Time
	for lastPoll := time.Now(); ; {
		if time.Since(lastListing) >= listInterval {
			lastListing = time.Now()
			cost.Stacks.Do(s.listBackends)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(minPollInterval, time.Duration(len(s.backends))*pollIntervalPerBackend)):
		}
		elapsed := time.Since(lastPoll)
		lastPoll = lastPoll.Add(elapsed)
		cost.Stacks.Do(func() { s.poll(elapsed) })
	}
}

// MoveTo adds the statements since its last call to a sample. Any goroutine may call it.
func (s *Sampler) MoveTo(sample *run.StackSample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sample.Statements = s.sums.largest()
	clear(s.sums)
	if s.problem != nil {
		sample.Missing = append(sample.Missing, "SQL statements: "+s.problem.Error())
	}
}

// poll adds the elapsed time to the statement that each backend is running.
func (s *Sampler) poll(elapsed time.Duration) {
	found := snapshot{backends: map[activity]int64{}}
	var idle []*backend
	for _, b := range s.backends {
		text, wait := readStatement(b.memory, b.variables)
		if text == "" {
			idle = append(idle, b)
			continue
		}
		found.backends[activity{text, wait.state()}]++
		found.hasLockWait = found.hasLockWait || wait == objectLock
	}
	for _, b := range idle {
		if found.hasLockWait && b.isIdleInTransaction() {
			found.backends[activity{state: run.StatementIdleInTransaction}]++
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sums.add(found, int64(elapsed))
}

// listBackends opens the new backends, and closes those that have exited.
func (s *Sampler) listBackends() {
	pids, _ := s.listPids() // a node that is down has no processes
	s.closeBackendsExcept(pids)
	var problem error
	for _, pid := range pids {
		if s.backends[pid] != nil || !IsPostgreSQL(pid) {
			continue
		}
		switch err := s.addBackend(pid); {
		case errors.Is(err, fs.ErrPermission):
			problem = errors.New("reading the server's memory is not permitted; run as root, with CAP_SYS_PTRACE")
		case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ESRCH):
			problem = err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.problem = problem
}

func (s *Sampler) addBackend(pid int) error {
	if len(s.backends) >= maxBackends {
		return fmt.Errorf("only %d of the server's processes are sampled", maxBackends)
	}
	executable := fmt.Sprintf("/proc/%d/exe", pid)
	file, err := os.Stat(executable)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(s.programs, func(p program) bool { return os.SameFile(p.file, file) })
	if i < 0 {
		found, err := findVariables(executable)
		if errors.Is(err, fs.ErrNotExist) {
			return err // the process has exited, so try the executable again with another one
		}
		i = len(s.programs)
		s.programs = append(s.programs, program{file, found, err})
	}
	if err := s.programs[i].err; err != nil {
		return err
	}
	b, err := openBackend(pid, s.programs[i].variables)
	if err == nil {
		s.backends[pid] = b
	}
	return err
}

func (s *Sampler) closeBackendsExcept(pids []int) {
	for pid, b := range s.backends {
		if !slices.Contains(pids, pid) {
			b.memory.Close()
			delete(s.backends, pid)
		}
	}
}
