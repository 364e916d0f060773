package main

import (
	"cmp"
	"fmt"
	"go/parser"
	"go/token"
	"slices"
)

// switchPackage exists only in the overlay of a build. Its source is [switchSource].
const switchPackage = "internal/dev/mutants/mutantswitch"

// switchSource is the source of the package that activates the mutant whose id is in BROWNOUT_MUTANT. Instrumented code
// calls its function On only when a mutant would change a value or skip a statement. On appends that mutant's id to the
// file that BROWNOUT_REACHED names.
const switchSource = `package mutantswitch

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
)

var (
	active, _ = strconv.Atoi(os.Getenv("BROWNOUT_MUTANT"))
	log, _    = os.OpenFile(os.Getenv("BROWNOUT_REACHED"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	reached   [1 << 16]atomic.Bool
)

func On(id int) bool {
	if log != nil && !reached[id].Load() && !reached[id].Swap(true) {
		fmt.Fprintln(log, id)
	}
	return id == active
}

func Less[T cmp.Ordered](id int, x, y T) bool    { return x < y || (x == y && On(id)) }
func Greater[T cmp.Ordered](id int, x, y T) bool { return x > y || (x == y && On(id)) }
func AtMost[T cmp.Ordered](id int, x, y T) bool  { return x < y || (x == y && !On(id)) }
func AtLeast[T cmp.Ordered](id int, x, y T) bool { return x > y || (x == y && !On(id)) }
`

// comparisonFuncs maps an operator to the function of [switchSource] that replaces it.
var comparisonFuncs = map[token.Token]string{
	token.LSS: "Less", token.GTR: "Greater", token.LEQ: "AtMost", token.GEQ: "AtLeast",
}

// wrapper returns the code that goes before and after the mutant's expression or statement.
func (m mutant) wrapper(id int) (before, after string) {
	on := fmt.Sprintf("mutantswitch.On(%d)", id)
	switch m.change {
	case moveBoundary:
		return fmt.Sprintf("mutantswitch.%s(%d, ", comparisonFuncs[m.operator], id), ")"
	case negate:
		return "((", ") != " + on + ")"
	case forceTrue:
		return "((", ") || " + on + ")"
	case forceFalse:
		return "((", ") && !" + on + ")"
	}
	return "if !" + on + " {", "}"
}

// instrument returns source with the given mutants built in. mutants is keyed by id. A mutant is inactive unless
// BROWNOUT_MUTANT selects it.
func instrument(source []byte, mutants map[int]mutant) []byte {
	// An edit inserts one end of the code that wraps a mutant. Sorting the edits by their mutants' sizes nests smaller
	// wrappers inside larger ones.
	type edit struct {
		at, removed int // offset, and the number of bytes that text replaces
		text        string
		closes      bool // text ends a wrapper
		id          int
	}
	var edits []edit
	for id, m := range mutants {
		before, after := m.wrapper(id)
		edits = append(edits, edit{at: m.start, text: before, id: id}, edit{at: m.end, text: after, closes: true, id: id})
		if m.change == moveBoundary {
			edits = append(edits, edit{at: m.operatorAt, removed: len(m.operator.String()), text: ",", id: id})
		}
	}
	innerFirst := func(a, b edit) int {
		x, y := mutants[a.id], mutants[b.id]
		return cmp.Or(cmp.Compare(x.end-x.start, y.end-y.start), cmp.Compare(x.change, y.change), cmp.Compare(a.id, b.id))
	}
	slices.SortFunc(edits, func(a, b edit) int {
		if a.closes || b.closes {
			return cmp.Or(cmp.Compare(a.at, b.at), innerFirst(a, b))
		}
		return cmp.Or(cmp.Compare(a.at, b.at), innerFirst(b, a))
	})
	fset := token.NewFileSet()
	clause, _ := parser.ParseFile(fset, "", source, parser.PackageClauseOnly) // mutantsOf has parsed the file
	at := fset.Position(clause.Name.End()).Offset
	out := fmt.Appendf(slices.Clone(source[:at]), "; import %q", "brownout/"+switchPackage)
	for _, e := range edits {
		out = append(append(out, source[at:e.at]...), e.text...)
		at = e.at + e.removed
	}
	return append(out, source[at:]...)
}
