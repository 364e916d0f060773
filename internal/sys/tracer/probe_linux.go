package tracer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"syscall"
	"time"

	"brownout/internal/sys/symbols"
	"brownout/internal/sys/unsupported"
)

// ProbeSkew checks that this host supports clock skew, by skewing the clock of a scratch process. argv is a command
// that calls [Main].
func ProbeSkew(ctx context.Context, argv ...string) error {
	return probe(ctx, argv, verifySkew, unsupported.Error{
		What: "skew the wall clock of a process",
		Cure: "run as root on an x86-64 host that allows ptrace, seccomp filters and writes to /proc/PID/mem",
	})
}

// ProbeDelay checks that this host supports delays, by setting a breakpoint in a scratch process. argv is a command of
// this program that calls [Main].
func ProbeDelay(ctx context.Context, argv ...string) error {
	return probe(ctx, argv, verifyBreakpoint, unsupported.Error{
		What: "delay a function of a process",
		Cure: "run as root on an x86-64 host that allows ptrace and has hardware breakpoints",
	})
}

// A scratchProcess is a tracer process that exists for one probe.
type scratchProcess struct {
	*Tracer
	pid int
}

// probe starts two tracer processes, so that verify can trace one with the other. If that fails, it returns refusal.
func probe(
	ctx context.Context, argv []string, verify func(tracer, traced scratchProcess) error, refusal unsupported.Error,
) error {
	var processes [2]scratchProcess
	for i := range processes {
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		// Use a separate process group, so that Ctrl-C does not kill the process and look like a missing feature.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		tracer, err := Start(cmd, func(syscall.Signal) {})
		if err != nil {
			return err
		}
		defer func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}()
		processes[i] = scratchProcess{tracer, cmd.Process.Pid}
	}

	err := verify(processes[1], processes[0])
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	refusal.Why = err.Error()
	return &refusal
}

// verifySkew skews the clock of a process by one hour and checks the result. It retries until the process has read its
// clock, or the tracer is killed.
func verifySkew(tracer, traced scratchProcess) error {
	for {
		reply, err := tracer.Do(Request{Roots: []int{traced.pid}, Skew: &Skew{Offset: time.Hour}, Read: true})
		switch all := reply.Readings; {
		case err != nil:
			return err
		case len(all) == 0:
			return errors.New("a test process exited")
		case all[0].Problem != "":
			return errors.New("in a test process: " + all[0].Problem)
		case all[0].Host == 0:
			continue
		case all[0].Offset.Round(time.Minute) != time.Hour:
			return fmt.Errorf("the clock of a test process moved by %v instead of 1h", all[0].Offset)
		}
		return nil
	}
}

// verifyBreakpoint checks that a breakpoint counts a call. Some hypervisors and sandboxes ignore the debug registers.
func verifyBreakpoint(tracer, traced scratchProcess) error {
	const counter = "probe"
	site := symbols.ReadMappedCode(os.Getpid()).SiteAt(uint64(reflect.ValueOf((*server).serve).Pointer()))
	delays := &Delays{Active: []Delay{{Counter: counter, Sites: []symbols.Site{site}}}}
	if _, err := tracer.Do(Request{Roots: []int{traced.pid}, Delays: delays}); err != nil {
		return err
	}
	if _, err := traced.Do(Request{}); err != nil {
		return err
	}

	reply, err := tracer.Do(Request{StatsOf: counter})
	if err == nil && reply.Stats.Calls == 0 {
		return errors.New(cmp.Or(reply.Stats.Problem, "a test process did not stop at its hardware breakpoint"))
	}
	return err
}
