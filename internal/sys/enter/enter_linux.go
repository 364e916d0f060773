// Package enter runs code, and the programs that it starts, inside the namespaces of other
// processes.
package enter

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// A Namespace identifies a Linux namespace by its file in /proc/PID/ns and its setns(2) type.
type Namespace struct {
	Path string
	Kind int
}

// NamespacesOf returns the network, UTS (host name), IPC, PID and mount namespaces of a process.
func NamespacesOf(pid int) []Namespace {
	var all []Namespace
	for _, ns := range []Namespace{
		{"net", unix.CLONE_NEWNET},
		{"uts", unix.CLONE_NEWUTS},
		{"ipc", unix.CLONE_NEWIPC},
		{"pid", unix.CLONE_NEWPID},
		{"mnt", unix.CLONE_NEWNS}, // last, because joining it hides the caller's /proc
	} {
		all = append(all, Namespace{fmt.Sprintf("/proc/%d/ns/%s", pid, ns.Path), ns.Kind})
	}
	return all
}

// Do runs f on a dedicated thread that has joined the namespaces. Programs that f starts run in those namespaces.
//
// A thread cannot change its mount namespace while it shares its root directory with other threads, as every Go thread
// does. Do therefore unshares one thread (unshare(2), CLONE_FS) and never returns that thread to the runtime.
func Do(namespaces []Namespace, f func() error) error {
	files := make([]*os.File, len(namespaces))
	for i, ns := range namespaces {
		file, err := os.Open(ns.Path)
		if err != nil {
			return err
		}
		defer file.Close()
		files[i] = file
	}
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		done <- func() error {
			if err := unix.Unshare(unix.CLONE_FS); err != nil {
				return fmt.Errorf("unshare: %w", err)
			}
			for i, ns := range namespaces {
				if err := unix.Setns(int(files[i].Fd()), ns.Kind); err != nil {
					return fmt.Errorf("setns %s: %w", ns.Path, err)
				}
			}
			return f()
		}()
	}()
	return <-done
}
