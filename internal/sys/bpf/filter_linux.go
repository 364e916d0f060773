package bpf

import (
	"errors"
	"fmt"
	"unsafe"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/unsupported"
)

// NumFilterSlots is the maximum number of packet filters for one directed pair of ports. Each filter occupies a
// [FilterSlot]. A set of slots is represented as a bit mask, with bit i for slot i.
const NumFilterSlots = 8

// A FilterSlot is a packet filter and its action. The zero value is a free slot.
type FilterSlot struct {
	Ports           []uint16 // source or destination ports to match; empty matches all ports
	Protocol        uint8    // IP protocol number of TCP or UDP; 0 matches all protocols
	LargerThanBytes int      // match only IP packets larger than this many bytes
	Action          Rule     // the action for matching packets: Drop, Wire or Device
}

// Device is the action that redirects a packet to a network device. The device is chosen by the set of all Device slots
// that the packet matches; see [Filters.Set].
const Device = Wire + 1

// Filters holds an eBPF program that steers frames like the port program of [Steering], but also applies packet
// filters. Only ports with filters run this program. For each packet, it computes the masks of the slots that accept
// the packet's size, protocol and ports, and intersects the three masks. Filters is not safe for concurrent use.
type Filters struct {
	masksByPair  *ebpf.Map // maps a pair of ports to its pairMasks
	values       *ebpf.Map // maps (pair, port) to a slot mask, and (pair, deviceKeyFlag, slot mask) to a device index
	matchCounts  *ebpf.Map // maps a pair of ports to the number of packets that matched each slot
	prog         *ebpf.Program
	valuesByPair map[uint32]map[uint32]uint32 // a copy of the entries in values, indexed by pair
}

// pairMasks is the BPF map value that describes the filters of one pair of ports. Except for Above, each field is a bit
// mask of filter slots.
type pairMasks struct {
	// Above holds each slot's size threshold in bytes. A slot matches only larger packets.
	Above [NumFilterSlots]uint32
	// The slots that accept TCP, UDP, other protocols, and any port.
	TCP, UDP, Other, AnyPort uint32
	// The slots whose action is Drop, Wire or Device.
	Drop, Wire, Device uint32
}

const (
	// A key of Filters.values has the pair of ports above bit pairShift. Its low 16 bits are a TCP or UDP port, or a
	// mask of slots if deviceKeyFlag is set.
	pairShift        = 17
	deviceKeyFlag    = 1 << 16
	skbGSOSizeOffset = 176 // offset of gso_size in struct __sk_buff (Linux 5.7)
	wireMaskOffset   = -28 // stack offset of the mask of matched slots whose action is Wire
)

// LoadFilters loads the filter program without attaching it.
func (s *Steering) LoadFilters() (_ *Filters, err error) {
	f := &Filters{valuesByPair: map[uint32]map[uint32]uint32{}}
	hash := func(name string, size uintptr, entries uint32) (m *ebpf.Map) {
		if err == nil {
			m, err = ebpf.NewMap(&ebpf.MapSpec{
				Name: name, Type: ebpf.Hash, KeySize: 4, ValueSize: uint32(size), MaxEntries: entries,
				Flags: unix.BPF_F_NO_PREALLOC,
			})
		}
		return m
	}
	f.masksByPair = hash("bo_filters", unsafe.Sizeof(pairMasks{}), maxPairs)
	f.values = hash("bo_values", 4, 32*maxPairs)
	f.matchCounts = hash("bo_matched", 8*NumFilterSlots, maxPairs)
	if err == nil {
		f.prog, err = loadProgram("bo_pair", s.pairCode(f.classifyCode()))
	}
	if err == nil {
		return f, nil
	}
	f.Close()
	if _, rejected := errors.AsType[*ebpf.VerifierError](err); rejected {
		return nil, &unsupported.Error{What: "packet filter", Why: err.Error(), Cure: "a kernel of 5.7 or later"}
	}
	return nil, asUnsupported(err)
}

// Close releases the program and its maps. The program stays active on the devices to which it is attached.
func (f *Filters) Close() {
	f.masksByPair.Close()
	f.values.Close()
	f.matchCounts.Close()
	f.prog.Close()
}

// Attach installs the filter program on a device in place of the program that [Steering.AttachPort] attached. It stays
// attached until the device is destroyed.
func (f *Filters) Attach(c *link.Conn, index int) error {
	return c.ReplaceIngressProgram(index, f.prog.FD(), "bo_pair")
}

