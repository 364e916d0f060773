package bpf

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/link"
)

// A Flow is one direction of a TCP connection. A port of 0 is a wildcard, and a flow with a wildcard matches only SYN
// packets.
type Flow struct{ Src, Dst netip.AddrPort }

// FlowBlocker holds an eBPF program that drops the packets of selected TCP connections at the ports of a switch, before
// the programs of [Steering] see them. It is safe for concurrent use.
type FlowBlocker struct {
	blockedFlows *ebpf.Map // maps each blocked flow to the number of its packets that were dropped
	prog         *ebpf.Program
}

const (
	// size of a map key in bytes: two 16-byte addresses (IPv4 uses the first 4), two ports, and padding
	flowKeySize = 40
	maxFlows    = 1 << 16
)

// LoadFlowBlocker loads the flow program without attaching it.
func LoadFlowBlocker() (_ *FlowBlocker, err error) {
	f := &FlowBlocker{}
	defer func() {
		if err != nil {
			f.Close()
			err = asUnsupported(err)
		}
	}()
	f.blockedFlows, err = ebpf.NewMap(&ebpf.MapSpec{
		Name: "bo_flows", Type: ebpf.Hash, KeySize: flowKeySize, ValueSize: 8,
		MaxEntries: maxFlows,
	})
	if err != nil {
		return nil, fmt.Errorf("make map bo_flows: %w", err)
	}
	f.prog, err = loadProgram("bo_flow", f.programCode())
	return f, err
}

// Close releases the program and its map. On devices to which the program is attached, it keeps dropping the packets of
// blocked flows.
func (f *FlowBlocker) Close() {
	if f.blockedFlows != nil {
		f.blockedFlows.Close()
	}
	if f.prog != nil {
		f.prog.Close()
	}
}

// Attach runs the program on the ingress of the device with the given index in c's namespace. It runs before the
// program that [Steering.AttachPort] attached.
func (f *FlowBlocker) Attach(c *link.Conn, index int) error {
	if err := c.AttachFirstIngressProgram(index, f.prog.FD(), "bo_flow"); err != nil {
		return asUnsupported(err)
	}
	return nil
}

// Detach removes the program from a device.
func (f *FlowBlocker) Detach(c *link.Conn, index int) error {
	return c.DetachFirstIngressProgram(index)
}

// Cut blocks a flow: its packets are dropped until [FlowBlocker.Heal] is called.
func (f *FlowBlocker) Cut(flow Flow) error {
	if err := f.blockedFlows.Update(flowKey(flow), uint64(0), ebpf.UpdateNoExist); err != nil &&
		!errors.Is(err, ebpf.ErrKeyExist) {
		return fmt.Errorf("cut flow %s to %s: %w", flow.Src, flow.Dst, err)
	}
	return nil
}

// Heal stops dropping the packets of a flow. Healing a flow that is not blocked is not an error.
func (f *FlowBlocker) Heal(flow Flow) error {
	if err := f.blockedFlows.Delete(flowKey(flow)); err != nil && !errors.Is(err, ebpf.ErrKeyNotExist) {
		return fmt.Errorf("heal flow %s to %s: %w", flow.Src, flow.Dst, err)
	}
	return nil
}

// DroppedPackets returns the number of packets dropped since [FlowBlocker.Cut] blocked a flow. ok is false if the flow
// is not blocked.
func (f *FlowBlocker) DroppedPackets(flow Flow) (n uint64, ok bool) {
	err := f.blockedFlows.Lookup(flowKey(flow), &n)
	return n, err == nil
}

func flowKey(f Flow) (k [flowKeySize]byte) {
	address := func(b []byte, a netip.Addr) {
		a = a.Unmap()
		if a.Is4() {
			ip := a.As4()
			copy(b, ip[:])
			return
		}
		ip := a.As16()
		copy(b, ip[:])
	}
	address(k[0:], f.Src.Addr())
	address(k[16:], f.Dst.Addr())
	binary.BigEndian.PutUint16(k[32:], f.Src.Port())
	binary.BigEndian.PutUint16(k[34:], f.Dst.Port())
	return k
}

