package bpf

import (
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/unsupported"
)

// MaxPorts is the maximum number of switch ports. MAC addresses and map keys encode port i as the number i+1. That
// leaves the number 0 free: as a frame's destination it stands for multicast, and in the map of ports it stands for the
// userspace link emulator.
const MaxPorts = 63

// PortMAC returns the locally administered MAC address of port i. It consists of 0x02, the letters "bo", two zero bytes
// and i+1.
func PortMAC(i int) net.HardwareAddr { return net.HardwareAddr{0x02, 'b', 'o', 0, 0, byte(i + 1)} }

// A Rule is the action for the frames of one directed pair of ports.
type Rule uint32

// Actions for the frames of a pair of ports. NB: the eBPF programs below compare against these values.
const (
	Pass Rule = iota // forward to the bridge
	Drop             // drop, including frames that the link emulator still holds
	Wire             // redirect to the link emulator's TAP
)

// RedirectTo returns the rule that sends a pair's frames out of a device in the switch's namespace. index must be
// greater than 2.
func RedirectTo(index int) Rule { return Rule(index) }

// Counters holds the packet counts of a directed pair of ports, as a network without offloads would carry the packets:
// a GSO super-packet counts as its segments. Bytes counts the bytes of Ethernet frames, with a super-packet's headers
// counted only once. NB: the programs below depend on the order of the fields.
type Counters struct {
	Seen    uint64 // packets received at the source port
	Bytes   uint64
	Dropped uint64 // packets dropped at the port or on their return from the link emulator
	Wired   uint64 // packets sent to the link emulator, or to a device by a [RedirectTo] rule

	// These count frames at the source port, and leave out brownout's probes.
	Data     uint64 // datagrams, and TCP segments with a payload
	Connects uint64 // attempts to open a TCP connection
	Foreign  uint64 // the part of Data and Connects that no connection of brownout sent
}

const (
	// Byte offsets of the fields of Counters.
	offSeen, offBytes, offDropped, offWired = 0, 8, 16, 24
	offData, offConnects, offForeign        = 32, 40, 48
	countersSize                            = 56
	maxPairs                                = 64 * 64
	emulatorPortNumber                      = 0

	tcActUnspec = -1 // TC_ACT_UNSPEC: no verdict, so processing of the frame continues
	tcActOK     = 0  // TC_ACT_OK: the frame goes to the network stack
	tcActShot   = 2  // TC_ACT_SHOT

	skbLenOffset     = 0   // offset of len in struct __sk_buff (include/uapi/linux/bpf.h)
	skbGSOSegsOffset = 164 // offset of gso_segs in struct __sk_buff; requires Linux 5.1

	emulatorHeaderSize = 12 // size in bytes of the link emulator's header, which overwrites both MAC addresses of a frame
)

// A Steering holds the eBPF programs and maps of one switch. It is safe for concurrent use; changing a rule is one
// atomic store.
type Steering struct {
	rules, counts, ports         *ebpf.Map
	portIngressProg, forwardProg *ebpf.Program
}

// Load loads the programs without attaching them. The error is [errors.ErrUnsupported] if eBPF is unavailable.
func Load() (*Steering, error) {
	s, err := loadSteering()
	if errors.Is(err, fs.ErrPermission) { // before Linux 5.11, BPF maps count against the limit of locked memory
		if rlimit.RemoveMemlock() == nil {
			s, err = loadSteering()
		}
	}
	if err != nil {
		return nil, asUnsupported(err)
	}
	return s, nil
}

func loadSteering() (_ *Steering, err error) {
	s := &Steering{}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	for _, m := range []struct {
		to            **ebpf.Map
		name          string
		size, entries uint32
	}{
		{&s.rules, "bo_rules", 4, maxPairs},
		{&s.counts, "bo_counts", countersSize, maxPairs},
		{&s.ports, "bo_ports", 4, MaxPorts + 1},
	} {
		*m.to, err = ebpf.NewMap(&ebpf.MapSpec{
			Name: m.name, Type: ebpf.Array, KeySize: 4, ValueSize: m.size,
			MaxEntries: m.entries,
		})
		if err != nil {
			return nil, fmt.Errorf("make map %s: %w", m.name, err)
		}
	}
	for src := range uint32(MaxPorts + 1) { // drop broadcast and multicast frames, whose destination number is 0
		if err := s.rules.Put(src<<6, Drop); err != nil {
			return nil, fmt.Errorf("fill map bo_rules: %w", err)
		}
	}
	if s.portIngressProg, err = loadProgram("bo_pair", s.pairCode(nil)); err != nil {
		return nil, err
	}
	// Redirect straight into the peer device in the destination's namespace, which saves a third of the link emulator's
	// time. Before Linux 5.10, redirect out of the port instead.
	if s.forwardProg, err = loadProgram("bo_out", s.forwardCode(asm.FnRedirectPeer)); err != nil {
		s.forwardProg, err = loadProgram("bo_out", s.forwardCode(asm.FnRedirect))
	}
	return s, err
}

