package tracer

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

func TestMain(m *testing.M) {
	needs.DefaultTier()
	switch os.Args[len(os.Args)-1] {
	case "_tracer":
		os.Exit(Main())
	case "_busy":
		busyMain()
	case "_callers":
		callersMain()
	default:
		os.Exit(m.Run())
	}
}

// A tracedProgram is a running test program and its tracer.
type tracedProgram struct {
	*testing.T
	tracer     *Tracer
	crashes    chan syscall.Signal
	pid        int
	runCommand func(command string) int64
}

func startTraced(t *testing.T, argv ...string) *tracedProgram {
	needs.Host(t, needs.Root)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	needs.Supported(t, ProbeSkew(ctx, os.Args[0], "_tracer"))
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "GODEBUG=clobberfree=1") // a Go program overwrites what it frees
	cmd.Stderr = os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	helper := exec.CommandContext(ctx, os.Args[0], "_tracer")
	crashes := make(chan syscall.Signal, 1)
	tracer, err := Start(helper, func(s syscall.Signal) { crashes <- s })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = helper.Wait() })
	return &tracedProgram{t, tracer, crashes, cmd.Process.Pid, func(command string) (n int64) {
		fmt.Fprintln(in, command)
		if _, err := fmt.Fscan(out, &n); err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		return n
	}}
}

func (p *tracedProgram) do(req Request) Reply {
	req.Roots = []int{p.pid}
	req.Restore = true
	reply, err := p.tracer.Do(req)
	if err != nil {
		p.Fatal(err)
	}
	return reply
}
