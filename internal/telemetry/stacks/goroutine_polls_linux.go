package stacks

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"time"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/sys/goroutines"
)

const (
	// goroutinePollInterval is the mean time between two polls of the goroutines. The actual time is random, so that
	// the polls do not keep step with a periodic load.
	goroutinePollInterval = 50 * time.Millisecond
	// maxOpenAttempts is the number of polls that try to open a Go process, whose runtime may not have started yet.
	maxOpenAttempts = 10
)

// A goroutinePoller polls the goroutines of the nodes' Go processes.
type goroutinePoller struct {
	opener   goroutines.Opener
	random   *rand.Rand
	timer    *time.Timer // fires when the next poll is due
	lastPoll int64
}

// A goroutineState holds what a [goroutinePoller] knows about one process.
type goroutineState struct {
	profile   *goroutineProfile // nil until the process has been opened
	attempts  int               // failed attempts to open the process
	err       error             // the reason why the process is no longer polled
	isSkipped bool              // whether polling the process would be useless
}

func newGoroutinePoller() *goroutinePoller {
	return &goroutinePoller{
		random: seed.Stream(0, "goroutine polls"), timer: time.NewTimer(0), lastPoll: clock.MonotonicNow(),
	}
}

// pollGoroutines polls each Go process once, and schedules the next poll.
func (s *Sampler) pollGoroutines() {
	poller := s.goroutines
	now := clock.MonotonicNow()
	delay := emitInterval // without a Go process, only check for new ones
	for pid, p := range s.procs {
		state := &p.goroutines
		if state.err != nil || state.isSkipped {
			continue
		}
		delay = goroutinePollInterval/2 + time.Duration(poller.random.Int64N(int64(goroutinePollInterval)))
		if state.profile == nil {
			poller.open(pid, state)
			continue
		}
		state.err = state.profile.poll(now, now-poller.lastPoll, s.RequestGoroutines(pid))
	}
	poller.lastPoll = now
	poller.timer.Reset(delay)
}

func (p *goroutinePoller) open(pid int, state *goroutineState) {
	state.isSkipped = isKVServer(pid)
	if state.isSkipped {
		return
	}
	source, err := p.opener.Open(pid)
	if err == nil {
		state.profile = newGoroutineProfile(source, p.random)
		return
	}
	state.attempts++
	state.isSkipped = errors.Is(err, goroutines.ErrNotGo)
	if state.attempts == maxOpenAttempts {
		state.err = err
	}
}

// isKVServer reports whether a process is a node of the default target, which measures its own waits.
func isKVServer(pid int) bool {
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty if the process has exited
	return bytes.HasPrefix(command, []byte("/bin/brownout\x00kvserver\x00"))
}

// takeGoroutineWaits returns the waits of a node's goroutines since the last call, and describes the goroutines that
// could not be read.
func (s *Sampler) takeGoroutineWaits(nodeIndex int) (stacks []run.GoroutineStack, missing []string) {
	sums := map[goroutineWaitKey]int64{}
	for _, p := range s.procs {
		if p.nodeIndex != nodeIndex {
			continue
		}
		if p.goroutines.profile != nil {
			p.goroutines.profile.takeWaits(sums)
		}
		if text := describeGoroutineError(p.goroutines.err); text != "" && !p.symbols.HasExecedOrExited() {
			missing = append(missing, text)
		}
	}
	slices.Sort(missing)
	return foldGoroutineWaits(sums), slices.Compact(missing)
}

// describeGoroutineError returns a line for [run.StackSample.Missing], or "" if err does not mean that goroutines are
// missing.
func describeGoroutineError(err error) string {
	const prefix = "the goroutines of a Go program cannot be read"
	_, isFileError := errors.AsType[*os.PathError](err) // it is then not known whether the program is written in Go
	switch {
	case err == nil || isFileError || errors.Is(err, syscall.ESRCH):
		return ""
	case errors.Is(err, os.ErrPermission):
		return prefix + ": reading its memory needs CAP_SYS_PTRACE, and kernel.yama.ptrace_scope below 3"
	}
	return fmt.Sprintf("%s: %v", prefix, err)
}