func loadProgram(name string, code asm.Instructions) (*ebpf.Program, error) {
	// The licence is dual because the kernel offers some helper functions only to GPL programs.
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{
		Name: name, Type: ebpf.SchedCLS, License: "Dual MIT/GPL",
		Instructions: code,
	})
	if err != nil {
		return nil, fmt.Errorf("load program %s: %w", name, err)
	}
	return p, nil
}

// Close releases the programs and maps. A program that is attached to a device stays active until the device is
// destroyed.
func (s *Steering) Close() {
	for _, m := range []*ebpf.Map{s.rules, s.counts, s.ports} {
		if m != nil {
			m.Close()
		}
	}
	for _, p := range []*ebpf.Program{s.portIngressProg, s.forwardProg} {
		if p != nil {
			p.Close()
		}
	}
}

// AttachPort registers the device with the given index in c's namespace as port i. It attaches the ingress program that
// applies the [Rule] for each frame's source and destination.
func (s *Steering) AttachPort(c *link.Conn, i, index int) error {
	if err := s.ports.Put(uint32(i+1), uint32(index)); err != nil {
		return fmt.Errorf("register port %d: %w", i, err)
	}
	return attachIngressProgram(c, index, s.portIngressProg, "bo_pair")
}

// AttachLinkEmulator registers the device with the given index as the link emulator's TAP, to which [Wire] frames are
// redirected. It also calls [Steering.AttachForwarder] for that device.
func (s *Steering) AttachLinkEmulator(c *link.Conn, index int) error {
	if err := s.AttachForwarder(c, index); err != nil {
		return err
	}
	if err := s.ports.Put(uint32(emulatorPortNumber), uint32(index)); err != nil {
		return fmt.Errorf("register wire: %w", err)
	}
	return nil
}

// AttachForwarder attaches an ingress program to the device with the given index. The program forwards each frame to
// its destination port, so that frames redirected by [RedirectTo] are delivered.
func (s *Steering) AttachForwarder(c *link.Conn, index int) error {
	return attachIngressProgram(c, index, s.forwardProg, "bo_out")
}

func attachIngressProgram(c *link.Conn, index int, p *ebpf.Program, name string) error {
	if err := c.AddClsact(index); err != nil {
		return asUnsupported(err)
	}
	if err := c.Program(index, p.FD(), name); err != nil {
		return asUnsupported(err)
	}
	return nil
}

func pairKey(src, dst int) uint32 { return uint32(src+1)<<6 | uint32(dst+1) }

// Set changes the rule of a directed pair of ports, atomically for all CPUs.
func (s *Steering) Set(src, dst int, r Rule) error {
	if err := s.rules.Put(pairKey(src, dst), r); err != nil {
		return fmt.Errorf("set rule of %d to %d: %w", src, dst, err)
	}
	return nil
}

// Rule reads the rule of a directed pair of ports back from the kernel.
func (s *Steering) Rule(src, dst int) (r Rule, err error) {
	if err := s.rules.Lookup(pairKey(src, dst), &r); err != nil {
		return r, fmt.Errorf("read rule of %d to %d: %w", src, dst, err)
	}
	return r, nil
}

// Counters reads the counters of a directed pair of ports.
func (s *Steering) Counters(src, dst int) (Counters, error) { return s.readCounters(pairKey(src, dst)) }

// MulticastCounters returns the counters of the broadcast and multicast frames that port src sent.
func (s *Steering) MulticastCounters(src int) (Counters, error) {
	return s.readCounters(uint32(src+1) << 6)
}

func (s *Steering) readCounters(key uint32) (c Counters, err error) {
	if err := s.counts.Lookup(key, &c); err != nil {
		return c, fmt.Errorf("read counters: %w", err)
	}
	return c, nil
}

