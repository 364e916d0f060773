// Package enter runs code, and the programs that it starts, inside the namespaces of other
// processes.
package enter

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// A Namespace is a file in /proc/PID/ns and its setns(2) type.
type Namespace struct {
	Path string
	Kind int
}

// Of returns the namespaces of a process: its network, host name, IPC, processes and mounts.
func Of(pid int) []Namespace {
	var all []Namespace
	for _, ns := range []Namespace{
		{"net", unix.CLONE_NEWNET},
		{"uts", unix.CLONE_NEWUTS},
		{"ipc", unix.CLONE_NEWIPC},
		{"pid", unix.CLONE_NEWPID},
		{"mnt", unix.CLONE_NEWNS}, // the last one takes /proc away
	} {
		all = append(all, Namespace{fmt.Sprintf("/proc/%d/ns/%s", pid, ns.Path), ns.Kind})
	}
	return all
}

// Do runs f on a thread of its own that has joined namespaces. Programs that f starts are in them.
//
// A thread that shares its root directory with others may not change its mount
// namespace, and every Go thread does: so one thread is split off for it
// (unshare(2), CLONE_FS) and never given back to the runtime.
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
		runtime.LockOSThread() // and never unlocked: the thread dies with its namespaces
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
