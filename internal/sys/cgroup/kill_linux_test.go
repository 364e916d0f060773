package cgroup

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"testing"

	"brownout/internal/dev/needs"
)

// A process may exit while Kill is inspecting it, for example together with its parent. That must not make Kill fail.
func TestKillToleratesProcessThatIsExiting(t *testing.T) {
	needs.Host(t, needs.Program("true")) // the virtual machine of "make vmtest" has no programs installed
	empty := &Group{name: "bo-empty"}    // the group has no processes, so no signal is sent
	for range 100 {
		cmd := exec.Command("true")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		pid := cmd.Process.Pid
		var reaped sync.WaitGroup
		reaped.Go(func() { _ = cmd.Wait() })
		var err error
		for err == nil {
			err = empty.killIfMember(pid)
		}
		reaped.Wait()
		if !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%v, want an error that matches os.ErrNotExist", err)
		}
	}
}