// mapLookupCode returns code that looks up the key at FP-4 in m and leaves a pointer to the value in R0. The code jumps
// to missing if there is no entry.
func mapLookupCode(m *ebpf.Map, missing string) asm.Instructions {
	return asm.Instructions{
		asm.LoadMapPtr(asm.R1, m.FD()),
		asm.Mov.Reg(asm.R2, asm.RFP),
		asm.Add.Imm(asm.R2, -4),
		asm.FnMapLookupElem.Call(),
		asm.JEq.Imm(asm.R0, 0, missing),
	}
}

// addToCounter returns an instruction that atomically adds src to the counter at offset off from R8.
func addToCounter(off int16, src asm.Register) asm.Instruction {
	return asm.AddAtomic.Mem(asm.R8, src, asm.DWord, off)
}

// lookupPairCode returns code that puts the rule of the frame's pair into R9, a pointer to the pair's counters into R8,
// the frame's packet count into R7 and the destination port number at FP-8. It saves the context in R6.
func (s *Steering) lookupPairCode() asm.Instructions {
	return concatCode(
		asm.Instructions{
			asm.Mov.Reg(asm.R6, asm.R1),
			asm.LoadAbs(0, asm.Byte),
			asm.Mov.Reg(asm.R8, asm.R0),
			asm.LoadAbs(5, asm.Byte),
			asm.Mov.Reg(asm.R7, asm.R0),
			asm.And.Imm(asm.R7, MaxPorts),
			asm.And.Imm(asm.R8, 1), // the multicast bit of the destination address
			asm.JEq.Imm(asm.R8, 0, "unicast"),
			asm.Mov.Imm(asm.R7, 0),
			asm.LoadAbs(11, asm.Byte).WithSymbol("unicast"),
			asm.And.Imm(asm.R0, MaxPorts),
			asm.StoreMem(asm.RFP, -8, asm.R7, asm.Word),
			asm.StoreMem(asm.RFP, -12, asm.R0, asm.Word),
			asm.LSh.Imm(asm.R0, 6),
			asm.Or.Reg(asm.R7, asm.R0),
			asm.StoreMem(asm.RFP, -4, asm.R7, asm.Word),
		},
		mapLookupCode(s.rules, "shot"),
		asm.Instructions{asm.LoadMem(asm.R9, asm.R0, 0, asm.Word)},
		mapLookupCode(s.counts, "shot"),
		asm.Instructions{
			asm.Mov.Reg(asm.R8, asm.R0),
			asm.LoadMem(asm.R7, asm.R6, skbGSOSegsOffset, asm.Word),
			asm.JNE.Imm(asm.R7, 0, "super"),
			asm.Mov.Imm(asm.R7, 1),
			asm.Mov.Reg(asm.R1, asm.R7).WithSymbol("super"), // serves only as a jump target
		},
	)
}

// pairCode returns the instructions of the program that runs on the ingress of each port and applies the rule for a
// frame's pair of ports. classify is the packet classification code of [Filters], or nil if there are no filters.
func (s *Steering) pairCode(classify asm.Instructions) asm.Instructions {
	var markMatched asm.Instructions
	if classify != nil {
		markMatched = asm.Instructions{
			asm.LoadMem(asm.R1, asm.RFP, wireMaskOffset, asm.Word),
			asm.StoreMem(asm.RFP, -22, asm.R1, asm.Byte),
		}
	}
	return concatCode(
		s.lookupPairCode(),
		countTrafficCode(),
		classify,
		asm.Instructions{
			addToCounter(offSeen, asm.R7),
			asm.LoadMem(asm.R1, asm.R6, skbLenOffset, asm.Word),
			addToCounter(offBytes, asm.R1),
			asm.JEq.Imm(asm.R9, int32(Drop), "drop"),
			asm.JEq.Imm(asm.R9, int32(Wire), "wire"),
			asm.JGT.Imm(asm.R9, int32(Wire), "device"),
			asm.Mov.Imm(asm.R0, tcActUnspec),
			asm.Return(),

			addToCounter(offWired, asm.R7).WithSymbol("device"),
			asm.Mov.Reg(asm.R1, asm.R9),
			asm.Mov.Imm(asm.R2, 0),
			asm.FnRedirect.Call(),
			asm.Return(),

			addToCounter(offWired, asm.R7).WithSymbol("wire"),
			// The MAC addresses encode only two port numbers, so overwrite them with a header that also holds the
			// arrival time. The link emulator's own wake-up latency then never adds to a delay. The header is built at
			// FP-24: destination, source, matched filters, one byte of padding, and the time.
			asm.FnKtimeGetNs.Call(),
			asm.StoreMem(asm.RFP, -20, asm.R0, asm.Word),
			asm.RSh.Imm(asm.R0, 32),
			asm.StoreMem(asm.RFP, -16, asm.R0, asm.Word),
			asm.StoreImm(asm.RFP, -24, 0, asm.Word),
			asm.LoadMem(asm.R1, asm.RFP, -8, asm.Word),
			asm.StoreMem(asm.RFP, -24, asm.R1, asm.Byte),
			asm.LoadMem(asm.R1, asm.RFP, -12, asm.Word),
			asm.StoreMem(asm.RFP, -23, asm.R1, asm.Byte),
		},
		markMatched,
		asm.Instructions{
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.Mov.Imm(asm.R2, 0),
			asm.Mov.Reg(asm.R3, asm.RFP),
			asm.Add.Imm(asm.R3, -24),
			asm.Mov.Imm(asm.R4, emulatorHeaderSize),
			asm.Mov.Imm(asm.R5, 0),
			asm.FnSkbStoreBytes.Call(),
			asm.JNE.Imm(asm.R0, 0, "drop"),
			asm.StoreImm(asm.RFP, -4, emulatorPortNumber, asm.Word),
		},
		mapLookupCode(s.ports, "drop"),
		redirectOrDropCode(asm.FnRedirect),
	)
}

