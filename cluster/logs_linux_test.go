package cluster

import (
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

func TestTeardownKeepsTheOutputThatASandboxHasNotCopiedYet(t *testing.T) {
	needs.Host(t, needs.Root)
	cfg, _ := testConfig(t, 1, targetWithDefaultOptions{}) // only an external program logs through a pipe
	cfg.Disk = DiskPlain
	c := startCluster(t, cfg)
	n := c.Nodes()[0]

	// The sandbox copies nothing until after the teardown has begun.
	sandbox := n.sandbox.init.Process
	if err := sandbox.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if err := unix.Waitid(unix.P_PID, sandbox.Pid, nil, unix.WSTOPPED|unix.WNOWAIT, nil); err != nil {
		t.Fatal(err)
	}

	if _, err := sendTestCommand(testContext(t), n, "log goodbye"); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(20*time.Millisecond, func() { _ = sandbox.Signal(syscall.SIGCONT) })
	stopCluster(t, c)

	if got := n.LogTail(1); got != "goodbye" {
		t.Errorf("the log ends with %q, want goodbye", got)
	}
}
