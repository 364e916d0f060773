package bpf

import (
	"encoding/binary"
	"net/netip"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
)

// Divert hands the IPv4 TCP connections that arrive on a device for the given ports to the socket that listens on the
// address to. If ports is nil, it diverts all ports. A later call replaces the earlier one. The device must have the
// hook that [link.Conn.AddClsact] adds.
//
// The packets are not changed, so each accepted connection has its original addresses. A connection is diverted only if
// another socket listens for it, so a closed port still refuses. The probes of link faults are not diverted.
func Divert(c *link.Conn, index int, ports []uint16, to netip.AddrPort) error {
	p, err := loadProgram("bo_divert", divertCode(ports, to))
	if err != nil {
		return asUnsupported(err)
	}
	defer p.Close() // the device keeps its own reference to the program
	return c.ReplaceIngressProgram(index, p.FD(), "bo_divert")
}

// ProbeDivert returns an error unless the kernel accepts the program of [Divert], which needs Linux 5.7.
func ProbeDivert() error {
	p, err := loadProgram("bo_divert", divertCode(nil, netip.AddrPortFrom(netip.IPv4Unspecified(), 1)))
	if err != nil {
		return asUnsupported(err)
	}
	return p.Close()
}

// divertCode returns a program that acts only on SYN packets. The kernel finds the socket for all later packets by
// their addresses. The program builds a struct bpf_sock_tuple on its stack, in network byte order.
func divertCode(ports []uint16, to netip.AddrPort) asm.Instructions {
	const (
		etherLen, fragmentOffset = 14, 0x1fff
		syn, ack                 = 0x02, 0x10
		tuple, tupleSize         = -16, 12 // source address, destination address, source port, destination port
		stateOffset              = 72      // of the field state in struct bpf_sock
		currentNamespace         = -1
	)
	storeWord := func(at int16) asm.Instructions {
		return asm.Instructions{asm.HostTo(asm.BE, asm.R0, asm.Word), asm.StoreMem(asm.RFP, tuple+at, asm.R0, asm.Word)}
	}
	lookUpSocket := asm.Instructions{
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, tuple),
		asm.Mov.Imm(asm.R3, tupleSize),
		asm.Mov.Imm(asm.R4, currentNamespace),
		asm.Mov.Imm(asm.R5, 0),
		asm.FnSkcLookupTcp.Call(),
		asm.JEq.Imm(asm.R0, 0, "pass"),
	}
	var selectPorts asm.Instructions
	for _, port := range ports {
		selectPorts = append(selectPorts, asm.JEq.Imm(asm.R0, int32(port), "selected"))
	}
	if ports != nil {
		selectPorts = append(selectPorts, asm.Ja.Label("pass"))
	}
	return concatCode(
		asm.Instructions{
			asm.Mov.Reg(asm.R6, asm.R1),
			asm.LoadAbs(12, asm.Half),
			asm.JNE.Imm(asm.R0, unix.ETH_P_IP, "pass"),
			asm.LoadAbs(etherLen+9, asm.Byte),
			asm.JNE.Imm(asm.R0, unix.IPPROTO_TCP, "pass"),
			asm.LoadAbs(etherLen+8, asm.Byte),
			asm.JEq.Imm(asm.R0, netns.ProbeTTL, "pass"),
			asm.LoadAbs(etherLen+6, asm.Half),
			asm.JSet.Imm(asm.R0, fragmentOffset, "pass"),
			asm.LoadAbs(etherLen, asm.Byte),
			asm.And.Imm(asm.R0, 0xf),
			asm.LSh.Imm(asm.R0, 2),
			asm.Mov.Reg(asm.R7, asm.R0), // the length of the IP header
			asm.LoadInd(asm.R0, asm.R7, etherLen+13, asm.Byte),
			asm.And.Imm(asm.R0, syn|ack),
			asm.JNE.Imm(asm.R0, syn, "pass"),
			asm.LoadInd(asm.R0, asm.R7, etherLen+2, asm.Half), // the destination port
		},
		selectPorts,
		asm.Instructions{asm.LoadAbs(etherLen+12, asm.Word).WithSymbol("selected")}, storeWord(0),
		asm.Instructions{asm.LoadAbs(etherLen+16, asm.Word)}, storeWord(4),
		asm.Instructions{asm.LoadInd(asm.R0, asm.R7, etherLen, asm.Word)}, storeWord(8),
		lookUpSocket,
		asm.Instructions{
			asm.LoadMem(asm.R7, asm.R0, stateOffset, asm.Word),
			asm.Mov.Reg(asm.R1, asm.R0),
			asm.FnSkRelease.Call(),
			asm.JNE.Imm(asm.R7, unix.BPF_TCP_LISTEN, "pass"),
			asm.Mov.Imm32(asm.R0, int32(binary.BigEndian.Uint32(to.Addr().AsSlice()))),
		},
		storeWord(4),
		asm.Instructions{asm.Mov.Imm(asm.R0, int32(to.Port()))}, storeWord(8), // the source port becomes 0
		lookUpSocket,
		asm.Instructions{
			asm.Mov.Reg(asm.R7, asm.R0),
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Reg(asm.R2, asm.R7),
			asm.Mov.Imm(asm.R3, 0),
			asm.FnSkAssign.Call(),
			asm.Mov.Reg(asm.R1, asm.R7),
			asm.FnSkRelease.Call(),
			asm.Mov.Imm(asm.R0, tcActOK),
			asm.Return(),
			asm.Mov.Imm(asm.R0, tcActUnspec).WithSymbol("pass"),
			asm.Return(),
		},
	)
}
