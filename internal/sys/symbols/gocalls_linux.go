package symbols

import (
	"debug/elf"
	"fmt"
	"slices"
)

// A goFunction is a Go function with the information that is needed to count its calls.
type goFunction struct {
	function
	probeAddr uint64 // address of an instruction that each call executes exactly once
	// isWrapper is true if the compiler generated the function to adapt an ABI, a receiver or type arguments, or for a
	// go or defer statement.
	isWrapper    bool
	isAssembly   bool     // known since Go 1.18
	inlinedNames []string // names of the functions inlined into this one; callers come before their callees
}

// readGoFunctions returns a program's Go functions in order of address, or nil if it has no Go code.
func readGoFunctions(f *elf.File) ([]goFunction, error) {
	t, err := readGoTable(f)
	if t == nil {
		return nil, err
	}
	all := t.functions()
	if t.callBytes == 0 {
		return all, nil
	}
	if _, err := t.findFuncdata(f, all); err != nil {
		return nil, err
	}
	return all, nil
}

// findFuncdata returns the data to which the functions' funcdata offsets refer. It verifies the data by filling in the
// inlinedNames fields of first, which holds the table's first functions.
func (t *goTable) findFuncdata(f *elf.File, first []goFunction) (byteView, error) {
	// The offset of the gofunc field in the runtime's moduledata differs between Go versions, so try each candidate.
	// Only the right one leads to valid names.
	for word := uint64(38); word < 48; word++ {
		addr := t.moduleData.uint(8*word, 8)
		i := slices.IndexFunc(f.Sections, func(s *elf.Section) bool { return s.Addr != 0 && addr-s.Addr < s.Size })
		if i < 0 {
			continue
		}
		section := t.section
		if f.Sections[i].Addr != t.sectionAddr {
			section = loadSection(f, f.Sections[i])
		}
		if data := section.sliceFrom(addr - f.Sections[i].Addr); t.readInlined(first, data) {
			return data, nil
		}
	}
	return nil, errUnverifiedGoTable
}

func (t *goTable) funcID(i uint64) uint64 { return t.funcInfo(i).uint(t.funcBytes-4, 1) }

func (t *goTable) isAssembly(i uint64) bool {
	const flagAsm = 4 // abi.FuncFlagAsm
	return t.funcInfo(i).uint(t.funcBytes-3, 1)&flagAsm != 0
}

// frameSizes returns the offset of the pc-value table with the ith function's frame sizes, which is _func.pcsp.
func (t *goTable) frameSizes(i uint64) uint64 { return t.funcInfo(i).uint(12, 4) }

// wrapperID returns the funcID that marks wrapper functions, which is the highest funcID in every Go version.
func (t *goTable) wrapperID() (id uint64) {
	for i := range t.numFuncs {
		id = max(id, t.funcID(i))
	}
	return id
}

func (t *goTable) functions() []goFunction {
	wrapper := t.wrapperID()
	all := make([]goFunction, t.numFuncs)
	for i := range t.numFuncs {
		all[i] = goFunction{
			function: t.function(i), probeAddr: t.addrAfterStackCheck(i),
			isWrapper: t.funcID(i) == wrapper, isAssembly: t.isAssembly(i),
		}
	}
	return all
}

// addrAfterStackCheck returns the first address at which the ith function has a stack frame, or else its entry. A
// function restarts from its entry after its stack has grown or its goroutine was preempted, but never after it has
// moved the stack pointer.
func (t *goTable) addrAfterStackCheck(i uint64) uint64 {
	// Search only the start of the function, because assembly may first move the stack pointer anywhere in its body.
	const maxCheckBytes = 96
	for pc, size := range t.pcValues(t.frameSizes(i)) {
		if pc > maxCheckBytes || t.entry(i)+pc >= t.entry(i+1) {
			break
		}
		if size > 0 {
			return t.entry(i) + pc
		}
	}
	return t.entry(i)
}

// inlineTree returns the calls that are inlined into the ith function, and the offset of the pc-value table that gives
// each instruction's index in calls. The offset is 0 if nothing is inlined.
func (t *goTable) inlineTree(i uint64, funcdata byteView) (indexes uint64, calls byteView) {
	const pcdataCount, treeIndex, tree = 24, 2, 3 // _func.npcdata, PCDATA_InlTreeIndex, FUNCDATA_InlTree
	d := t.funcInfo(i)
	lists := d.uint(pcdataCount, 4)
	if lists <= treeIndex || d.uint(t.funcBytes-1, 1) <= tree {
		return 0, nil
	}
	return d.uint(t.funcBytes+4*treeIndex, 4), funcdata.sliceFrom(d.uint(t.funcBytes+4*(lists+tree), 4))
}

// readInlined fills in the inlinedNames field of each function from funcdata, and reports whether all inlined calls
// that it found are valid.
func (t *goTable) readInlined(all []goFunction, funcdata byteView) bool {
	wrapper := t.wrapperID()
	for i := range uint64(len(all)) {
		fn := &all[i]
		indexes, calls := t.inlineTree(i, funcdata)
		var count int64
		for _, index := range t.pcValues(indexes) {
			count = max(count, index+1)
		}
		fn.inlinedNames = nil
		for range count {
			name := calls.uint(t.callNameOffset, 4)
			parentPC := calls.uint(t.callNameOffset+4, 4)
			if len(calls) == 0 || name >= uint64(len(t.names)) || t.names.uint(name-1, 1) != 0 ||
				parentPC >= fn.end-fn.start {
				return false
			}
			// Skip an inlined wrapper function: its callee is either listed too, or is called without inlining.
			if calls.uint(t.callIDOffset, 1) != wrapper {
				fn.inlinedNames = append(fn.inlinedNames, t.name(name))
			}
			calls = calls.sliceFrom(t.callBytes)
		}
	}
	return true
}

// goProbePoints returns probe addresses such that each call of a matching function executes exactly one of them, once.
// It returns an error if a matching function is inlined where its calls cannot be counted.
func goProbePoints(all []goFunction, matches func(string) bool) (out []function, err error) {
	var wrappers []function
	for _, fn := range all {
		at := slices.IndexFunc(fn.inlinedNames, matches)
		switch {
		case at == 0 && fn.isWrapper: // the wrapper's only call is inlined, so count the wrapper's calls instead
			out = append(out, function{start: fn.probeAddr, name: fn.inlinedNames[0]})
		case at >= 0:
			return nil, fmt.Errorf("%s is inlined into %s, where its calls cannot be counted; name that caller, "+
				"mark the function //go:noinline, or build with -gcflags=all=-l", fn.inlinedNames[at], fn.name)
		case !matches(fn.name):
		case fn.isWrapper: // a call through the wrapper is counted in the callee
			wrappers = append(wrappers, function{start: fn.probeAddr, name: fn.name})
		default:
			out = append(out, function{start: fn.probeAddr, name: fn.name})
		}
	}
	if out == nil { // only wrappers match: the callee has another name, such as an embedded type's method
		return wrappers, nil
	}
	return out, nil
}
