package checker

import "slices"

// A valueIndex indexes the values written to a key. It parses an observed value into parts, one for each write: a base
// (put, cas or tombstone) followed by appended elements.
type valueIndex struct {
	writers           map[string][]int // for each value, the indexes of the operations that wrote or appended it
	baseValues        map[string]bool
	appendedElements  map[string]bool
	elementLengths    []int // the distinct lengths of the appended elements
	baseValueLengths  []int // the distinct lengths of the base values
	hasDeleteToAbsent bool  // set if some delete leaves the key absent
	hasEmptyValue     bool  // set if some written value is "", which makes every parse ambiguous
	cache             map[string]parsedValue
	engine            *blockEngine // if not nil, the engine's hash table is used instead of the maps above
}

// A parsedValue is an observed value, split into the written values that it consists of.
type parsedValue struct {
	parseCount int // the number of possible parses: 0, 1, or 2 if there are several
	// the written values, in order if there is one parse; otherwise those of all parses, in any order
	parts   []string
	hasBase bool // set if parts[0] was not appended; meaningful only if there is one parse
}

func newValueIndex(ops []op) *valueIndex {
	w := &valueIndex{
		writers: map[string][]int{}, baseValues: map[string]bool{}, appendedElements: map[string]bool{},
		cache: map[string]parsedValue{},
	}
	for i := range ops {
		o := &ops[i]
		if !o.mayWrite() {
			continue
		}
		if o.Value == nil {
			w.hasDeleteToAbsent = true
			continue
		}
		v := *o.Value
		w.hasEmptyValue = w.hasEmptyValue || v == ""
		w.writers[v] = append(w.writers[v], i)
		if o.Kind == "append" {
			w.appendedElements[v] = true
			w.elementLengths = addDistinctLen(w.elementLengths, len(v))
		} else {
			w.baseValues[v] = true
			w.baseValueLengths = addDistinctLen(w.baseValueLengths, len(v))
		}
	}
	return w
}

// newEngineValueIndex returns an index that is backed by the engine's table and supports only parsing. The engine's
// writes must be registered and unique.
func newEngineValueIndex(e *blockEngine) *valueIndex {
	w := &valueIndex{engine: e}
	for _, v := range e.versions[1:] {
		if o := &e.ops[v.writer]; e.packedOps[v.writer].isAppend {
			w.elementLengths = addDistinctLen(w.elementLengths, len(*o.Value))
			e.elementFirstBytes[(*o.Value)[0]] = true
		} else {
			w.baseValueLengths = addDistinctLen(w.baseValueLengths, len(*o.Value))
		}
	}
	return w
}

// wasWritten reports whether v was written as a whole value (if base is true) or as an appended element (if base is
// false).
func (i *valueIndex) wasWritten(v string, base bool) bool {
	switch e := i.engine; {
	case e != nil:
		id := e.table.version(&v)
		return id != 0 && e.packedOps[e.versions[id].writer].isAppend != base
	case base:
		return i.baseValues[v]
	}
	return i.appendedElements[v]
}

// allowingEmptyValue returns an index that parses values even though an empty value was written. That is only possible
// for a key without appends. In all other cases it returns i.
func (i *valueIndex) allowingEmptyValue() *valueIndex {
	if !i.hasEmptyValue || len(i.appendedElements) > 0 {
		return i
	}
	clone := *i
	clone.hasEmptyValue = false
	clone.cache = map[string]parsedValue{}
	return &clone
}

func addDistinctLen(lens []int, n int) []int {
	if slices.Contains(lens, n) {
		return lens
	}
	return append(lens, n)
}

// soleWriter returns the index of the write of value v, and whether there is exactly one such write.
func (i *valueIndex) soleWriter(v string) (int, bool) {
	if o := i.writers[v]; len(o) == 1 {
		return o[0], true
	}
	return 0, false
}

// parse splits a value into the written values that it consists of. The absent value has no parts.
func (i *valueIndex) parse(v *string) parsedValue {
	if v == nil {
		return parsedValue{parseCount: 1}
	}
	if i.hasEmptyValue {
		return parsedValue{parseCount: 2, parts: nil}
	}
	if i.engine != nil {
		return i.parseText(*v)
	}
	if p, ok := i.cache[*v]; ok {
		return p
	}
	p := i.parseText(*v)
	i.cache[*v] = p
	return p
}

// A partRange is an occurrence of a written value at the bytes [from, to) of the text being parsed.
type partRange struct {
	from, to    int
	isBaseValue bool
}

func (i *valueIndex) parseText(v string) parsedValue {
	if len(i.elementLengths) == 0 {
		if i.wasWritten(v, true) {
			return parsedValue{parseCount: 1, parts: []string{v}, hasBase: true}
		}
		return parsedValue{}
	}
	if v == "" {
		return parsedValue{}
	}
	// Forward pass: find every written value at each offset that is reachable from the start.
	reach := make([]bool, len(v)+1)
	reach[0] = true
	var edges []partRange
	for at := range len(v) {
		if !reach[at] {
			continue
		}
		if at == 0 {
			for _, n := range i.baseValueLengths {
				if n <= len(v) && i.wasWritten(v[:n], true) {
					edges = append(edges, partRange{0, n, true})
					reach[n] = true
				}
			}
		}
		for _, n := range i.elementLengths {
			if at+n <= len(v) && i.wasWritten(v[at:at+n], false) {
				edges = append(edges, partRange{at, at + n, false})
				reach[at+n] = true
			}
		}
	}
	// Backward pass: count the ways to reach the end from each offset. Each range in edges is listed after all ranges
	// that lead to its start, so one pass is enough.
	ways := make([]uint8, len(v)+1)
	ways[len(v)] = 1
	for _, e := range slices.Backward(edges) {
		ways[e.from] = min(2, ways[e.from]+ways[e.to])
	}
	p := parsedValue{parseCount: int(ways[0])}
	for _, e := range edges { // keep the ranges that lead to the end; for a single parse, they are in order
		if ways[e.to] > 0 {
			p.parts = append(p.parts, v[e.from:e.to])
			p.hasBase = p.hasBase || e.isBaseValue
		}
	}
	return p
}
