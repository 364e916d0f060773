package targettest

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
)

// ReserveAddr returns a loopback address on which a test's server can listen. Until it does, connections are refused.
//
// A listener that is closed at once would not do. A child process that another test is starting holds a copy of it
// until its exec, and that copy accepts connections and then resets them.
func ReserveAddr(t testing.TB) string {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatalf("reserve a port: %v", err)
		}
	}

	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	check(err)
	if runtime.GOOS == "linux" { // Only Linux lets a server bind a port that a socket without a listener holds.
		t.Cleanup(func() { _ = syscall.Close(fd) })
	} else {
		defer syscall.Close(fd)
	}
	syscall.CloseOnExec(fd)

	check(syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	check(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(fd)
	check(err)
	return fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port)
}
