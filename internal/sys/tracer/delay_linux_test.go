package tracer

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
)

var goFunctions = []string{"leafFunction", "growingFunction", "newClosure.func1"}

// A delayedProgram is a traced program with its symbols.
type delayedProgram struct {
	*tracedProgram
	programs symbols.Programs
	lastID   int
}

var testPrograms symbols.ProgramCache

func startDelayed(t *testing.T, argv ...string) *delayedProgram {
	p := startTraced(t, argv...)
	needs.Supported(t, ProbeDelay(t.Context(), os.Args[0], "_tracer"))
	p.runCommand("time")
	return &delayedProgram{tracedProgram: p, programs: testPrograms.MappedBy(p.pid)}
}

// delayOf returns a new delay of all calls of a function, which is also the name of its counter.
func (p *delayedProgram) delayOf(function string, add time.Duration) Delay {
	sites, err := p.programs.Resolve(function)
	if err != nil {
		p.Fatal(err)
	}
	p.lastID++
	return Delay{ID: p.lastID, Counter: function, Sites: sites, Add: add, Percent: 100}
}

func (p *delayedProgram) set(delays ...Delay) {
	p.do(Request{Delays: &Delays{Active: delays, LoaderHooks: p.programs.Lookup("_dl_debug_state")}})
}

func (p *delayedProgram) stats(counter string) Stats { return p.do(Request{StatsOf: counter}).Stats }

func (p *delayedProgram) await(what string, holds func() bool) {
	p.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			p.Fatal("timed out waiting for " + what)
		}
	}
}

func (p *delayedProgram) awaitDetach() {
	p.Helper()
	p.await("the tracer to detach", func() bool {
		tids, _ := proc.Threads(p.pid)
		return !slices.ContainsFunc(tids, func(tid int) bool { return readProcInt(tid, "status", "TracerPid:") > 0 })
	})
}

// holdRound starts a round of calls, and waits until all are held.
func (p *delayedProgram) holdRound(function string) {
	p.Helper()
	p.set(p.delayOf(function, time.Hour))
	p.runCommand("start")
	p.await("held calls", func() bool { return p.stats(function).Held == callsPerRound })
}

func (p *delayedProgram) joinRound() {
	p.Helper()
	if correct := p.runCommand("join"); correct != callsPerRound {
		p.Errorf("%d of %d calls returned the right result", correct, callsPerRound)
	}
}

// wantDelay checks the time of a call, as the program itself has measured it.
func (p *delayedProgram) wantDelay(command string, want time.Duration) {
	p.Helper()
	if got := time.Duration(p.runCommand(command)); got < want-maxStopCredit-maxReleaseCredit {
		p.Errorf("%s took %v, want at least %v", command, got, want)
	}
}

func TestHeldGoroutinesSurviveCollectionsAndBlockNoOther(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	p.runCommand("one-cpu")
	for _, function := range goFunctions {
		p.holdRound(function)
		p.runCommand("gc") // never returns if a thread is held
		if finished := p.runCommand("finished"); finished != 0 {
			t.Errorf("%s: %d calls were not held", function, finished)
		}

		p.set()
		p.joinRound()
		p.awaitDetach()
		for _, hit := range p.stats(function).Recent {
			if !hit.Unfinished || !hit.IsGoroutine {
				t.Errorf("%s: %+v, want a goroutine that the heal released", function, hit)
			}
		}
	}
}

func TestEachGoCallIsCountedOnce(t *testing.T) {
	const rounds = 50
	p := startDelayed(t, os.Args[0], "_callers")
	var delays []Delay
	for _, function := range goFunctions {
		d := p.delayOf(function, 300*time.Microsecond)
		d.Percent = 50
		delays = append(delays, d)
	}

	p.set(delays...)
	for range rounds {
		p.runCommand("start")
		p.runCommand("gc") // preempts the goroutines
		p.joinRound()
	}

	for _, function := range goFunctions {
		s := p.stats(function)
		isAboutHalf := s.Hits > s.Calls/3 && s.Hits < s.Calls*2/3
		if s.Calls != rounds*callsPerRound || !isAboutHalf || s.StopCost <= 0 {
			t.Errorf("%s: %d hits of %d calls, %v for a stop; want half of %d calls", function, s.Hits, s.Calls,
				s.StopCost, rounds*callsPerRound)
		}
	}
}

func TestProgramSurvivesDetachWhileCallsAreInFlight(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	d := p.delayOf("leafFunction", 300*time.Microsecond)
	for round := range 100 {
		d.Percent = float64(round)
		p.set(d)
		p.runCommand("start")
		p.set()
		p.joinRound()
	}
	p.awaitDetach()
}

