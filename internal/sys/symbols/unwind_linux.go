package symbols

import (
	"debug/elf"
	"os"
	"strings"
)

// Unwind returns the functions on the stack of a sleeping thread, the innermost first. It reads the stack without
// stopping the thread, so the result is invalid if the thread wakes meanwhile.
func (p *Process) Unwind(sp, pc uint64, depth int) (names []string) {
	mem, err := os.Open(p.dir + "/mem")
	if err != nil {
		return nil
	}
	defer mem.Close()
	page := make(byteView, 4096)
	var loaded uint64
	word := func(addr uint64) uint64 {
		if start := addr &^ 4095; start != loaded {
			loaded = start
			clear(page) // an unreadable page then yields zeros, which end the unwinding
			_, _ = mem.ReadAt(page, int64(start))
		}
		return page.uint(addr-loaded, 8)
	}
	var bp uint64 // the frame pointer; 0 until it is recovered from a frame that saved it
	for pc != 0 && len(names) < depth {
		pc-- // step back into the call instruction, which may be the last one of its function
		names = append(names, p.FunctionName(pc))
		rule, found := p.frameRuleAt(pc)
		var caller uint64
		switch rule.register {
		case registerSP:
			caller = sp + rule.offset
		case registerBP:
			if bp == 0 && found {
				bp = p.guessFramePointer(sp, word)
			}
			caller = bp + rule.offset
		}
		if caller <= sp {
			break
		}
		sp = caller
		pc = word(sp - 8)
		if rule.savedBP != 0 {
			bp = word(sp - rule.savedBP)
		}
	}
	return names
}

// guessFramePointer returns the frame pointer of the function at sp, which /proc does not show, or 0. It picks the
// first stack slot that begins a chain of saved frame pointers and return addresses. A stale chain left by an earlier
// call adds a wrong frame.
func (p *Process) guessFramePointer(sp uint64, word func(uint64) uint64) uint64 {
	const maxFrame, maxStack = 2 << 10, 1 << 20
	for at := sp; at < sp+maxFrame; at += 16 {
		next := word(at)
		if next > at && next < at+maxStack && p.mappingAt(word(at+8)) != nil && p.mappingAt(word(next+8)) != nil {
			return at
		}
	}
	return 0
}

// frameRuleAt returns the frame rule at an address. Code without a rule, such as JIT-compiled code, is assumed to keep
// frame pointers.
func (p *Process) frameRuleAt(addr uint64) (_ frameRule, found bool) {
	m := p.mappingAt(addr)
	if m == nil {
		return frameRule{}, false
	}
	if strings.HasPrefix(m.file, "/") && p.loadImage(m) != nil {
		b := p.loadImage(m)
		if b.frames == nil {
			b.frames = new(p.readFrames(m))
		}
		linkAddr, _ := b.linkAddress(addr - m.start + m.offset)
		if rule, found := b.frames.ruleAt(linkAddr); found {
			return rule, true
		}
	}
	return frameRule{register: registerBP, offset: 16, savedBP: 16}, false
}

func (p *Process) readFrames(m *mapping) frameTable {
	for _, path := range p.filePaths(m) {
		f, err := elf.Open(path)
		if err != nil {
			continue
		}
		defer f.Close()
		if s := f.Section(".eh_frame"); s != nil && f.Machine == elf.EM_X86_64 {
			return parseFrames(loadSection(f, s), s.Addr)
		}
	}
	return nil
}
