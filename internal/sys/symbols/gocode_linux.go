package symbols

import (
	"bytes"
	"debug/elf"
	"sort"
)

// GoCode resolves the link-time addresses of a Go program as the runtime's own stack traces do: with inlined calls, and
// without the wrappers that the compiler generates. It works on stripped programs.
type GoCode struct {
	table     *goTable
	funcdata  byteView
	wrapperID uint64
}

// ReadGoCode reads the function table of a program that was built with Go 1.18 or later.
func ReadGoCode(f *elf.File) (*GoCode, error) {
	t, _ := readGoTable(f) // nil after an error
	if t == nil || t.callBytes == 0 {
		return nil, errUnverifiedGoTable
	}
	const verifiedFunctions = 500 // enough to contain hundreds of inlined calls
	first := make([]goFunction, min(t.numFuncs, verifiedFunctions))
	for i := range first {
		first[i].function = t.function(uint64(i))
	}
	funcdata, err := t.findFuncdata(f, first)
	if err != nil {
		return nil, err
	}
	return &GoCode{table: t, funcdata: funcdata, wrapperID: t.wrapperID()}, nil
}

// FunctionBounds returns the address range [start, end) of the named function. The range is empty if the program has no
// such function.
func (c *GoCode) FunctionBounds(name string) (start, end uint64) {
	t := c.table
	terminated := append([]byte(name), 0)
	for i := range t.numFuncs {
		if bytes.HasPrefix(t.names.sliceFrom(t.funcInfo(i).uint(0, 4)), terminated) {
			return t.entry(i), t.entry(i + 1)
		}
	}
	return 0, 0
}

// FunctionsAt returns the functions that are active at an address, innermost first: the inlined ones, and then the one
// that contains them. ok is false if the address is outside the Go code.
func (c *GoCode) FunctionsAt(addr uint64) (names []string, ok bool) {
	t := c.table
	if addr < t.entry(0) || addr >= t.entry(t.numFuncs) {
		return nil, false
	}
	i := uint64(sort.Search(int(t.numFuncs), func(i int) bool { return t.entry(uint64(i)+1) > addr }))
	indexes, calls := t.inlineTree(i, c.funcdata)
	offset := addr - t.entry(i)
	const maxInlineDepth = 32 // ends a cycle in a damaged table
	for range maxInlineDepth {
		index := t.pcValueAt(indexes, offset)
		if index < 0 {
			break
		}
		call := calls.sliceFrom(uint64(index) * t.callBytes)
		if call.uint(t.callIDOffset, 1) != c.wrapperID {
			names = append(names, t.name(call.uint(t.callNameOffset, 4)))
		}
		offset = call.uint(t.callNameOffset+4, 4) // parentPc, an instruction of the caller
	}
	if t.funcID(i) != c.wrapperID {
		names = append(names, t.function(i).name)
	}
	return names, true
}

// pcValueAt returns the value that a pc-value table has at an offset in its function, or -1 if there is no table.
func (t *goTable) pcValueAt(table, offset uint64) int64 {
	result := int64(-1)
	for start, value := range t.pcValues(table) {
		if start > offset {
			break
		}
		result = value
	}
	return result
}
