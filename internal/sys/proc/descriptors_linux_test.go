package proc

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestReadersShareALimitOnOpenFiles(t *testing.T) {
	var original syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &original); err != nil {
		t.Fatal(err)
	}
	const limit = 128
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: original.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &original) }()
	for range 2 { // the second round checks that closed readers release their share of the budget
		readers := []*Reader{NewReader(), NewReader(), NewReader()}
		kept := 0
		for _, r := range readers {
			for i := range limit {
				if _, err := r.Read("/proc/self/" + strings.Repeat("./", i) + "comm"); err != nil {
					t.Fatal(err)
				}
			}
			kept += len(r.openFiles)
		}
		if _, err := os.ReadFile("/proc/stat"); err != nil || kept != MaxCachedFiles(limit) {
			t.Errorf("the readers keep %d files, want %d; opening another: %v", kept, MaxCachedFiles(limit), err)
		}
		for _, r := range readers {
			r.Close()
		}
	}
}
