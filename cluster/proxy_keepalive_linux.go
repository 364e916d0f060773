package cluster

import (
	"math"
	"net"

	"golang.org/x/sys/unix"
)

// stopAnsweringKeepalives keeps the proxies from answering TCP keepalives in the name of a caller that has lost power.
// A callee's data still passes, so that the caller can answer it with a reset after its reboot.
func (ps *proxies) stopAnsweringKeepalives(caller string) {
	for _, p := range ps.all() {
		for _, conn := range p.CalleeConns(caller) {
			dropBareACKs(conn)
		}
	}
}

// dropBareACKs makes a socket ignore the segments without data, FIN or RST. It does nothing to a closed socket.
func dropBareACKs(conn *net.TCPConn) {
	const headerLengthOffset, flagsOffset, fin, rst = 12, 13, 0x01, 0x04
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: fin | rst, Jt: 7},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: headerLengthOffset},
		{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 4},
		{Code: unix.BPF_ALU | unix.BPF_MUL | unix.BPF_K, K: 4},
		{Code: unix.BPF_MISC | unix.BPF_TAX},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_LEN},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_X, Jt: 1}, // the segment is longer than its header
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: math.MaxUint32},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			// Without the filter, the callee merely takes its caller for alive.
			_ = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
		})
	}
}
