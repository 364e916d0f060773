package symbols

import "sort"

// A debugTables locates the tables in which a compiled Java method records the methods that are inlined into it.
type debugTables struct {
	code             uint64 // the address to which the offsets of instructions are relative
	pcsStart, pcsEnd uint64 // the array of PcDesc, sorted by the offset of an instruction
	scopes, metadata uint64 // the compressed scopes, and the array of the Methods to which they refer
}

// findDebugTables returns false for the layouts of JDK 23 and 24, which are not read.
func (h *hotSpot) findDebugTables(read memoryFunc, nmethod uint64) (t debugTables, ok bool) {
	field := func(name string, size uint64) uint64 {
		offset, found := h.fields[name]
		ok = ok && found
		return read(nmethod+offset, size)
	}
	ok = true
	if _, isJDK25 := h.fields["CodeBlob::_mutable_data"]; isJDK25 {
		data := field("nmethod::_immutable_data", 8)
		t.code = nmethod + field("CodeBlob::_code_offset", 4)
		t.pcsStart = data + field("nmethod::_scopes_pcs_offset", 4)
		t.pcsEnd = data + field("nmethod::_scopes_data_offset", 4)
		t.scopes = t.pcsEnd
		t.metadata = field("CodeBlob::_mutable_data", 8) + field("CodeBlob::_relocation_size", 4)
		return t, ok
	}
	t.code = field("CodeBlob::_code_begin", 8)
	t.pcsStart = nmethod + field("nmethod::_scopes_pcs_offset", 4)
	t.pcsEnd = nmethod + field("nmethod::_dependencies_offset", 4)
	t.scopes = field("CompiledMethod::_scopes_data_begin", 8)
	t.metadata = nmethod + field("nmethod::_metadata_offset", 4)
	return t, ok
}

// inlinedAt returns the methods that are inlined at an address of a compiled method, the innermost first. The JVM
// describes only calls and safepoints, so the next of those stands for any other instruction.
func (h *hotSpot) inlinedAt(read memoryFunc, nmethod, addr uint64) []string {
	const maxDepth, maxTableBytes = 64, 16 << 20
	t, ok := h.findDebugTables(read, nmethod)
	entryBytes := h.fields["PcDesc"]
	if !ok || entryBytes == 0 || t.pcsEnd-t.pcsStart > maxTableBytes {
		return nil
	}
	entry := func(i int, field string) int32 {
		return int32(read(t.pcsStart+uint64(i)*entryBytes+h.fields[field], 4))
	}
	count := int((t.pcsEnd - t.pcsStart) / entryBytes)
	i := sort.Search(count, func(i int) bool { return entry(i, "PcDesc::_pc_offset") > int32(addr-t.code) })
	if i == count {
		return nil
	}
	// The encoding of numbers changed in JDK 20. Only the right one leads to the compiled method itself.
	for excludedBytes := range uint64(2) {
		var methods []uint64
		for scope := uint64(entry(i, "PcDesc::_scope_decode_offset")); scope != 0 && len(methods) < maxDepth; {
			caller, next := readCompressedUint(read, t.scopes+scope, excludedBytes)
			index, _ := readCompressedUint(read, next, excludedBytes)
			methods = append(methods, read(t.metadata+8*(index-1), 8))
			if caller >= scope { // a caller's scope is written before that of its callee
				methods = nil
				break
			}
			scope = caller
		}
		if n := len(methods); n > 0 && methods[n-1] == read(nmethod+h.fields["nmethod::_method"], 8) {
			var names []string
			for _, method := range methods[:n-1] {
				names = append(names, h.methodName(read, method))
			}
			return names
		}
	}
	return nil
}

// readCompressedUint decodes a number in HotSpot's UNSIGNED5 encoding, and returns the address that follows it. The
// encoding avoids the lowest excludedBytes values of a byte.
func readCompressedUint(read memoryFunc, addr, excludedBytes uint64) (value, next uint64) {
	const maxBytes, firstHighByte, bitsPerByte = 5, 192, 6
	for i := range uint64(maxBytes) {
		b := read(addr+i, 1)
		value += (b - excludedBytes) << (bitsPerByte * i)
		if b < firstHighByte {
			return value, addr + i + 1
		}
	}
	return value, addr + maxBytes
}
