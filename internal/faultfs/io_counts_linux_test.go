package faultfs

import (
	"os"
	"os/exec"
	"testing"

	"brownout/internal/dev/needs"
)

func TestThreadIOCountsAreReadableAfterThreadIDIsReused(t *testing.T) {
	needs.Host(t, needs.File("/proc/self/io"))
	ended := exec.Command("sleep", "60")
	if err := ended.Start(); err != nil {
		t.Fatal(err)
	}
	var c threadIOReader
	_, ok := c.completedCalls(uint32(ended.Process.Pid))
	_ = ended.Process.Kill()
	_ = ended.Wait()
	if !ok {
		t.Skip("the child's I/O accounting is not readable")
	}
	self := uint32(os.Getpid())
	c.storeFile(self, c.takeFile(uint32(ended.Process.Pid)))
	if _, ok := c.completedCalls(self); !ok {
		t.Error("no counts for a thread with the id of one that has ended")
	}
}
