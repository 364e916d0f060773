package symbols

import (
	"debug/elf"
	"fmt"
	"slices"
)

// A goFunction is what it takes to count the calls of a Go function.
type goFunction struct {
	function
	once    uint64   // the address that each call passes once
	wrapper bool     // generated to adapt an ABI, a receiver or type arguments, or for a go or defer statement
	inlined []string // functions whose code it contains; callers come before their callees
}

// readGoFunctions returns a program's Go functions by address; none if it has no Go code.
func readGoFunctions(f *elf.File) ([]goFunction, error) {
	t, err := readGoTable(f)
	if t == nil {
		return nil, err
	}
	all := t.functions()
	if t.callBytes == 0 {
		return all, nil
	}
	// The place of gofunc in the moduledata differs between versions. Only the right one leads to valid names.
	for word := uint64(38); word < 48; word++ {
		addr := t.module.uint(8*word, 8)
		i := slices.IndexFunc(f.Sections, func(s *elf.Section) bool { return s.Addr != 0 && addr-s.Addr < s.Size })
		if i >= 0 && t.readInlined(all, load(f, f.Sections[i]).from(addr-f.Sections[i].Addr)) {
			return all, nil
		}
	}
	return nil, errGoTable
}

func (t *goTable) funcID(i uint64) uint64 { return t.description(i).uint(t.funcBytes-4, 1) }

// wrapperID returns the id of wrappers, which is the highest one in every version.
func (t *goTable) wrapperID() (id uint64) {
	for i := range t.count {
		id = max(id, t.funcID(i))
	}
	return id
}

func (t *goTable) functions() []goFunction {
	wrapper := t.wrapperID()
	all := make([]goFunction, t.count)
	for i := range t.count {
		all[i] = goFunction{function: t.function(i), once: t.afterStackCheck(i), wrapper: t.funcID(i) == wrapper}
	}
	return all
}

// afterStackCheck returns the first address at which the ith function has a frame, or else its entry. A function
// starts again after its stack has grown or its goroutine was preempted, but never once it has moved the stack pointer.
func (t *goTable) afterStackCheck(i uint64) uint64 {
	const frameSizes, longestCheck = 12, 96 // assembly may first move the stack pointer anywhere
	for pc, size := range t.steps(t.description(i).uint(frameSizes, 4)) {
		if pc > longestCheck || t.entry(i)+pc >= t.entry(i+1) {
			break
		}
		if size > 0 {
			return t.entry(i) + pc
		}
	}
	return t.entry(i)
}

// readInlined fills in the inlined calls, and reports whether all of them are valid in funcdata.
func (t *goTable) readInlined(all []goFunction, funcdata memory) bool {
	const pcdataCount, treeIndex, tree = 24, 2, 3 // _func.npcdata, PCDATA_InlTreeIndex, FUNCDATA_InlTree
	wrapper := t.wrapperID()
	for i := range t.count {
		d := t.description(i)
		fn := &all[i]
		lists := d.uint(pcdataCount, 4)
		if lists <= treeIndex || d.uint(t.funcBytes-1, 1) <= tree {
			continue
		}
		var count int64
		for _, index := range t.steps(d.uint(t.funcBytes+4*treeIndex, 4)) {
			count = max(count, index+1)
		}
		calls := funcdata.from(d.uint(t.funcBytes+4*(lists+tree), 4))
		fn.inlined = nil
		for range count {
			name := calls.uint(t.callName, 4)
			parentPC := calls.uint(t.callName+4, 4)
			if len(calls) == 0 || name >= uint64(len(t.names)) || t.names.uint(name-1, 1) != 0 ||
				parentPC >= fn.end-fn.start {
				return false
			}
			if calls.uint(t.callID, 1) != wrapper { // the call that a wrapper makes is listed, or is a real one
				fn.inlined = append(fn.inlined, t.name(name))
			}
			calls = calls.from(t.callBytes)
		}
	}
	return true
}

// goEntries returns places of which each call of the matching functions passes exactly one, once.
func goEntries(all []goFunction, matches func(string) bool) (out []function, err error) {
	var wrappers []function
	for _, fn := range all {
		at := slices.IndexFunc(fn.inlined, matches)
		switch {
		case at == 0 && fn.wrapper: // it makes one call, and holds the callee's code
			out = append(out, function{start: fn.once, name: fn.inlined[0]})
		case at >= 0:
			return nil, fmt.Errorf("%s is inlined into %s, where its calls cannot be counted; name that caller, "+
				"mark the function //go:noinline, or build with -gcflags=all=-l", fn.inlined[at], fn.name)
		case !matches(fn.name):
		case fn.wrapper: // its call is counted in the callee
			wrappers = append(wrappers, function{start: fn.once, name: fn.name})
		default:
			out = append(out, function{start: fn.once, name: fn.name})
		}
	}
	if out == nil { // the callee has another name, as that of an embedded type's method
		return wrappers, nil
	}
	return out, nil
}