// forwardCode returns the instructions of the program that sends a delayed frame to its destination port, unless the
// rule for the frame's pair of ports is Drop.
func (s *Steering) forwardCode(redirect asm.BuiltinFunc) asm.Instructions {
	return concatCode(
		s.lookupPairCode(),
		asm.Instructions{
			asm.JEq.Imm(asm.R9, int32(Drop), "drop"),
			asm.LoadMem(asm.R1, asm.RFP, -8, asm.Word),
			asm.StoreMem(asm.RFP, -4, asm.R1, asm.Word),
		},
		mapLookupCode(s.ports, "drop"),
		redirectOrDropCode(redirect),
	)
}

// redirectOrDropCode returns code that redirects the frame to the device whose index R0 points to, or drops it if the
// index is 0. The label "drop" counts the drop in the counters at R8; the label "shot" drops without counting.
func redirectOrDropCode(redirect asm.BuiltinFunc) asm.Instructions {
	return asm.Instructions{
		asm.LoadMem(asm.R1, asm.R0, 0, asm.Word),
		asm.JEq.Imm(asm.R1, 0, "drop"),
		asm.Mov.Imm(asm.R2, 0),
		redirect.Call(),
		asm.Return(),
		addToCounter(offDropped, asm.R7).WithSymbol("drop"),
		asm.Mov.Imm(asm.R0, tcActShot).WithSymbol("shot"),
		asm.Return(),
	}
}

func concatCode(parts ...asm.Instructions) (all asm.Instructions) {
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

// Probe checks that the host supports steering, by loading the programs and attaching one in a private network
// namespace. If a feature is missing, the error names it and matches [errors.ErrUnsupported].
func Probe() error {
	s, err := Load()
	if err != nil {
		return err
	}
	defer s.Close()
	ns, err := netns.New()
	if errors.Is(err, fs.ErrPermission) {
		return &unsupported.Error{
			What: "network namespace", Why: err.Error(),
			Cure: "run as root; in a container: --privileged",
		}
	}
	if err != nil {
		return err
	}
	defer ns.Close()
	c, err := link.OpenIn(ns)
	if err != nil {
		return err
	}
	defer c.Close()
	const loopback = 1
	return attachIngressProgram(c, loopback, s.portIngressProg, "bo_pair")
}

// asUnsupported converts an error caused by a missing privilege or kernel feature to an [unsupported.Error] with a
// remedy. It returns other errors unchanged.
func asUnsupported(err error) error {
	unsupportedErr := func(why, remedy string) error {
		return &unsupported.Error{What: "eBPF steering", Why: why, Cure: remedy}
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return unsupportedErr(err.Error(),
			"run as root; in a container: --privileged")
	case errors.Is(err, unix.ENOSYS), errors.Is(err, ebpf.ErrNotSupported):
		return unsupportedErr("the kernel has no bpf(2): "+err.Error(),
			"a kernel of 5.1 or later with CONFIG_BPF_SYSCALL=y")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.EOPNOTSUPP):
		return unsupportedErr("the kernel has no clsact or cls_bpf: "+err.Error(),
			"modprobe sch_ingress cls_bpf (CONFIG_NET_SCH_INGRESS, CONFIG_NET_CLS_BPF, CONFIG_NET_CLS_ACT)")
	}
	return err
}
