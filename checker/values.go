package checker

import "slices"

// A valueIndex indexes the values written to a key. It parses an observed value into parts, one for each write: a base
// (put, cas or tombstone) followed by appended elements.
type words struct {
	owners map[string][]int // by value: the indexes of the operations that wrote it, as a base or as an element
	base   map[string]bool
	elem   map[string]bool
	lens   []int // the distinct lengths of the appended elements
	blens  []int // the distinct lengths of the base values
	bare   bool  // set if some delete leaves the key absent
	empty  bool  // set if some written value is "", which makes every parse ambiguous
	cache  map[string]parse
	engine *blockEngine // if set, its table replaces writers, bases, elems and cache
}

// A parsedValue is an observed value, split into the written values that it consists of.
type parse struct {
	ways  int      // the number of possible parses: 0, 1, or 2 for several
	words []string // in order if there is one parse; otherwise the parts of all parses, in any order
	based bool     // set if parts[0] is a base; meaningful only if there is one parse
}

func newWords(ops []op) *words {
	w := &words{owners: map[string][]int{}, base: map[string]bool{}, elem: map[string]bool{}, cache: map[string]parse{}}
	for i := range ops {
		o := &ops[i]
		if !o.writes() {
			continue
		}
		if o.Value == nil {
			w.bare = true
			continue
		}
		v := *o.Value
		w.empty = w.empty || v == ""
		w.owners[v] = append(w.owners[v], i)
		if o.Kind == "append" {
			w.elem[v] = true
			w.lens = addLen(w.lens, len(v))
		} else {
			w.base[v] = true
			w.blens = addLen(w.blens, len(v))
		}
	}
	return w
}

// newEngineValueIndex returns an index that is backed by the engine's table and supports only parsing. The engine's
// writes must be registered and unique.
func engineWords(e *blockEngine) *words {
	w := &words{engine: e}
	for _, v := range e.versions[1:] {
		if o := &e.ops[v.writer]; e.facts[v.writer].appends {
			w.lens = addLen(w.lens, len(*o.Value))
			e.leads[(*o.Value)[0]] = true
		} else {
			w.blens = addLen(w.blens, len(*o.Value))
		}
	}
	return w
}

// wasWritten reports whether v was written as a base value or, if base is false, as an appended element.
func (w *words) has(v string, base bool) bool {
	switch e := w.engine; {
	case e != nil:
		id := e.ids.version(&v)
		return id != 0 && e.facts[e.versions[id].writer].appends != base
	case base:
		return w.base[v]
	}
	return w.elem[v]
}

// allowingEmptyValue returns an index that parses values even though an empty value was written. That is only possible
// for a key without appends. In all other cases it returns w.
func (w *words) apart() *words {
	if !w.empty || len(w.elem) > 0 {
		return w
	}
	can := *w
	can.empty = false
	can.cache = map[string]parse{}
	return &can
}

func addLen(lens []int, n int) []int {
	if slices.Contains(lens, n) {
		return lens
	}
	return append(lens, n)
}

// soleWriter returns the index of the write of value v, and whether there is exactly one such write.
func (w *words) owner(v string) (int, bool) {
	if o := w.owners[v]; len(o) == 1 {
		return o[0], true
	}
	return 0, false
}

// parse splits a value into the written values that it consists of. The absent value has no parts.
func (w *words) parse(v *string) parse {
	if v == nil {
		return parse{ways: 1}
	}
	if w.empty {
		return parse{ways: 2, words: nil}
	}
	if w.engine != nil {
		return w.parseText(*v)
	}
	if p, ok := w.cache[*v]; ok {
		return p
	}
	p := w.parseText(*v)
	w.cache[*v] = p
	return p
}

// A partRange is an occurrence of a written value at the bytes [from, to) of the text being parsed.
type edge struct {
	from, to int
	base     bool
}

func (w *words) parseText(v string) parse {
	if len(w.lens) == 0 {
		if w.has(v, true) {
			return parse{ways: 1, words: []string{v}, based: true}
		}
		return parse{}
	}
	if v == "" {
		return parse{}
	}
	// Forward pass: find every written value at each offset that is reachable from the start.
	reach := make([]bool, len(v)+1)
	reach[0] = true
	var edges []edge
	for at := range len(v) {
		if !reach[at] {
			continue
		}
		if at == 0 {
			for _, n := range w.blens {
				if n <= len(v) && w.has(v[:n], true) {
					edges = append(edges, edge{0, n, true})
					reach[n] = true
				}
			}
		}
		for _, n := range w.lens {
			if at+n <= len(v) && w.has(v[at:at+n], false) {
				edges = append(edges, edge{at, at + n, false})
				reach[at+n] = true
			}
		}
	}
	// Backward pass: count the ways to reach the end from each offset. An edge is listed after all edges that lead to
	// its start, so one pass is enough.
	ways := make([]uint8, len(v)+1)
	ways[len(v)] = 1
	for _, e := range slices.Backward(edges) {
		ways[e.from] = min(2, ways[e.from]+ways[e.to])
	}
	p := parse{ways: int(ways[0])}
	for _, e := range edges { // keep the edges that lead to the end; for a single parse, they are in order
		if ways[e.to] > 0 {
			p.words = append(p.words, v[e.from:e.to])
			p.based = p.based || e.base
		}
	}
	return p
}
