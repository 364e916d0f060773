//go:build unix

package compose

import (
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// parseSignal parses a signal name such as SIGINT, INT, 2 or SIGRTMIN+3. The empty name yields signal 0, which selects
// the default.
func parseSignal(name string) (sig syscall.Signal, ok bool) {
	const rtMin, rtMax = 34, 64
	name = strings.TrimPrefix(strings.ToUpper(name), "SIG")
	offset, realTime := strings.CutPrefix(name, "RTMIN+")
	if n, err := strconv.Atoi(offset); err == nil {
		if realTime {
			n += rtMin
		}
		return syscall.Signal(n), n > 0 && n <= rtMax
	}
	sig = unix.SignalNum("SIG" + name)
	return sig, sig != 0 || name == ""
}