// Set replaces the filters of a pair. devices maps each mask of [Device] slots to a device index. A slot that does not
// change keeps applying to every packet during the update.
func (f *Filters) Set(src, dst int, slots [NumFilterSlots]FilterSlot, devices map[uint8]int) error {
	pair := pairKey(src, dst)
	values := map[uint32]uint32{}
	for mask, index := range devices {
		values[pair<<pairShift|deviceKeyFlag|uint32(mask)] = uint32(index)
	}
	var m pairMasks
	for i, s := range slots {
		if s.Action == Pass {
			continue
		}
		include := func(mask *uint32, matches bool) {
			if matches {
				*mask |= 1 << i
			}
		}
		m.Above[i] = uint32(s.LargerThanBytes)
		include(&m.TCP, s.Protocol != unix.IPPROTO_UDP)
		include(&m.UDP, s.Protocol != unix.IPPROTO_TCP)
		include(&m.Other, s.Protocol == 0)
		include(&m.AnyPort, len(s.Ports) == 0)
		include(&m.Drop, s.Action == Drop)
		include(&m.Wire, s.Action == Wire)
		include(&m.Device, s.Action == Device)
		for _, port := range s.Ports {
			values[pair<<pairShift|uint32(port)] |= 1 << i
		}
	}
	var errs []error
	if f.valuesByPair[pair] == nil {
		errs = append(errs, f.matchCounts.Put(pair, [NumFilterSlots]uint64{}))
	}
	for k, v := range values {
		errs = append(errs, f.values.Put(k, v))
	}
	errs = append(errs, f.masksByPair.Put(pair, &m))
	for k := range f.valuesByPair[pair] {
		if _, stays := values[k]; !stays {
			_ = f.values.Delete(k) // Delete fails only if an earlier Put failed
		}
	}
	f.valuesByPair[pair] = values
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("set filters of %d to %d: %w", src, dst, err)
	}
	return nil
}

// ActionMasks reads back from the kernel which slots of a pair have the actions Drop, Wire and Device.
func (f *Filters) ActionMasks(src, dst int) [3]uint8 {
	var m pairMasks
	_ = f.masksByPair.Lookup(pairKey(src, dst), &m) // a pair that never had a filter has no entry
	return [3]uint8{uint8(m.Drop), uint8(m.Wire), uint8(m.Device)}
}

// MatchCounts returns the total number of packets that have matched each slot of a pair, excluding link probes.
func (f *Filters) MatchCounts(src, dst int) (packets [NumFilterSlots]uint64) {
	_ = f.matchCounts.Lookup(pairKey(src, dst), &packets) // a pair that never had a filter has no entry
	return packets
}

// Stack offsets of the variables in the eBPF code that classifyCode generates. They do not overlap with the variables
// of Steering.pairCode, which are higher on the stack.
const (
	savedPacketsOffset, savedCountersOffset, savedRuleOffset = -40, -48, -56
	sourcePortOffset, destinationPortOffset, ttlOffset       = -60, -64, -68
	valueKeyOffset                                           = -72
)

// jumpLabel returns a named jump target. It clobbers R0.
func jumpLabel(name string) asm.Instruction { return asm.Mov.Imm(asm.R0, 0).WithSymbol(name) }

