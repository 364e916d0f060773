package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"brownout/internal/undo"
)

// A reaper is a helper process that cleans up after the supervisor (the process that runs the cluster), even after kill
// -9. It detects the supervisor's exit by EOF on a pipe, and removes the run's cgroups and AppArmor namespace, which
// the kernel does not remove on its own.
type reaper struct {
	cmd  *exec.Cmd
	pipe *os.File // write end of the reaper's pipe; closed by stop or when this process dies
}

func startReaper(exe string, owner undo.Owner) (*reaper, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	cmd := exec.Command(exe, "_reaper", owner.String())
	cmd.Dir = "/"
	cmd.Env = []string{undo.RunEnvVar + "=" + owner.String()}
	cmd.ExtraFiles = []*os.File{r}
	// Start a new session, so that the reaper survives a kill of the supervisor's process group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		w.Close()
		return nil, err
	}
	return &reaper{cmd: cmd, pipe: w}, nil
}

// stop makes the reaper remove anything that is left, and waits for it to exit.
func (r *reaper) stop(ctx context.Context) error {
	_, _ = r.pipe.WriteString("alive") // a reaper that has died is reported below
	r.pipe.Close()
	done := make(chan error, 1)
	go func() { done <- r.cmd.Wait() }()
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("end reaper: %w", err)
		}
		return nil
	case <-ctx.Done():
		_ = r.cmd.Process.Kill()
		return fmt.Errorf("end reaper: %w", context.Cause(ctx))
	}
}

// ReaperMain is the main function of "brownout _reaper NAME". It waits until the process that started it exits, and
// then kills the processes in the cgroups called NAME and removes those cgroups.
func ReaperMain(args []string) int {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	if len(args) != 1 {
		return 2
	}
	owner, ok := undo.ParseOwner(args[0])
	if !ok {
		return 2
	}
	farewell, _ := io.ReadAll(os.NewFile(3, "supervisor"))
	if hasSupervisorDied := len(farewell) == 0; hasSupervisorDied {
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