// programCode returns the instructions of the eBPF program, which builds the key of the frame's flow at FP-40 and looks
// it up. LoadAbs and LoadInd return numbers in host byte order, so the program converts them back to network byte
// order.
func (f *FlowBlocker) programCode() asm.Instructions {
	const key = -flowKeySize
	store := func(offset int32, at int16, size asm.Size) asm.Instructions {
		ins := asm.Instructions{asm.LoadAbs(offset, size)}
		return append(ins, asm.HostTo(asm.BE, asm.R0, size), asm.StoreMem(asm.RFP, key+at, asm.R0, size))
	}
	storeWords := func(offset int32, at int16, n int) (ins asm.Instructions) {
		for i := range n {
			ins = append(ins, store(offset+int32(4*i), at+int16(4*i), asm.Word)...)
		}
		return ins
	}
	lookupFlow := func(portMask int32) asm.Instructions { // looks up the flow with the two ports in R8 masked by portMask
		return asm.Instructions{
			asm.Mov.Reg(asm.R0, asm.R8),
			asm.And.Imm(asm.R0, portMask),
			asm.HostTo(asm.BE, asm.R0, asm.Word),
			asm.StoreMem(asm.RFP, key+32, asm.R0, asm.Word),
			asm.LoadMapPtr(asm.R1, f.blockedFlows.FD()),
			asm.Mov.Reg(asm.R2, asm.RFP),
			asm.Add.Imm(asm.R2, key),
			asm.FnMapLookupElem.Call(),
			asm.JNE.Imm(asm.R0, 0, "cut"),
		}
	}
	const etherLen, tcp, fragment, syn = 14, unix.IPPROTO_TCP, 0x1fff, 2
	return concatCode(
		asm.Instructions{
			asm.Mov.Reg(asm.R6, asm.R1),
			asm.Mov.Imm(asm.R0, 0),
			asm.StoreMem(asm.RFP, key, asm.R0, asm.DWord),
			asm.StoreMem(asm.RFP, key+8, asm.R0, asm.DWord),
			asm.StoreMem(asm.RFP, key+16, asm.R0, asm.DWord),
			asm.StoreMem(asm.RFP, key+24, asm.R0, asm.DWord),
			asm.StoreMem(asm.RFP, key+32, asm.R0, asm.DWord),
			asm.LoadAbs(12, asm.Half),
			asm.JEq.Imm(asm.R0, unix.ETH_P_IPV6, "six"),
			asm.JNE.Imm(asm.R0, unix.ETH_P_IP, "pass"),
			asm.LoadAbs(etherLen+9, asm.Byte),
			asm.JNE.Imm(asm.R0, tcp, "pass"),
			asm.LoadAbs(etherLen+6, asm.Half),
			asm.And.Imm(asm.R0, fragment),
			asm.JNE.Imm(asm.R0, 0, "pass"), // a fragment after the first has no ports
			asm.LoadAbs(etherLen, asm.Byte),
			asm.And.Imm(asm.R0, 0xf),
			asm.LSh.Imm(asm.R0, 2),
			asm.Mov.Reg(asm.R7, asm.R0),
		},
		storeWords(etherLen+12, 0, 1),
		storeWords(etherLen+16, 16, 1),
		asm.Instructions{asm.Ja.Label("ports")},
		asm.Instructions{
			asm.LoadAbs(etherLen+6, asm.Byte).WithSymbol("six"),
			asm.JNE.Imm(asm.R0, tcp, "pass"),
			asm.Mov.Imm(asm.R7, 40),
		},
		storeWords(etherLen+8, 0, 4),
		storeWords(etherLen+24, 16, 4),
		asm.Instructions{
			asm.LoadInd(asm.R0, asm.R7, etherLen, asm.Word).WithSymbol("ports"), // loads both ports at once
			asm.Mov.Reg(asm.R8, asm.R0),
			asm.LoadInd(asm.R0, asm.R7, etherLen+13, asm.Byte),
			asm.JSet.Imm(asm.R0, syn, "new"),
		},
		lookupFlow(-1),
		asm.Instructions{asm.Ja.Label("pass"), jumpLabel("new")},
		lookupFlow(0),
		lookupFlow(0xffff),
		lookupFlow(^0xffff),
		asm.Instructions{
			asm.Ja.Label("pass"),
			asm.Mov.Imm(asm.R1, 1).WithSymbol("cut"),
			asm.AddAtomic.Mem(asm.R0, asm.R1, asm.DWord, 0),
			asm.Mov.Imm(asm.R0, tcActShot),
			asm.Return(),
			asm.Mov.Imm(asm.R0, tcActUnspec).WithSymbol("pass"),
			asm.Return(),
		},
	)
}
