package proc

import (
	"bufio"
	"os"
	"os/exec"
	"testing"
	"time"
)

func TestDescendantCPUTimeIncludesGrandchildrenThatExited(t *testing.T) {
	// The subshell burns CPU, prints a line, and waits until its input is closed.
	cmd := exec.Command("sh", "-c", `(i=0; while [ $i -lt 50000 ]; do i=$((i+1)); done; echo; read x); true`)
	in, _ := cmd.StdinPipe() // StdinPipe and StdoutPipe fail only if called after Start
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Error(err)
	}
	var f DescendantCPUTracker
	running := f.CPUTime(os.Getpid())
	in.Close()
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if ended := f.CPUTime(os.Getpid()); running < used/2 || running > used+20*time.Millisecond || ended != running {
		t.Errorf("%v while they ran and %v afterwards; they used %v", running, ended, used)
	}
}
