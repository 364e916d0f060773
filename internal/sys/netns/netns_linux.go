package netns

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// threadNamespacePath is the path of the calling thread's network namespace. /proc/self would refer to the main
// thread's.
const threadNamespacePath = "/proc/thread-self/ns/net"

// New creates an empty network namespace, which has only a loopback device that is down. The namespace is destroyed
// with the last process, socket or file that refers to it.
func New() (*os.File, error) {
	var ns *os.File
	err := onLockedThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("unshare network namespace: %w", err)
		}
		ns, err = openNamespace(threadNamespacePath)
		return err
	})
	return ns, err
}

// openNamespace opens a namespace file. It avoids [os.Open], which would waste two system calls on trying to register
// the file with the poller.
func openNamespace(path string) (*os.File, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return os.NewFile(uintptr(fd), path), nil
}

// Do runs f on a thread inside the network namespace ns and returns its error. Goroutines that f starts run outside ns.
// While f runs, /proc/sys/net and /proc/thread-self/net refer to ns.
func Do(ns *os.File, f func() error) error {
	return onLockedThread(func() error {
		err := setns(ns)
		if err != nil {
			return err
		}
		return f()
	})
}

// setns moves the calling thread into ns. It uses SyscallConn, because Fd would make the file blocking and, worse,
// allow it to be closed while its descriptor is in use.
func setns(ns *os.File) error {
	c, err := ns.SyscallConn()
	if err != nil {
		return fmt.Errorf("enter network namespace: %w", err)
	}
	var errno error
	if err := c.Control(func(fd uintptr) { errno = unix.Setns(int(fd), unix.CLONE_NEWNET) }); err != nil {
		return fmt.Errorf("enter network namespace: %w", err)
	}
	if errno != nil {
		return fmt.Errorf("enter network namespace: %w", errno)
	}
	return nil
}

// onLockedThread runs f on a locked thread and then returns the thread to its original network namespace. If that
// fails, the thread stays locked and exits with its goroutine, so that no other goroutine ever runs in the wrong
// namespace.
func onLockedThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		original, err := openNamespace(threadNamespacePath)
		if err != nil {
			runtime.UnlockOSThread()
			done <- err
			return
		}
		defer original.Close()
		err = f()
		if setns(original) == nil {
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}
