package bpf

import (
	"github.com/cilium/ebpf/asm"

	"brownout/internal/sys/link"
)

const skbMarkOffset = 8 // offset of the mark field in struct __sk_buff

// BlockEgress drops every frame that leaves a device, except those from sockets with the given mark, until
// [link.Conn.DetachEgressProgram] is called. The device must have the hook that [link.Conn.AddClsact] adds.
func BlockEgress(c *link.Conn, index int, mark int32) error {
	p, err := loadProgram("bo_mute", asm.Instructions{
		asm.LoadMem(asm.R2, asm.R1, skbMarkOffset, asm.Word),
		asm.Mov.Imm(asm.R0, tcActUnspec),
		asm.JEq.Imm(asm.R2, mark, "return"),
		asm.Mov.Imm(asm.R0, tcActShot),
		asm.Return().WithSymbol("return"),
	})
	if err != nil {
		return asUnsupported(err)
	}
	defer p.Close() // the device keeps its own reference to the program
	return c.AttachEgressProgram(index, p.FD(), "bo_mute")
}
