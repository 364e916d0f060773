package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"brownout/internal/escape"
	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/sys/crash"
	"brownout/internal/undo"
	"brownout/internal/undo/outputdir"
)

// crashedSubcommand is the subcommand with which this program is re-executed after it has crashed. It has three
// arguments for each unfinished run: the values of Dir, ID and StoreDir in the run's [Options].
const crashedSubcommand = "_crashed"

// unfinishedRuns tracks the runs of this process that have no outcome yet.
var unfinishedRuns struct {
	sync.Mutex
	handlerInstalled bool
	runs             []*activeRun
}

var startCollectingCrashStacks = sync.OnceValue(crash.CollectStacks)

// HandleCrashes installs a crash handler: if this process crashes later, its unfinished runs get inconclusive results
// and it exits with the matching code. The handler takes over SIGABRT, so only main functions should call
// HandleCrashes. Set GOTRACEBACK=crash to disable the handler and get a core dump.
func HandleCrashes() {
	unfinishedRuns.Lock()
	defer unfinishedRuns.Unlock()
	unfinishedRuns.handlerInstalled = os.Getenv("GOTRACEBACK") != "crash" && installCrashHandler() == nil
}

// installCrashHandler installs the crash handler, or updates it with the current list of unfinished runs. The caller
// must hold the lock of [unfinishedRuns].
func installCrashHandler() error {
	args := []string{crashedSubcommand}
	for _, a := range unfinishedRuns.runs {
		args = append(args, a.Dir, a.ID, a.StoreDir)
	}
	return crash.ReexecOnCrash(run.Inconclusive.ExitCode(), args, append(os.Environ(), secret.Environ()...))
}

// registerWithCrashHandler registers the run with the crash handler until done is called, so that the run gets a result
// even if brownout crashes.
func (a *activeRun) registerWithCrashHandler() (done func()) {
	unfinishedRuns.Lock()
	defer unfinishedRuns.Unlock()
	if !unfinishedRuns.handlerInstalled {
		return func() {}
	}
	unfinishedRuns.runs = append(unfinishedRuns.runs, a)
	if err := errors.Join(startCollectingCrashStacks(), installCrashHandler()); err != nil {
		a.warn(fmt.Errorf("a crash of brownout would not be recorded: %w", err))
	}
	earlierLen := len(crash.Stacks())
	a.helperCrashStacks = func() string { return crash.Stacks()[earlierLen:] }
	return func() {
		unfinishedRuns.Lock()
		defer unfinishedRuns.Unlock()
		unfinishedRuns.runs = slices.DeleteFunc(unfinishedRuns.runs, func(o *activeRun) bool { return o == a })
		_ = installCrashHandler() // cannot fail: the handler has accepted these arguments before
	}
}

// crashedMain cleans up after a crash and writes the results of the unfinished runs. Their helper processes have
// already exited, because the threads and sockets of the crashed program are gone.
func crashedMain(args []string) int {
	restoreTerminal()
	stderr := escape.NewWriter(os.Stderr)
	fmt.Fprintln(stderr, "\nbrownout: inconclusive: brownout crashed. This is a defect in brownout, "+
		"not in the store or the scenario; report it with the stack above.")
	warn := func(err error) {
		if err != nil {
			fmt.Fprintln(stderr, "brownout: warning:", err)
		}
	}
	stack := cmp.Or(crash.Stacks(), "aborted without a stack\n")
	var runs []*activeRun
	for r := range slices.Chunk(args, 3) {
		if len(r) < 3 || !hasManifest(r[0], r[1]) {
			continue
		}
		a := &activeRun{Options: Options{Dir: r[0], ID: r[1], StoreDir: r[2], Warn: warn}}
		warn(outputdir.RegisterOutputDir(a.Dir, outputdir.Private))
		warn(undo.UnwindFile(filepath.Join(a.Dir, run.CleanupFile), undo.Revert))
		warn(a.recordCrash(stack))
		warn(outputdir.ChownOutputDir(a.Dir))
		fmt.Fprintf(stderr, "brownout: %s has the result, and the stack in %s\n", a.Dir, run.CrashFile)
		runs = append(runs, a)
	}
	HandleCrashes() // the defect may be in the judging or reporting code, which could crash again below
	for _, a := range runs {
		_, err := a.judge(context.Background(), false)
		warn(err)
	}
	return run.Inconclusive.ExitCode()
}

// restoreTerminal leaves the raw mode and the alternate screen that a live view may have enabled.
func restoreTerminal() {
	mode, err := unix.IoctlGetTermios(unix.Stdin, unix.TCGETS)
	group, _ := unix.IoctlGetInt(unix.Stdin, unix.TIOCGPGRP)
	if err != nil || mode.Lflag&unix.ISIG != 0 || group != unix.Getpgrp() {
		return
	}
	mode.Iflag |= unix.ICRNL | unix.IXON
	mode.Oflag |= unix.OPOST
	mode.Lflag |= unix.ICANON | unix.ECHO | unix.ISIG | unix.IEXTEN
	if unix.IoctlSetTermios(unix.Stdin, unix.TCSETS, mode) == nil {
		_, _ = os.Stdin.WriteString("\x1b[?1049l\x1b[?25h")
	}
}
