package symbols

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// A hotSpot names the generated code of a running JVM from the JVM's memory. A perf map is outdated as soon as a method
// is compiled again, and lacks the methods that are interpreted. The layout of the JVM's structures comes from the
// tables that libjvm.so exports for debuggers; see vmStructs.cpp in OpenJDK.
type hotSpot struct {
	// fields holds the offset of each field, the address of a static field, or the size of a type.
	fields map[string]uint64
}

// hotSpotFields lists the fields, and the sizes of types, without which no method can be named.
var hotSpotFields = []string{
	"CodeCache::_heaps", "GrowableArrayBase::_len", "GrowableArray<int>::_data",
	"CodeHeap::_memory", "CodeHeap::_segmap", "CodeHeap::_log2_segment_size",
	"VirtualSpace::_low", "VirtualSpace::_high", "HeapBlock", "HeapBlock::Header::_used",
	"CodeBlob::_name", "CodeBlob::_size", "CodeBlob::_frame_size", "nmethod::_method",
	"Method::_constMethod", "ConstMethod::_constants", "ConstMethod::_name_index",
	"ConstantPool", "ConstantPool::_pool_holder", "Klass::_name", "Symbol::_length", "Symbol::_body",
}

// olderHotSpotFields maps the names that fields had in earlier JDKs to those in hotSpotFields.
var olderHotSpotFields = map[string]string{
	"CompiledMethod::_method": "nmethod::_method", "GenericGrowableArray::_len": "GrowableArrayBase::_len",
}

// A memoryFunc returns the little-endian number of size bytes at an address of a process, or 0 if it is unreadable.
type memoryFunc func(addr, size uint64) uint64

// text returns up to limit bytes at an address, and ends before a zero byte.
func (read memoryFunc) text(addr, limit uint64) string {
	var text []byte
	for i := range limit {
		b := byte(read(addr+i, 1))
		if b == 0 {
			break
		}
		text = append(text, b)
	}
	return string(text)
}

// maxHotSpotName is the maximum length of a name that is read from a JVM.
const maxHotSpotName = 512

// readHotSpot reads the tables to which the variables gHotSpotVMStructs and gHotSpotVMTypes point. It returns nil if a
// field is missing, as in JDK 8.
func readHotSpot(read memoryFunc, structsVariable, typesVariable uint64) *hotSpot {
	const (
		maxEntries = 4096
		// The layouts of VMStructEntry and VMTypeEntry, which both begin with the type's name.
		structBytes, fieldName, isStatic, fieldOffset, fieldAddress = 48, 8, 24, 32, 40
		typeBytes, typeSize                                         = 40, 32
	)
	all := map[string]uint64{}
	for i, at := 0, read(structsVariable, 8); i < maxEntries && read(at, 8) != 0; i, at = i+1, at+structBytes {
		name := read.text(read(at, 8), maxHotSpotName) + "::" + read.text(read(at+fieldName, 8), maxHotSpotName)
		if current, ok := olderHotSpotFields[name]; ok {
			name = current
		}
		all[name] = read(at+fieldOffset, 8)
		if read(at+isStatic, 4) != 0 {
			all[name] = read(at+fieldAddress, 8)
		}
	}
	for i, at := 0, read(typesVariable, 8); i < maxEntries && read(at, 8) != 0; i, at = i+1, at+typeBytes {
		all[read.text(read(at, 8), maxHotSpotName)] = read(at+typeSize, 8)
	}
	for _, name := range hotSpotFields {
		if _, ok := all[name]; !ok {
			return nil
		}
	}
	return &hotSpot{fields: all}
}

// codeAt returns the compiled method or stub at an address, with a name as in a perf map.
func (h *hotSpot) codeAt(read memoryFunc, addr uint64) (_ jitCode, ok bool) {
	blob := h.findCodeBlob(read, addr)
	size := read(blob+h.fields["CodeBlob::_size"], 4)
	if blob == 0 || addr-blob >= size || size > maxJITCodeBytes {
		return jitCode{}, false
	}
	name := read.text(read(blob+h.fields["CodeBlob::_name"], 8), maxHotSpotName)
	hasScopes := name == "nmethod"
	if strings.HasSuffix(name, "nmethod") {
		name = h.methodName(read, read(blob+h.fields["nmethod::_method"], 8))
	}
	code := jitCode{function: function{blob, blob + size, name}, hasScopes: hasScopes}
	if words := int32(read(blob+h.fields["CodeBlob::_frame_size"], 4)); words > 0 {
		code.frameBytes = 8 * uint64(words)
	}
	return code, isPrintable(name)
}

// findCodeBlob returns the address of the CodeBlob that contains addr, or 0. Each heap of code has a map with one byte
// for each segment, which is the number of segments to go back towards the start of the block.
func (h *hotSpot) findCodeBlob(read memoryFunc, addr uint64) uint64 {
	const maxHeaps, maxHops, freeSegment = 8, 4096, 0xff
	f := h.fields
	heaps := read(f["CodeCache::_heaps"], 8)
	for i := range min(read(heaps+f["GrowableArrayBase::_len"], 4), maxHeaps) {
		heap := read(read(heaps+f["GrowableArray<int>::_data"], 8)+8*i, 8)
		low := read(heap+f["CodeHeap::_memory"]+f["VirtualSpace::_low"], 8)
		if addr < low || addr >= read(heap+f["CodeHeap::_memory"]+f["VirtualSpace::_high"], 8) {
			continue
		}
		segmentMap := read(heap+f["CodeHeap::_segmap"]+f["VirtualSpace::_low"], 8)
		shift := read(heap+f["CodeHeap::_log2_segment_size"], 4)
		segment := (addr - low) >> shift
		for range maxHops {
			back := read(segmentMap+segment, 1)
			block := low + segment<<shift
			if back == 0 && read(block+f["HeapBlock::Header::_used"], 1) != 0 {
				return block + f["HeapBlock"]
			}
			if back == 0 || back == freeSegment || back > segment {
				break
			}
			segment -= back
		}
	}
	return 0
}

// methodName returns a name such as "java.util.List.size()" for the address of a Method, or "" if there is none.
func (h *hotSpot) methodName(read memoryFunc, method uint64) string {
	f := h.fields
	symbol := func(addr uint64) string {
		return read.text(addr+f["Symbol::_body"], min(read(addr+f["Symbol::_length"], 2), maxHotSpotName))
	}
	constMethod := read(method+f["Method::_constMethod"], 8)
	pool := read(constMethod+f["ConstMethod::_constants"], 8)
	class := symbol(read(read(pool+f["ConstantPool::_pool_holder"], 8)+f["Klass::_name"], 8))
	name := symbol(read(pool+f["ConstantPool"]+8*read(constMethod+f["ConstMethod::_name_index"], 2), 8))
	if !isPrintable(class) || !isPrintable(name) {
		return ""
	}
	return strings.ReplaceAll(class, "/", ".") + "." + name + "()"
}

// isPrintable reports whether text can be a name. The JVM keeps running, so a pointer into its memory may be stale.
func isPrintable(text string) bool {
	return text != "" && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}
