package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/escape"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/workload"
	"brownout/scenarios"
)

// These are the escape sequences with which the full-screen display enters and leaves the terminal's alternate screen.
const (
	enterAltScreen = "\x1b[?1049h"
	leaveAltScreen = "\x1b[?1049l"
)

var colourSequencePattern = regexp.MustCompile(`\x1b\[([0-9]+;)*(3[0-8]|9[0-7])(;[0-9]+)*m`)

// A terminalUser acts as the user of a pseudo-terminal: it collects the output, and writing to it types keys.
type terminalUser struct {
	*os.File
	mu            sync.Mutex
	output        bytes.Buffer
	outputChanged chan struct{}
}

func newTerminalUser(master *os.File) *terminalUser {
	s := &terminalUser{File: master, outputChanged: make(chan struct{}, 1)}
	go func() {
		buf := make([]byte, 64<<10)
		for {
			n, err := master.Read(buf)
			s.mu.Lock()
			s.output.Write(buf[:n])
			s.mu.Unlock()
			select {
			case s.outputChanged <- struct{}{}:
			default:
			}
			if err != nil { // all programs have closed the slave end
				return
			}
		}
	}()
	return s
}

func (u *terminalUser) text() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.output.String()
}

// awaitText waits until text appears in the output after byte offset from. It returns the length of the output so far.
func (u *terminalUser) awaitText(t *testing.T, from int, text string) int {
	t.Helper()
	for timeout := time.After(waitTimeout); ; {
		all := u.text()
		if strings.Contains(ansi.Strip(all[from:]), text) {
			return len(all)
		}
		select {
		case <-u.outputChanged:
		case <-timeout:
			t.Fatalf("%q did not come; the terminal got %q", text, all[from:])
		}
	}
}

func resizeTerminal(t *testing.T, terminal *os.File, width, height uint16) {
	t.Helper()
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ,
		&unix.Winsize{Col: width, Row: height}); err != nil {
		t.Fatal(err)
	}
}

