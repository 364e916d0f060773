package checker

import (
	"cmp"
	"slices"

	"brownout/internal/history"
)

// A key to which clients only append is decided in O(n log n) though elements repeat. Its states
// are the beginnings of one list, each longer than the one before, so the longest list that was
// found says which element came when, and each read has its place. Open is only which of several
// appends of one element was which of its places.
//
// So go through the list, and take for each place the append that returned first, of
// those of the element that are left and may be next: no operation that is left may have returned
// before it was called. Then the reads of the list so far come.
//
// That is exact. Say a linearization has, at some place, a where this takes b, and b later or not at
// all. Exchange them. What is between may follow b, as b may be next before all that are left. It
// may precede a: it was called before b returned, and a returned no earlier. The rest sees
// no difference. So there is also a linearization with b at this place, and so on for the next.

// list decides a piece in which all writes are appends; Unknown if it has others, or if it
// cannot be told which elements a list is made of.
func list(p piece) Verdict {
	var longest *string
	for i := range p.ops {
		o := &p.ops[i]
		switch {
		case o.writes() && o.Kind != history.Append, o.Blind:
			return Unknown
		case !o.observes():
		case o.Kind == history.CAS && equal(o.Expect, o.Result): // it was refused
			return Illegal
		case o.Result != nil && (longest == nil || len(*o.Result) > len(*longest)):
			longest = o.Result
		}
	}
	start := ""
	if p.init != nil {
		start = *p.init
	}
	w := newWords(p.ops)
	if w.empty || longest != nil && len(*longest) < len(start) {
		return Unknown
	}
	var made parse
	if longest != nil && *longest != start {
		rest := (*longest)[len(start):]
		made = w.parse(&rest)
		if made.ways > 1 || (*longest)[:len(start)] != start {
			return Unknown
		}
		if made.ways == 0 {
			return Illegal
		}
	}
	return (&lister{ops: p.ops, words: made.words, start: start, init: p.init, longest: longest}).decide()
}

type lister struct {
	ops     []op
	words   []string // of the longest list, after what was there at the start
	start   string
	init    *string
	longest *string

	left   []int32 // operations that must take place, by return; some have
	placed []bool
}

func (l *lister) decide() Verdict {
	l.placed = make([]bool, len(l.ops))
	reads := map[int][]int32{} // by the length of what they found; -1 if the key was absent
	writers := map[string][]int32{}
	for i := range l.ops {
		o := &l.ops[i]
		if o.ret != never {
			l.left = append(l.left, int32(i))
		}
		switch {
		case o.writes():
			writers[*o.Value] = append(writers[*o.Value], int32(i))
		case o.Result == nil:
			reads[-1] = append(reads[-1], int32(i))
		case (*l.longest)[:len(*o.Result)] != *o.Result:
			return Illegal
		default:
			reads[len(*o.Result)] = append(reads[len(*o.Result)], int32(i))
		}
	}
	byReturn := func(a, b int32) int { return cmp.Compare(l.ops[a].ret, l.ops[b].ret) }
	slices.SortFunc(l.left, byReturn)
	for _, w := range writers {
		slices.SortFunc(w, byReturn)
	}
	at := len(l.start)
	known := 0
	if l.init == nil {
		at = -1
	}
	for n := 0; ; n++ {
		for _, r := range reads[at] {
			if !l.place(r) {
				return Illegal
			}
			known++
		}
		if n == len(l.words) {
			break
		}
		next := slices.IndexFunc(writers[l.words[n]], func(i int32) bool { return !l.placed[i] && l.place(i) })
		if next < 0 {
			return Illegal
		}
		at = max(at, 0) + len(l.words[n])
	}
	for _, r := range reads {
		known -= len(r)
	}
	if known != 0 { // a read found part of an element, or an absent key after the start
		return Illegal
	}
	return OK
}

// place lets an operation take effect next, if none that is left had returned before it was called.
func (l *lister) place(i int32) bool {
	for len(l.left) > 0 && l.placed[l.left[0]] {
		l.left = l.left[1:]
	}
	if len(l.left) > 0 && l.ops[l.left[0]].ret < l.ops[i].Call {
		return false
	}
	l.placed[i] = true
	return true
}