func TestDelaysOfOneFunctionAddUp(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	p.set(p.delayOf("leafFunction", 10*time.Millisecond), p.delayOf("leafFunction", 20*time.Millisecond))
	p.wantDelay("time", 30*time.Millisecond)

	hits := p.stats("leafFunction").Recent
	if len(hits) != 2 || hits[1].Length-hits[0].Length != 10*time.Millisecond {
		t.Errorf("hits %+v, want one for each delay", hits)
	}
}

func TestHealOfOneDelayLeavesACallHeldByAnother(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	long := p.delayOf("leafFunction", time.Hour)
	p.set(long, p.delayOf("leafFunction", time.Millisecond))
	p.runCommand("start")
	p.await("held calls", func() bool { return p.stats(long.Counter).Hits == callsPerRound })

	p.set(long)
	p.runCommand("gc")
	if s := p.stats(long.Counter); s.Held != callsPerRound || s.Calls != callsPerRound {
		t.Errorf("%d of %d calls are held, want all %d", s.Held, s.Calls, callsPerRound)
	}
}

func TestCrashOfAWorkerIsReported(t *testing.T) {
	needs.Host(t, needs.Program("sh"))
	const script = `ulimit -c 0; while read signal; do sh -c "kill -s $signal \$\$"; echo 0; done 2>/dev/null`
	p := startDelayed(t, "sh", "-c", script)
	p.set(Delay{})
	p.runCommand("TERM")
	p.runCommand("SEGV")

	p.await("the report", func() bool { return len(p.crashes) > 0 })
	if got := <-p.crashes; got != unix.SIGSEGV {
		t.Errorf("reported %v", got)
	}
}

func TestEachTurnDelaysOneCall(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	d := p.delayOf("leafFunction", time.Millisecond)
	for _, turn := range []int{1, 1, 2} {
		d.Turn = turn
		p.set(d)
		p.runCommand("start")
		p.joinRound()
		if hits := p.stats(d.Counter).Hits; hits != turn {
			t.Errorf("%d hits after turn %d", hits, turn)
		}
	}
}

func TestHealLeavesAStoppedProcessStopped(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	p.holdRound("leafFunction")
	_ = unix.Kill(p.pid, unix.SIGSTOP)
	p.set()
	for unix.Waitid(unix.P_PID, p.pid, nil, unix.WSTOPPED, nil) == unix.EINTR {
	}

	_ = unix.Kill(p.pid, unix.SIGCONT)
	p.joinRound()
	p.awaitDetach()
}

func TestExitEndsHeldCalls(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	p.holdRound("leafFunction")
	_ = unix.Kill(p.pid, unix.SIGKILL)
	p.await("the end of the calls", func() bool { return p.stats("leafFunction").Held == 0 })
}

func TestClockSkewAndDelayShareTheTracer(t *testing.T) {
	p := startDelayed(t, os.Args[0], "_callers")
	p.holdRound("leafFunction")
	skew := Skew{Offset: time.Hour}
	p.do(Request{Skew: &skew})
	p.checkTime(skew, "now")

	wasActive := p.stats("leafFunction").IsActive
	p.set()
	p.joinRound()
	p.checkTime(skew, "now")
	if isActive := p.stats("leafFunction").IsActive; !wasActive || isActive {
		t.Errorf("the delay is active: %v before its heal, and %v after it", wasActive, isActive)
	}
}

func TestExternalDelayFollowsThreadsForksAndLibraries(t *testing.T) {
	for _, compiler := range []string{"gcc", "musl-gcc"} {
		t.Run(compiler, func(t *testing.T) {
			needs.Host(t, needs.Root, needs.Program(compiler))
			compile := func(source string, flags ...string) string {
				file := filepath.Join(t.TempDir(), source)
				flags = append(flags, "-O2", "-s", "-o", file, "testdata/"+source+".c")
				if out, err := exec.Command(compiler, flags...).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
				return file
			}
			p := startDelayed(t, compile("loader", "-pthread"), compile("library", "-shared", "-fPIC"))

			const add = 10 * time.Millisecond
			p.set(p.delayOf("library_work", add))
			commands := []string{"call", "thread", "fork", "exec", "fork"}
			for _, command := range commands {
				p.wantDelay(command, add)
			}

			p.set()
			p.awaitDetach()
			p.runCommand("call")
			if s := p.stats("library_work"); s.Calls != len(commands) {
				t.Errorf("counted %d calls, want %d", s.Calls, len(commands))
			}
		})
	}
}