// parseHeadersCode returns code that leaves the IP protocol in R9, the packet's on-wire size in R1, and the ports and
// TTL on the stack. Fragments after the first have no ports. The code jumps to notIP for a non-IP frame.
func parseHeadersCode(notIP string) asm.Instructions {
	const ip = 14
	return asm.Instructions{
		asm.StoreImm(asm.RFP, sourcePortOffset, 0, asm.Word),
		asm.StoreImm(asm.RFP, destinationPortOffset, 0, asm.Word),
		asm.StoreImm(asm.RFP, ttlOffset, 0, asm.Word),
		asm.LoadAbs(12, asm.Half),
		asm.JEq.Imm(asm.R0, unix.ETH_P_IPV6, "six"),
		asm.JNE.Imm(asm.R0, unix.ETH_P_IP, notIP),
		asm.LoadAbs(ip+8, asm.Byte),
		asm.StoreMem(asm.RFP, ttlOffset, asm.R0, asm.Word),
		asm.LoadAbs(ip+9, asm.Byte),
		asm.Mov.Reg(asm.R9, asm.R0),
		asm.LoadAbs(ip, asm.Byte),
		asm.And.Imm(asm.R0, 0xf),
		asm.LSh.Imm(asm.R0, 2),
		asm.Mov.Reg(asm.R7, asm.R0), // R7 accumulates the total length of the headers
		asm.LoadAbs(ip+6, asm.Half),
		asm.JSet.Imm(asm.R0, 0x1fff, "size"),
		asm.Ja.Label("transport"),

		asm.LoadAbs(ip+6, asm.Byte).WithSymbol("six"),
		asm.Mov.Reg(asm.R9, asm.R0),
		asm.Mov.Imm(asm.R7, 40),
		asm.JNE.Imm(asm.R9, unix.IPPROTO_FRAGMENT, "transport"),
		asm.LoadAbs(ip+40, asm.Byte),
		asm.Mov.Reg(asm.R9, asm.R0),
		asm.Mov.Imm(asm.R7, 48),
		asm.LoadAbs(ip+42, asm.Half),
		asm.JSet.Imm(asm.R0, 0xfff8, "size"),

		asm.JEq.Imm(asm.R9, unix.IPPROTO_TCP, "ports").WithSymbol("transport"),
		asm.JNE.Imm(asm.R9, unix.IPPROTO_UDP, "size"),
		asm.LoadInd(asm.R0, asm.R7, ip, asm.Half).WithSymbol("ports"),
		asm.StoreMem(asm.RFP, sourcePortOffset, asm.R0, asm.Word),
		asm.LoadInd(asm.R0, asm.R7, ip+2, asm.Half),
		asm.StoreMem(asm.RFP, destinationPortOffset, asm.R0, asm.Word),
		asm.Mov.Imm(asm.R0, 8),
		asm.JEq.Imm(asm.R9, unix.IPPROTO_UDP, "headers"),
		asm.LoadInd(asm.R0, asm.R7, ip+12, asm.Byte),
		asm.RSh.Imm(asm.R0, 4),
		asm.LSh.Imm(asm.R0, 2),
		asm.Add.Reg(asm.R7, asm.R0).WithSymbol("headers"),

		asm.LoadMem(asm.R1, asm.R6, skbLenOffset, asm.Word).WithSymbol("size"),
		asm.Sub.Imm(asm.R1, ip),
		asm.LoadMem(asm.R2, asm.R6, skbGSOSizeOffset, asm.Word),
		asm.JEq.Imm(asm.R2, 0, "parsed"),
		asm.Add.Reg(asm.R2, asm.R7),
		asm.JGE.Reg(asm.R2, asm.R1, "parsed"),
		asm.Mov.Reg(asm.R1, asm.R2),
		jumpLabel("parsed"),
	}
}

// lookupValueCode returns code that looks up, in f.values, the entry for the frame's pair of ports and the key in R1.
// The code leaves the value in R0, or jumps to the label missing if there is no entry.
func (f *Filters) lookupValueCode(missing string) asm.Instructions {
	return asm.Instructions{
		asm.LoadMem(asm.R2, asm.RFP, -4, asm.Word),
		asm.LSh.Imm(asm.R2, pairShift),
		asm.Or.Reg(asm.R2, asm.R1),
		asm.StoreMem(asm.RFP, valueKeyOffset, asm.R2, asm.Word),
		asm.LoadMapPtr(asm.R1, f.values.FD()),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, valueKeyOffset),
		asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, missing),
		asm.LoadMem(asm.R0, asm.R0, 0, asm.Word),
	}
}

// loadMask returns an instruction that loads a field of the pairMasks that R8 points to.
func loadMask(to asm.Register, offset uintptr) asm.Instruction {
	return asm.LoadMem(to, asm.R8, int16(offset), asm.Word)
}

// matchSlotsCode returns code that leaves the mask of matching slots in R7. The code must follow that of
// parseHeadersCode.
func (f *Filters) matchSlotsCode() asm.Instructions {
	var m pairMasks
	code := asm.Instructions{asm.Mov.Imm(asm.R7, 0)}
	// Compare sizes by the sign of their difference, since branches would multiply the BPF verifier's work.
	for i := range int32(NumFilterSlots) {
		code = append(code,
			loadMask(asm.R2, uintptr(4*i)),
			asm.Sub.Reg(asm.R2, asm.R1),
			asm.RSh.Imm(asm.R2, 63),
			asm.LSh.Imm(asm.R2, i),
			asm.Or.Reg(asm.R7, asm.R2))
	}
	code = append(code,
		loadMask(asm.R2, unsafe.Offsetof(m.TCP)),
		asm.JEq.Imm(asm.R9, unix.IPPROTO_TCP, "protocol"),
		loadMask(asm.R2, unsafe.Offsetof(m.UDP)),
		asm.JEq.Imm(asm.R9, unix.IPPROTO_UDP, "protocol"),
		loadMask(asm.R2, unsafe.Offsetof(m.Other)),
		asm.And.Reg(asm.R7, asm.R2).WithSymbol("protocol"),
		loadMask(asm.R9, unsafe.Offsetof(m.AnyPort)))
	for _, port := range []int16{sourcePortOffset, destinationPortOffset} {
		unlisted := fmt.Sprint("unlisted", port)
		code = append(code, asm.LoadMem(asm.R1, asm.RFP, port, asm.Word))
		code = append(code, f.lookupValueCode(unlisted)...)
		code = append(code, asm.Or.Reg(asm.R9, asm.R0), jumpLabel(unlisted))
	}
	return append(code, asm.And.Reg(asm.R7, asm.R9))
}

