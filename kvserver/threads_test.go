package kvserver

import (
	"errors"
	"os"
	"testing"
)

func TestServerCreatesSpareOSThreadsInAdvance(t *testing.T) {
	startThreads()
	tasks, err := os.ReadDir("/proc/self/task")
	if errors.Is(err, os.ErrNotExist) {
		t.Skip("needs /proc to count threads")
	}
	if err != nil {
		t.Fatal(err)
	}
	if len(tasks) < spareThreads {
		t.Errorf("%d threads, want %d or more", len(tasks), spareThreads)
	}
}
