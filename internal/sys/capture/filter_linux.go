package capture

import (
	"fmt"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

// SetFilter truncates frames to length bytes, and drops the outgoing frames of sockets that have one of the marks. It
// also drops UDP probes over IPv4, which it recognizes by their TTL because a mark does not leave its namespace.
func (s *Socket) SetFilter(length uint32, marks ...uint32) error {
	const ancillary, packetType, mark = 0xfffff000, 4, 20 // SKF_AD_OFF, SKF_AD_PKTTYPE, SKF_AD_MARK
	const load, equal = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	const loadHalf, etherType, ttlAndProtocol = unix.BPF_LD | unix.BPF_H | unix.BPF_ABS, 12, 22
	code := []unix.SockFilter{
		{Code: loadHalf, K: etherType},
		{Code: equal, K: unix.ETH_P_IP, Jf: 3},
		{Code: loadHalf, K: ttlAndProtocol},
		{Code: equal, K: netns.ProbeTTL<<8 | unix.IPPROTO_UDP, Jf: 1},
		{Code: unix.BPF_RET},
		{Code: load, K: ancillary + packetType},
		{Code: equal, K: unix.PACKET_OUTGOING, Jf: uint8(len(marks) + 1)},
		{Code: load, K: ancillary + mark},
	}
	for i, m := range marks {
		code = append(code, unix.SockFilter{Code: equal, K: m, Jt: uint8(len(marks) - i)})
	}
	code = append(code, unix.SockFilter{Code: unix.BPF_RET, K: length}, unix.SockFilter{Code: unix.BPF_RET})
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	if err := unix.SetsockoptSockFprog(s.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program); err != nil {
		return fmt.Errorf("attach capture filter: %w", err)
	}
	return nil
}
