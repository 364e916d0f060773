package tracepoint

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/btf"
	"github.com/cilium/ebpf/link"

	"brownout/internal/sys/unsupported"
)

// A kernel resolves the offsets of structure members. It keeps the first error.
type kernel struct {
	cache *btf.Cache
	types *btf.Spec
	err   error
}

func openKernel() (*kernel, error) {
	k := &kernel{cache: btf.NewCache()}
	var err error
	k.types, err = k.cache.Kernel()
	return k, err
}

// find returns the offset of a member such as "task_struct.se.cfs_rq".
func (k *kernel) find(path string) (offset btf.Bits, ok bool) {
	names := strings.Split(path, ".")
	var s *btf.Struct
	if k.types.TypeByName(names[0], &s) != nil {
		return 0, false
	}
	var t btf.Type = s
	for _, name := range names[1:] {
		m, ok := member(t, name)
		if !ok {
			return 0, false
		}
		t = m.Type
		offset += m.Offset
	}
	return offset, true
}

// at returns the offset in bytes of a member that must exist.
func (k *kernel) at(path string) int16 {
	offset, ok := k.find(path)
	if !ok && k.err == nil {
		k.err = fmt.Errorf("the kernel has no %s", path)
	}
	return int16(offset.Bytes())
}

// has reports whether the kernel has a tracepoint.
func (k *kernel) has(tracepoint string) bool {
	var t *btf.Typedef
	return k.types.TypeByName("btf_trace_"+tracepoint, &t) == nil
}

// member also searches anonymous structures and unions.
func member(t btf.Type, name string) (btf.Member, bool) {
	var members []btf.Member
	switch t := btf.UnderlyingType(t).(type) {
	case *btf.Struct:
		members = t.Members
	case *btf.Union:
		members = t.Members
	}
	for _, m := range members {
		if m.Name == name {
			return m, true
		}
		if m.Name != "" {
			continue
		}
		if inner, ok := member(m.Type, name); ok {
			inner.Offset += m.Offset
			return inner, true
		}
	}
	return btf.Member{}, false
}

// A code is a program that is being assembled. The label "end" returns.
type code struct {
	ins    asm.Instructions
	labels int
}

func (c *code) do(ins ...asm.Instruction) { c.ins = append(c.ins, ins...) }

// label returns a new label, to be placed with mark.
func (c *code) label() string {
	c.labels++
	return fmt.Sprint("l", c.labels)
}

// mark places a label, on an instruction that does nothing.
func (c *code) mark(label string) {
	c.do(asm.Instruction{OpCode: asm.Ja.Op(asm.ImmSource)}.WithSymbol(label))
}

// address sets a register to a place on the stack.
func (c *code) address(r asm.Register, at int16) {
	c.do(asm.Mov.Reg(r, asm.RFP), asm.Add.Imm(r, int32(at)))
}

// lookup sets R0 to a map's value for the key on the stack, or jumps.
func (c *code) lookup(m string, key int16, missing string) {
	c.address(asm.R2, key)
	c.do(mapPointer(m), asm.FnMapLookupElem.Call(), asm.JEq.Imm(asm.R0, 0, missing))
}

// insert adds the key and the value on the stack to a map.
func (c *code) insert(m string, key, value int16) {
	c.address(asm.R2, key)
	c.address(asm.R3, value)
	c.do(mapPointer(m), asm.Mov.Imm(asm.R4, int32(ebpf.UpdateNoExist)), asm.FnMapUpdateElem.Call())
}

// scratch is the top of the stack, which the methods of code overwrite.
const scratch = -8

// element sets R0 to the element of an array whose index is in R1, or returns.
func (c *code) element(m string) {
	c.do(asm.StoreMem(asm.RFP, scratch, asm.R1, asm.Word))
	c.lookup(m, scratch, "end")
}

// peek sets R0 to the value at the kernel address in R3 plus offset, where the verifier does not know the type.
func (c *code) peek(offset int16, size asm.Size) {
	c.address(asm.R1, scratch)
	c.do(
		asm.Mov.Imm(asm.R2, int32(size.Sizeof())), asm.Add.Imm(asm.R3, int32(offset)), asm.FnProbeReadKernel.Call(),
		asm.LoadMem(asm.R0, asm.RFP, scratch, size),
	)
}

func mapPointer(name string) asm.Instruction { return asm.LoadMapPtr(asm.R1, 0).WithReference(name) }

func load(to, from asm.Register, offset int16) asm.Instruction {
	return asm.LoadMem(to, from, offset, asm.DWord)
}

func store(to asm.Register, offset int16, from asm.Register) asm.Instruction {
	return asm.StoreMem(to, offset, from, asm.DWord)
}

// attached are loaded maps and the programs that use them.
type attached struct {
	*ebpf.Collection
	links []link.Link
}

// attach loads programs, by the names of their tracepoints, and attaches them.
func (k *kernel) attach(maps map[string]*ebpf.MapSpec, programs map[string]func(*code)) (*attached, error) {
	spec := &ebpf.CollectionSpec{Maps: maps, Programs: map[string]*ebpf.ProgramSpec{}}
	for name, m := range maps {
		m.Name = name
	}
	for name, write := range programs {
		var c code
		write(&c)
		c.do(asm.Mov.Imm(asm.R0, 0).WithSymbol("end"), asm.Return())
		// The kernel lends its tracing helpers to GPL-compatible programs only.
		spec.Programs[name] = &ebpf.ProgramSpec{
			Name: "bo_" + name, Type: ebpf.Tracing, AttachType: ebpf.AttachTraceRawTp, AttachTo: name,
			License: "Dual MIT/GPL", Instructions: c.ins,
		}
	}
	if k.err != nil {
		return nil, k.err
	}
	loaded, err := ebpf.NewCollectionWithOptions(spec, ebpf.CollectionOptions{Cache: k.cache})
	if err != nil {
		return nil, err
	}
	a := &attached{Collection: loaded}
	for name, p := range loaded.Programs {
		l, err := link.AttachTracing(link.TracingOptions{Program: p})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("attach to %s: %w", name, err), a.close())
		}
		a.links = append(a.links, l)
	}
	return a, nil
}

func (a *attached) close() (err error) {
	for _, l := range a.links {
		err = errors.Join(err, l.Close())
	}
	a.Collection.Close()
	return err
}

// refused adds the remedy to an error of loading.
func refused(what string, err error) error {
	// The library reports a feature as missing if it may not probe for it.
	probe, denied := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.Array, KeySize: 4, ValueSize: 4, MaxEntries: 1})
	if denied == nil {
		probe.Close()
	}
	_, rejected := errors.AsType[*ebpf.VerifierError](err)
	if errors.Is(denied, fs.ErrPermission) || errors.Is(err, fs.ErrPermission) && !rejected {
		return &unsupported.Error{
			What: what, Why: "bpf(2) is not permitted",
			Cure: "run as root; in a container add --cap-add BPF,PERFMON and allow bpf(2) in seccomp",
		}
	}
	return &unsupported.Error{
		What: what, Why: err.Error(), Cure: "Linux 5.18 or later with CONFIG_DEBUG_INFO_BTF and CONFIG_BPF_EVENTS",
	}
}