// countMatchesCode returns code that adds the packet to the counters of the slots in R7, unless the packet is a probe.
func (f *Filters) countMatchesCode() asm.Instructions {
	code := append(asm.Instructions{
		asm.LoadMem(asm.R1, asm.RFP, ttlOffset, asm.Word),
		asm.JEq.Imm(asm.R1, netns.ProbeTTL, "counted"),
		asm.JEq.Imm(asm.R1, netns.CraftedProbeTTL, "counted"),
	}, mapLookupCode(f.matchCounts, "counted")...)
	for i := range int32(NumFilterSlots) {
		code = append(code,
			asm.Mov.Reg(asm.R1, asm.R7),
			asm.RSh.Imm(asm.R1, i),
			asm.And.Imm(asm.R1, 1),
			asm.LoadMem(asm.R2, asm.RFP, savedPacketsOffset, asm.DWord),
			asm.Mul.Reg(asm.R1, asm.R2),
			asm.AddAtomic.Mem(asm.R0, asm.R1, asm.DWord, int16(8*i)))
	}
	return append(code, jumpLabel("counted"))
}

// classifyCode returns code that replaces the rule in R9 with the action of the matching slots, and stores the mask of
// the matching Wire slots at wireMaskOffset. The code must follow that of Steering.lookupPairCode.
func (f *Filters) classifyCode() asm.Instructions {
	var m pairMasks
	return concatCode(
		asm.Instructions{asm.StoreImm(asm.RFP, wireMaskOffset, 0, asm.Word)},
		mapLookupCode(f.masksByPair, "classified"),
		asm.Instructions{
			asm.StoreMem(asm.RFP, savedPacketsOffset, asm.R7, asm.DWord),
			asm.StoreMem(asm.RFP, savedCountersOffset, asm.R8, asm.DWord),
			asm.StoreMem(asm.RFP, savedRuleOffset, asm.R9, asm.DWord),
			asm.Mov.Reg(asm.R8, asm.R0),
		},
		parseHeadersCode("unmatched"),
		f.matchSlotsCode(),
		asm.Instructions{asm.JEq.Imm(asm.R7, 0, "unmatched")},
		f.countMatchesCode(),
		asm.Instructions{
			asm.LoadMem(asm.R9, asm.RFP, savedRuleOffset, asm.DWord),
			asm.JEq.Imm(asm.R9, int32(Drop), "restore"),
			asm.Mov.Imm(asm.R9, int32(Drop)),
			loadMask(asm.R1, unsafe.Offsetof(m.Drop)),
			asm.JSet.Reg(asm.R1, asm.R7, "restore"),
			asm.Mov.Imm(asm.R9, int32(Wire)),
			loadMask(asm.R1, unsafe.Offsetof(m.Wire)),
			asm.And.Reg(asm.R1, asm.R7),
			asm.StoreMem(asm.RFP, wireMaskOffset, asm.R1, asm.Word),
			asm.JNE.Imm(asm.R1, 0, "restore"),
			loadMask(asm.R1, unsafe.Offsetof(m.Device)),
			asm.And.Reg(asm.R1, asm.R7),
			asm.Or.Imm(asm.R1, deviceKeyFlag),
		},
		f.lookupValueCode("unmatched"),
		asm.Instructions{
			asm.Mov.Reg(asm.R9, asm.R0),
			asm.Ja.Label("restore"),
			asm.LoadMem(asm.R9, asm.RFP, savedRuleOffset, asm.DWord).WithSymbol("unmatched"),
			asm.LoadMem(asm.R7, asm.RFP, savedPacketsOffset, asm.DWord).WithSymbol("restore"),
			asm.LoadMem(asm.R8, asm.RFP, savedCountersOffset, asm.DWord),
			jumpLabel("classified"),
		},
	)
}
