package cgroup

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// A worker may exit with its parent while Kill looks at it. That must not fail the kill.
func TestKillRacesWithAnExit(t *testing.T) {
	program, err := exec.LookPath("true")
	if err != nil {
		t.Skip("needs the program true, which the virtual machine of make vmtest lacks")
	}
	empty := &Group{name: "bo-empty"} // it holds no process, so no signal is sent
	for range 200 {
		cmd := exec.Command(program)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		pid := cmd.Process.Pid
		var reaped sync.WaitGroup
		reaped.Go(func() { _ = cmd.Wait() })
		var err error
		for err == nil {
			err = empty.kill(pid)
		}
		reaped.Wait()
		if !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%v, want an error that matches os.ErrNotExist", err)
		}
	}
}
