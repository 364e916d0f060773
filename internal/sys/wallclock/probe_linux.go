package wallclock

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"brownout/internal/sys/unsupported"
)

// Probe checks that this host supports clock skew, by skewing the clock of a scratch process. argv is a command that
// calls [Main].
func Probe(ctx context.Context, argv ...string) error {
	var tracer *Tracer
	var pids []int
	for range 2 { // the first process is the one to skew, and the second is the tracer
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		// Use a separate process group, so that Ctrl-C does not kill the process and look like a missing feature.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		var err error
		if tracer, err = Start(cmd); err != nil {
			return err
		}
		defer func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}()
		pids = append(pids, cmd.Process.Pid)
	}
	err := tracer.verifySkew(pids[0])
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return &unsupported.Error{
		What: "skew the wall clock of a process", Why: err.Error(),
		Cure: "run as root on an x86-64 host that allows ptrace, seccomp filters and writes to /proc/PID/mem",
	}
}

// verifySkew skews the clock of a process by one hour and checks the result. It retries until the process has read its
// clock, or the tracer is killed.
func (t *Tracer) verifySkew(pid int) error {
	for {
		switch all, err := t.Do(Request{Roots: []int{pid}, Skew: &Skew{Offset: time.Hour}, Read: true}); {
		case err != nil:
			return err
		case len(all) == 0:
			return errors.New("a test process exited")
		case all[0].Problem != "":
			return errors.New("in a test process: " + all[0].Problem)
		case all[0].Host == 0:
		case all[0].Offset.Round(time.Minute) != time.Hour:
			return fmt.Errorf("the clock of a test process moved by %v instead of 1h", all[0].Offset)
		default:
			return nil
		}
	}
}
