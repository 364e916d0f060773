package cgroup

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// onSpareThread runs f on a thread that is not the main thread and that exits afterwards.
func onSpareThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() {
			done <- onSpareThread(f)
			runtime.UnlockOSThread()
			return
		}
		done <- f()
	}()
	return <-done
}
