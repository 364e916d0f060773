package symbols

import (
	"debug/elf"
	"slices"
)

// Unwind returns the functions on the stack of a sleeping thread, the innermost first. It reads the stack without
// stopping the thread, so the result is invalid if the thread wakes meanwhile.
func (p *Process) Unwind(sp, pc uint64, depth int) (names []string) {
	p.withMemory(func(read memoryFunc) {
		word := func(addr uint64) uint64 { return read(addr, 8) }
		addrs, _ := p.walkStack(0, sp, pc-1, depth, word) // pc follows the instruction of the system call
		for i, addr := range addrs {
			if i > 0 {
				addr-- // step back into the call instruction, which may be the last one of its function
			}
			names = append(names, p.FunctionNames(addr)...)
		}
	})
	return names
}

// UnwindCopy returns the addresses on the stack of a thread that was interrupted, the innermost first. memory is a copy
// of the stack from sp upwards. chain holds the addresses that the frame pointers lead to. That chain breaks in code
// without frame pointers, but it can reach beyond the end of the copy, so the result combines both.
func (p *Process) UnwindCopy(bp, sp, pc uint64, memory []byte, chain []uint64) []uint64 {
	const maxDepth = 128
	word := func(addr uint64) uint64 { return byteView(memory).uint(addr-sp, 8) }
	addrs, last := p.walkStack(bp, sp, pc, maxDepth, word)
	if len(addrs) > 1 {
		for i, addr := range slices.Backward(chain) {
			if addr == last {
				return append(addrs, chain[i+1:]...)
			}
		}
	}
	if len(chain) > len(addrs) && !slices.ContainsFunc(chain, func(a uint64) bool { return p.mappingAt(a) == nil }) {
		return chain
	}
	return addrs
}

// walkStack returns pc, followed by the return addresses on a stack. An interpreted Java method gets an entry with
// interpretedMethodTag instead, so last is the code address of the last entry. word reads the stack's memory. The frame
// pointer bp is 0 if it is not known; it is then recovered from a frame that saved it.
func (p *Process) walkStack(bp, sp, pc uint64, depth int, word func(uint64) uint64) (addrs []uint64, last uint64) {
	// An interpreted Java method keeps its caller's stack pointer and its Method this far below its frame pointer.
	const interpreterCallerSP, interpreterMethod = 8, 24
	for pc != 0 && len(addrs) < depth && (len(addrs) == 0 || p.currentMappingAt(pc) != nil) {
		addrs = append(addrs, pc)
		last = pc
		if len(addrs) > 1 {
			pc-- // step back into the call instruction
		}
		rule, found := p.frameRuleAt(pc)
		var javaCallerSP uint64
		switch {
		case found || !p.IsJITCode(pc):
		case p.VM() == Python:
			rule = pythonTrampolineRule(bp == sp)
		case p.jvm.hotSpot != nil:
			code := p.generatedCodeAt(pc)
			if method := word(bp - interpreterMethod); code.name == jvmInterpreter && method != 0 {
				addrs[len(addrs)-1] = method | interpretedMethodTag
				javaCallerSP = word(bp - interpreterCallerSP)
			}
			// Compiled methods keep a frame pointer only with -XX:+PreserveFramePointer.
			if code.frameBytes > 0 && p.mappingAt(word(sp+code.frameBytes-8)) != nil {
				rule = frameRule{register: registerSP, offset: code.frameBytes, savedBP: 16}
			}
		}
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
		if rule.savedBP != 0 && caller-rule.savedBP >= sp { // below sp, an epilogue has already restored the register
			bp = word(caller - rule.savedBP)
		}
		pc = word(caller - 8)
		sp = max(caller, javaCallerSP) // the interpreter extends its caller's frame
	}
	return addrs, last
}

// pythonTrampolineRule returns the frame rule of the code that CPython generates to give a Python function an address.
// Its frame is one word, which only some versions use to save the frame pointer.
func pythonTrampolineRule(savesBP bool) frameRule {
	rule := frameRule{register: registerSP, offset: 16}
	if savesBP {
		rule.savedBP = 16
	}
	return rule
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

// maxCachedRules bounds the number of frame rules that are cached for one file.
const maxCachedRules = 1 << 15

// frameRuleAt returns the frame rule at an address. Code without a rule, such as JIT-compiled code, is assumed to keep
// frame pointers.
func (p *Process) frameRuleAt(addr uint64) (_ frameRule, found bool) {
	m := p.mappingAt(addr)
	if m == nil {
		return frameRule{}, false
	}
	if m.isFile() && p.loadImage(m) != nil {
		b := p.loadImage(m)
		if b.frames == nil {
			b.frames = new(p.readFrames(m))
		}
		if b.rules == nil || len(b.rules) > maxCachedRules {
			b.rules = map[uint64]cachedRule{}
		}
		linkAddr, _ := b.linkAddress(addr - m.start + m.offset)
		rule, cached := b.rules[linkAddr]
		if !cached {
			rule.frameRule, rule.found = b.frames.ruleAt(linkAddr)
			b.rules[linkAddr] = rule
		}
		if rule.found {
			return rule.frameRule, true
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
