package bpf

import (
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

// countTrafficCode returns code that updates [Counters.Data], [Counters.Connects] and [Counters.Foreign]. It must follow
// the code of Steering.lookupPairCode, whose registers and variables it keeps.
func countTrafficCode() asm.Instructions {
	const (
		ip             = 14  // offset of the IP header in a frame
		ipHeaderLength = -80 // stack offset of a variable, below those of Filters.classifyCode
		isForeign      = -84 // likewise; 1 or 0
		withoutECN     = 0xfc
		fragmentOffset = 0x1fff
		syn, ack       = 0x02, 0x10
		done           = "traffic_done"
	)
	return asm.Instructions{
		asm.StoreImm(asm.RFP, isForeign, 1, asm.Word),
		asm.LoadAbs(12, asm.Half),
		asm.JEq.Imm(asm.R0, unix.ETH_P_IPV6, "traffic_ipv6"),
		asm.JNE.Imm(asm.R0, unix.ETH_P_IP, done),

		// Skip probes, which all use IPv4.
		asm.LoadAbs(ip+8, asm.Byte),
		asm.JEq.Imm(asm.R0, netns.ProbeTTL, done),
		asm.JEq.Imm(asm.R0, netns.CraftedProbeTTL, done),
		asm.JNE.Imm(asm.R0, netns.DialTTL, "traffic_tos"),
		asm.StoreImm(asm.RFP, isForeign, 0, asm.Word),
		asm.LoadAbs(ip+1, asm.Byte).WithSymbol("traffic_tos"),
		asm.And.Imm(asm.R0, withoutECN),
		asm.JEq.Imm(asm.R0, int32(netns.ProbeTOS), done),

		asm.LoadAbs(ip+6, asm.Half),
		asm.JSet.Imm(asm.R0, fragmentOffset, done),
		asm.LoadAbs(ip, asm.Byte),
		asm.And.Imm(asm.R0, 0xf),
		asm.LSh.Imm(asm.R0, 2),
		asm.StoreMem(asm.RFP, ipHeaderLength, asm.R0, asm.Word),
		asm.LoadAbs(ip+9, asm.Byte),
		asm.Ja.Label("traffic_protocol"),

		asm.StoreImm(asm.RFP, ipHeaderLength, 40, asm.Word).WithSymbol("traffic_ipv6"),
		asm.LoadAbs(ip+6, asm.Byte),
		asm.JEq.Imm(asm.R0, unix.IPPROTO_FRAGMENT, "traffic_data"),

		asm.JEq.Imm(asm.R0, unix.IPPROTO_UDP, "traffic_data").WithSymbol("traffic_protocol"),
		asm.JEq.Imm(asm.R0, unix.IPPROTO_SCTP, "traffic_data"),
		asm.JNE.Imm(asm.R0, unix.IPPROTO_TCP, done),

		asm.LoadMem(asm.R1, asm.RFP, ipHeaderLength, asm.Word),
		asm.LoadInd(asm.R0, asm.R1, ip+12, asm.Half), // the TCP header's length and flags
		asm.Mov.Reg(asm.R1, asm.R0),
		asm.And.Imm(asm.R1, syn|ack),
		asm.JNE.Imm(asm.R1, syn, "traffic_payload"),
		asm.Mov.Imm(asm.R1, 1),
		addToCounter(offConnects, asm.R1),
		asm.LoadMem(asm.R1, asm.RFP, isForeign, asm.Word),
		addToCounter(offForeign, asm.R1),

		// A segment has a payload if its frame is longer than its headers. A veth pair does not pad frames.
		asm.RSh.Imm(asm.R0, 12).WithSymbol("traffic_payload"),
		asm.LSh.Imm(asm.R0, 2),
		asm.LoadMem(asm.R1, asm.RFP, ipHeaderLength, asm.Word),
		asm.Add.Reg(asm.R0, asm.R1),
		asm.Add.Imm(asm.R0, ip),
		asm.LoadMem(asm.R1, asm.R6, skbLenOffset, asm.Word),
		asm.JGE.Reg(asm.R0, asm.R1, done),

		asm.Mov.Imm(asm.R1, 1).WithSymbol("traffic_data"),
		addToCounter(offData, asm.R1),
		asm.LoadMem(asm.R1, asm.RFP, isForeign, asm.Word),
		addToCounter(offForeign, asm.R1),
		jumpLabel(done),
	}
}
