package export

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/history"
	"brownout/internal/run"
)

// An end is an operation's beginning or its completion, in the order in which they happened.
type end struct {
	op   *history.Op
	at   int64
	done bool
}

func ednHistory(w io.Writer, r Run) (int, error) {
	ops, _, err := history.ReadFiles(r.Files, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return 0, err
	}
	if len(ops) > 0 && ops[0].Key == "" && !ops[0].Kind.KeyValue() {
		return 0, errors.New("the requests of a load tool have no keys or values for an EDN history")
	}
	return writeEDN(w, ops)
}

// writeEDN writes a history as Jepsen and Knossos do: a map for each beginning and each
// completion, with [key value] as the value. Their words lack two things of ours. A cas that
// found another value is :fail there, without the value. And an append joins texts, for which
// Knossos has no model.
func writeEDN(w io.Writer, ops []history.Op) (int, error) {
	if i := slices.IndexFunc(ops, func(op history.Op) bool { return functions[op.Kind] == "" }); i >= 0 {
		return 0, fmt.Errorf("this format has only key-value operations, not %q: use parquet or csv", ops[i].Kind)
	}
	ends := make([]end, 0, 2*len(ops))
	for i := range ops {
		ends = append(ends, end{&ops[i], ops[i].Call, false}, end{&ops[i], ops[i].Return, true})
	}
	// What happened at the same time overlaps: that it did not cannot be known.
	slices.SortStableFunc(ends, func(a, b end) int {
		if by := cmp.Compare(a.at, b.at); by != 0 || a.done == b.done {
			return by
		}
		if a.done {
			return 1
		}
		return -1
	})
	out := bufio.NewWriter(w)
	for i, e := range ends {
		out.WriteString(e.text(i))
	}
	return len(ops), out.Flush()
}

var functions = map[history.Kind]string{history.Get: ":read", history.Put: ":write", history.Delete: ":write", history.CAS: ":cas", history.Append: ":append"}

// text is the event with its number in the history.
func (e end) text(index int) string {
	o, typ, value := e.op, ":invoke", text(e.op.Value)
	if e.done {
		typ = map[history.Outcome]string{history.OK: ":ok", history.Fail: ":fail", history.Unknown: ":info"}[o.Outcome]
	}
	switch o.Kind {
	case history.Get:
		value = "nil"
		if typ == ":ok" {
			value = text(o.Result)
		}
	case history.CAS:
		value = "[" + text(o.Expect) + " " + value + "]"
		if typ == ":ok" && !o.Swapped {
			typ = ":fail"
		}
	}
	var b strings.Builder
	b.WriteString("{:index " + strconv.Itoa(index) + ", :time " + strconv.FormatInt(e.at, 10) + ", :type " + typ + ", :process " + strconv.Itoa(o.Client) +
		", :f " + functions[o.Kind] + ", :value [" + text(&o.Key) + " " + value + "]")
	if e.done {
		b.WriteString(", :node " + text(&o.Node))
		if o.Error != "" {
			b.WriteString(", :error " + text(&o.Error))
		}
	}
	b.WriteString("}\n")
	return b.String()
}

func text(s *string) string {
	if s == nil {
		return "nil"
	}
	return escape.EDN(*s)
}
