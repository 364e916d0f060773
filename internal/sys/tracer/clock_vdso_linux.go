package tracer

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"os"
	"slices"
)

var littleEndian = binary.LittleEndian

// jumpBytes is the length of the jump that redirects a function.
const jumpBytes = 5

// A vdso holds the kernel's vDSO image, which is the same in all 64-bit processes. Positions are offsets in the image.
type vdso struct {
	image             []byte
	entryByStubOffset map[uint64]uint64 // maps the offset of a routine in the stub to that of the function it replaces
	stubOffset        uint64            // offset of the stub, in the unused end of the last page
}

// Offsets of the seccomp filter, relative to the injected stub. The filter's struct sock_fprog follows the stub's code,
// and the filter's instructions follow that struct.
const (
	stubFilterHeaderOffset = 0x100
	stubFilterCodeOffset   = stubFilterHeaderOffset + 16
)

// readOwnVDSO reads the vDSO image from this process's memory.
func readOwnVDSO() (*vdso, error) {
	base := vdsoBase(os.Getpid())
	if base == 0 {
		return nil, errors.New("the kernel maps no vDSO")
	}
	mem, err := os.Open("/proc/self/mem")
	if err != nil {
		return nil, err
	}
	defer mem.Close()
	mapped := io.NewSectionReader(mem, int64(base), math.MaxInt32)
	var header elf.Header64
	if err := binary.Read(mapped, littleEndian, &header); err != nil {
		return nil, fmt.Errorf("read the vDSO: %w", err)
	}
	page := uint64(os.Getpagesize())
	size := (header.Shoff + uint64(header.Shnum)*uint64(header.Shentsize) + page - 1) / page * page
	v := &vdso{image: make([]byte, size), stubOffset: size - stubFilterCodeOffset - uint64(binary.Size(seccompFilter))}
	if _, err := mapped.ReadAt(v.image, 0); err != nil {
		return nil, fmt.Errorf("read the vDSO: %w", err)
	}
	return v, v.findEntries()
}

func (v *vdso) findEntries() error {
	f, err := elf.NewFile(bytes.NewReader(v.image))
	if err != nil {
		return fmt.Errorf("parse the vDSO: %w", err)
	}
	if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Off+p.Filesz > v.stubOffset }) {
		return errors.New("this kernel's vDSO has no room for more code")
	}
	symbols, err := f.DynamicSymbols()
	if err != nil {
		return fmt.Errorf("parse the vDSO: %w", err)
	}
	v.entryByStubOffset = map[uint64]uint64{}
	for name, replacement := range map[string]uint64{
		"__vdso_clock_gettime": stubGettimeOffset, "__vdso_gettimeofday": stubGettimeofdayOffset, "__vdso_time": stubTimeOffset,
	} {
		i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == name })
		if i < 0 || symbols[i].Size < jumpBytes || symbols[i].Value >= v.stubOffset {
			return fmt.Errorf("this kernel's vDSO has no %s that can be redirected", name)
		}
		v.entryByStubOffset[replacement] = symbols[i].Value
	}
	return nil
}

// vdsoBase returns the address of a thread's vDSO. It is 0 during an exec or an exit.
func vdsoBase(tid int) uint64 {
	const sysinfoEHDR = 33
	auxv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/auxv", tid))
	for ; len(auxv) >= 16; auxv = auxv[16:] {
		if littleEndian.Uint64(auxv) == sysinfoEHDR {
			return littleEndian.Uint64(auxv[8:])
		}
	}
	return 0
}

// executedPrologue returns the code from a function's entry up to offset, if offset is inside the bytes that the jump
// to the stub overwrites. Otherwise it returns "".
func (v *vdso) executedPrologue(offset uint64) string {
	for _, entry := range v.entryByStubOffset {
		if offset > entry && offset < entry+jumpBytes {
			return string(v.image[entry:offset])
		}
	}
	return ""
}

// buildImage returns the patched image for a process that maps it at base. If redirect is false, the kernel's clock
// functions stay unchanged.
func (v *vdso) buildImage(base uint64, s Skew, redirect bool) []byte {
	rate := int64(math.Round(s.Rate * (1 << 32)))
	drift := new(big.Int).Mul(big.NewInt(s.Since), big.NewInt(rate))
	drift.Rsh(drift, 32).And(drift, new(big.Int).SetUint64(math.MaxUint64))

	image := slices.Clone(v.image)
	stub := image[v.stubOffset:]
	littleEndian.PutUint64(stub, uint64(s.Offset)-drift.Uint64())
	littleEndian.PutUint64(stub[8:], uint64(rate))
	littleEndian.PutUint64(stub[16:], base+v.entryByStubOffset[stubGettimeOffset])
	copy(stub[24:], stubCode)
	littleEndian.PutUint64(stub[stubFilterHeaderOffset:], uint64(len(seccompFilter)))
	littleEndian.PutUint64(stub[stubFilterHeaderOffset+8:], base+v.stubOffset+stubFilterCodeOffset)
	_, _ = binary.Encode(stub[stubFilterCodeOffset:], littleEndian, seccompFilter) // cannot fail, since v.stubOffset leaves room for the filter
	if redirect {
		for replacement, entry := range v.entryByStubOffset {
			image[entry] = 0xe9 // jmp
			littleEndian.PutUint32(image[entry+1:], uint32(v.stubOffset+replacement-entry-jumpBytes))
		}
	}
	return image
}

// write replaces the vDSO of a thread's process. All threads of the process must be stopped. The kernel copies the
// pages first, as for a debugger's breakpoint, so no other process sees the change.
func (v *vdso) write(tid int, base uint64, image []byte) error {
	mem, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", tid), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer mem.Close()
	header := make([]byte, binary.Size(elf.Header64{}))
	if _, err := mem.ReadAt(header, int64(base)); err != nil {
		return err
	}
	if !bytes.HasPrefix(v.image, header) {
		return errors.New("the program has moved its vDSO")
	}
	// write the stub first, before any jump leads to it
	if _, err := mem.WriteAt(image[v.stubOffset:], int64(base+v.stubOffset)); err != nil {
		return err
	}
	_, err = mem.WriteAt(image[:v.stubOffset], int64(base))
	return err
}
