package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"brownout/internal/undo"
	"brownout/internal/undo/outputdir"
)

// A reaper is a helper process that cleans up after the supervisor (the process that runs the cluster), even after kill
// -9. It detects the supervisor's exit by EOF on a pipe, and removes the run's cgroups and AppArmor namespace, which
// the kernel does not remove on its own.
type reaper struct {
	exe   string
	dir   string // the cluster's directory
	owner undo.Owner

	cmd     *exec.Cmd
	pipe    *os.File // write end of the reaper's pipe; closed by stop or when this process dies
	signals *os.File // has one byte for each signal that the reaper receives, and ends when the reaper exits
	stderr  strings.Builder
	exited  chan error
}

func startReaper(exe, dir string, owner undo.Owner) (*reaper, error) {
	r := &reaper{exe: exe, dir: dir, owner: owner, exited: make(chan error, 1)}
	if err := r.start(); err != nil {
		return nil, err
	}

	activeReapers.Store(r, nil)
	go func() { r.exited <- r.followJob() }()
	return r, nil
}

func (r *reaper) start() error {
	pipeEnd, pipe, err := os.Pipe()
	if err != nil {
		return err
	}
	defer pipeEnd.Close()

	signals, signalsEnd, err := os.Pipe()
	if err != nil {
		pipe.Close()
		return err
	}
	defer signalsEnd.Close()

	r.cmd = exec.Command(r.exe, "_reaper", r.owner.String())
	r.cmd.Dir = "/"
	r.cmd.Env = []string{undo.RunEnvVar + "=" + r.owner.String()}
	r.cmd.ExtraFiles = []*os.File{pipeEnd, signalsEnd}
	r.cmd.Stderr = &r.stderr
	// Start a new session, so that the reaper survives a kill of the supervisor's process group.
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := outputdir.StartWithDir(r.cmd, r.dir); err != nil {
		pipe.Close()
		signals.Close()
		return err
	}

	r.pipe = pipe
	r.signals = signals
	return nil
}

// stop makes the reaper remove anything that is left, and waits for it to exit.
func (r *reaper) stop(ctx context.Context) error {
	activeReapers.Delete(r)
	_, _ = r.pipe.WriteString("alive") // a reaper that has failed is reported below
	r.pipe.Close()

	select {
	case err := <-r.exited:
		if err == nil {
			return nil
		}
		// The reaper is the first helper, so its last words tell a program that it does not serve its helpers.
		if lastWords := strings.TrimSpace(r.stderr.String()); lastWords != "" {
			return fmt.Errorf("end reaper: %w: %s", err, lastWords)
		}
		return fmt.Errorf("end reaper: %w", err)
	case <-ctx.Done():
		_ = r.cmd.Process.Kill()
		return fmt.Errorf("end reaper: %w", context.Cause(ctx))
	}
}

// reaperMain is the main function of "brownout _reaper NAME". It waits until the process that started it exits, and
// then kills the processes in the cgroups called NAME and removes those cgroups. Until then, it passes the
// signals that end a job on to that process.
func reaperMain(args []string) int {
	reportSignals(os.NewFile(4, "signals"))
	if len(args) != 1 {
		return 2
	}
	owner, ok := undo.ParseOwner(args[0])
	if !ok {
		return 2
	}
	farewell, _ := io.ReadAll(os.NewFile(3, "supervisor"))
	if hasSupervisorDied := len(farewell) == 0; hasSupervisorDied {
		defer outputdir.ChownInheritedDir() // runs last, when the nodes are dead
		defer undo.Revert(undo.Record{Kind: undo.KindCgroup, Name: supervisorGroupName(owner)})
	}
	// Ignore the error: most hosts have no AppArmor namespace to remove.
	defer undo.Revert(undo.Record{Kind: undo.KindAppArmor, Name: args[0]})
	const tries, pause = 40, 50 * time.Millisecond // retry, because killed processes may be slow to exit
	for range tries {
		err := undo.Revert(undo.Record{Kind: undo.KindCgroup, Name: args[0]})
		if err == nil || errors.Is(err, os.ErrNotExist) {
			return 0
		}
		<-time.After(pause)
	}
	return 1
}