func terminalModes(t *testing.T, terminal *os.File) *unix.Termios {
	t.Helper()
	m, err := unix.IoctlGetTermios(int(terminal.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// newAttachedView returns a full-screen display on the pseudo-terminal slave, and run options whose callbacks update
// it.
func newAttachedView(t *testing.T, slave *os.File) (*console.LiveView, runner.Options) {
	t.Helper()
	src, _ := scenarios.Get("quickstart")
	sc, err := scenarios.Parse(src, "quickstart.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.Resolve(sc, 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	lines := console.NewProgressPrinter(&console.Output{ErrOut: escape.NewWriter(slave), CanRedraw: true}, "")
	v := console.NewLiveView(p, "", lines, slave, slave)
	o := runner.Options{Event: lines.PrintEvent, Status: lines.ShowLoad, OnExecutionEnded: lines.ClearStatus}
	v.Attach(&o)
	return v, o
}

// The test shows the full-screen display in 80 columns, resizes the terminal to 200 columns, and checks that the
// terminal is restored at the end.
func TestFullScreenDisplayHandlesResizeAndKeysAndRestoresTerminal(t *testing.T) {
	for _, noColour := range []string{"", "1"} {
		t.Run("NO_COLOR="+noColour, func(t *testing.T) {
			t.Setenv("TERM", "xterm-256color")
			t.Setenv("NO_COLOR", noColour)
			slave, master := openPTY(t)
			resizeTerminal(t, master, 80, 24)
			before, person := terminalModes(t, slave), newTerminalUser(master)
			_, o := newAttachedView(t, slave)

			o.Event(run.Event{Type: run.Note, Text: "a log with \x1b]0;a title\a and \x1b[31mcolour"})
			o.Status(workload.Progress{OK: 12, Checked: 12})
			at := person.awaitText(t, 0, "? help")
			if strings.Contains(ansi.Strip(person.text()), "checked at the end") {
				t.Error("24 lines show what only a large terminal has room for")
			}
			resizeTerminal(t, master, 200, 60)
			// Send SIGWINCH explicitly, because the kernel sends it only to processes in the terminal's own session.
			_ = syscall.Kill(os.Getpid(), syscall.SIGWINCH)
			person.awaitText(t, at, "checked at the end")
			fmt.Fprint(person, "h")
			select {
			case <-o.Heal:
			case <-time.After(waitTimeout):
				t.Error("nobody was asked to heal")
			}
			fmt.Fprint(person, " ")
			select {
			case <-o.ExtendPhase:
			case <-time.After(waitTimeout):
				t.Error("nobody was asked to hold the phase")
			}
			o.OnExecutionEnded()

			all := person.text()
			at = person.awaitText(t, max(strings.LastIndex(all, leaveAltScreen), 0), "a log with")
			all = person.text()[:at]
			if strings.Count(all, enterAltScreen) != 1 || strings.Count(all, leaveAltScreen) != 1 {
				t.Errorf("the terminal was not taken and given back once: %q", all)
			}
			if strings.Contains(all, "a title\a") || strings.Contains(all, "\x1b[31mcolour") {
				t.Error("a terminal would obey a log")
			}
			if got := colourSequencePattern.FindString(all); (got == "") != (noColour != "") {
				t.Errorf("colours: %q", got)
			}
			if diff := cmp.Diff(before, terminalModes(t, slave)); diff != "" {
				t.Errorf("the terminal works in another way now (-before +after):\n%s", diff)
			}
		})
	}
}

// The test does not read the display's output, so the terminal's buffer fills up. The run's callbacks must not block.
func TestBlockedTerminalDoesNotBlockRun(t *testing.T) {
	t.Setenv("TERM", "xterm-256color")
	slave, master := openPTY(t)
	resizeTerminal(t, master, 400, 100)
	v, o := newAttachedView(t, slave)
	for i := range 2000 { // this produces more output than the terminal buffers without a reader
		o.Event(run.Event{Type: run.Note, Text: strings.Repeat(fmt.Sprint(i, " "), 100)})
		o.Status(workload.Progress{OK: int64(i)})
		o.OnSample(run.Sample{Node: "n1", Source: run.CgroupSource, Values: map[string]float64{run.CgroupCPU: float64(i)}})
	}
	v.Close() // the signal handler closes the display in the same way
	select {
	case <-v.TerminalRestored:
		t.Error("the terminal took everything: this shows nothing")
	default:
	}
	person := newTerminalUser(master)
	o.OnExecutionEnded()
	person.awaitText(t, 0, "1999 1999")
}

// At a terminal, the key h must heal the active faults, and the key q must interrupt the run.
func TestLiveKeyboardShortcutsHealFaultsAndInterruptRun(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir, file := writeScenario(t, shortScenario)
	person, end := startOnTerminal(t, dir, "TERM=xterm", "run", file, "--out", "r", "--no-stacks", "--set",
		"timeline.faults[0].for=60s")
	awaitRunEvent(t, dir, run.FaultFired)
	fmt.Fprint(person, "h")
	awaitRunEvent(t, dir, run.FaultRemoved)
	awaitRunEvent(t, dir, run.FaultHealVerified)
	fmt.Fprint(person, "q")
	if code := end(); code != console.ExitInterrupted {
		t.Errorf("exit %d, want %d", code, console.ExitInterrupted)
	}
	_, after, _ := strings.Cut(person.text(), leaveAltScreen)
	for _, want := range []string{"▼ f1 disk.delay", "healed manually", "again to abort", "INCONCLUSIVE"} {
		if !strings.Contains(after, want) {
			t.Errorf("%q is not in what stays on the terminal:\n%s", want, after)
		}
	}
	checkNothingIsLeft(t, before)
}

// awaitRunEvent waits until the run in the directory dir/r has recorded an event of the given type.
func awaitRunEvent(t *testing.T, dir string, what run.EventType) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(20 * time.Millisecond) {
		b, err := os.ReadFile(filepath.Join(dir, "r", run.EventsFile))
		if bytes.Contains(b, []byte(`"type":"`+string(what)+`"`)) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("no event %s (%v); the last events:\n%s", what, err, b[max(0, len(b)-4000):])
		}
	}
}

// The test presses the space key to make the fault phase last longer than planned. The fault must stay active, the next
// phase must start later, and the metrics must cover the actual phases.
func TestLiveSpaceKeyExtendsCurrentPhaseOfRun(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, shortScenario)
	person, end := startOnTerminal(t, dir, "TERM=xterm", "run", file, "--out", "r", "--no-stacks")
	awaitRunEvent(t, dir, run.FaultFired)
	fmt.Fprint(person, " ")
	awaitRunEvent(t, dir, run.PhaseHeld)
	const held = 3500 * time.Millisecond
	<-time.After(held) // the phase was planned to last 2 s
	fmt.Fprint(person, " ")
	if code, want := end(), run.Inconclusive.ExitCode(); code != want {
		t.Errorf("exit %d, want %d", code, want)
	}
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if err != nil {
		t.Fatal(err)
	}
	if res.Reason != run.ChangedByHand || !strings.Contains(res.Why, "held the phase fault") {
		t.Errorf("%s: %s", res.Reason, res.Why)
	}
	lengths := map[string]time.Duration{}
	for _, p := range res.Phases {
		lengths[p.Name] = time.Duration(p.End - p.Start).Round(100 * time.Millisecond)
		if p.Ops["all"].OK == 0 {
			t.Errorf("%s: %d operations of 300 a second", p.Name, p.Ops["all"].OK)
		}
	}
	longer := lengths["fault"] - 2*time.Second
	lostToLateHeal := 2*time.Second - lengths["recovery"]
	if longer < time.Second || lostToLateHeal < 0 || lostToLateHeal > 200*time.Millisecond {
		t.Errorf("lengths of the phases: %v", lengths)
	}
	f := res.Faults[0]
	lasted := time.Duration(f.End - f.Start)
	if lasted < held || f.Healed != run.HealedYes {
		t.Errorf("the fault was in force for %v, and the phase was held for %v: %+v", lasted, held, f)
	}
}

// A run must print plain lines on a dumb terminal, and with --plain.
func TestLivePlainOutputHasNoEscapeSequences(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	for _, tt := range []struct{ env, flag string }{{"TERM=dumb", "--plain=false"}, {"TERM=xterm", "--plain"}} {
		dir, file := writeScenario(t, shortScenario)
		person, end := startOnTerminal(t, dir, tt.env, "run", file, "--out", "r", "--no-stacks", tt.flag, "--set",
			"timeline.baseline=5m")
		person.awaitText(t, 0, "── warmup\r\n")
		fmt.Fprint(person, "\x03") // Ctrl-C
		if code := end(); code != console.ExitInterrupted {
			t.Errorf("%s: exit %d, want %d:\n%s", tt.env, code, console.ExitInterrupted, person.text())
		}
		if printed, _, _ := strings.Cut(person.text(), "! interrupted"); strings.Contains(printed, "\x1b") {
			t.Errorf("%s %s: not only plain lines: %q", tt.env, tt.flag, printed)
		}
	}
}

// startOnTerminal starts the CLI on a new pseudo-terminal. end waits for the CLI to exit and returns its exit code.
func startOnTerminal(t *testing.T, dir, env string, args ...string) (person *terminalUser, end func() int) {
	t.Helper()
	slave, master := openPTY(t)
	resizeTerminal(t, master, 100, 30)
	cmd := newCLICommand(t.Context(), dir, args...)
	cmd.Env = append(cmd.Environ(), "CI=", "NO_COLOR=", env)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, slave, slave
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	person = newTerminalUser(master)
	t.Cleanup(func() {
		if t.Failed() {
			screen := ansi.Strip(person.text())
			t.Logf("the end of the terminal's output:\n%s", screen[max(0, len(screen)-4000):])
		}
	})
	return person, func() int {
		_ = cmd.Wait()
		at := len(person.text())
		_, _ = io.WriteString(slave, "the end")
		person.awaitText(t, max(at-100, 0), "the end")
		return cmd.ProcessState.ExitCode()
	}
}
