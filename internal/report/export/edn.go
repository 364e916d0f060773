package export

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/history"
	"brownout/internal/run"
)

// An ednEvent is one line of a history in Jepsen's EDN format: an operation's invocation or its completion.
type ednEvent struct {
	op           *history.Op
	at           int64
	isCompletion bool
}

// writeEDNHistory writes a run's history with [writeEDN], and returns the number of operations.
func writeEDNHistory(w io.Writer, r Run, _ string) (int, error) {
	return writeEDN(w, func(visit func(*history.Op) error) error { return eachOp(r.Files, visit) })
}

// writeEDN writes a history in the format of Jepsen and Knossos: a map for each invocation and each completion, with
// [key value] as the value. A compare-and-swap that found another value is written as :fail, without that value. An
// append concatenates strings, for which Knossos has no model. Only operations in flight are held in memory, since a
// run's history is sorted by call time.
func writeEDN(w io.Writer, each func(visit func(*history.Op) error) error) (n int, err error) {
	out := bufio.NewWriter(w)
	index := 0
	called := int64(math.MinInt64)
	write := func(e ednEvent) {
		out.WriteString(e.format(index)) // A write error is returned by Flush.
		index++
	}
	var pending []ednEvent // completions that are not written yet, sorted by time
	err = each(func(op *history.Op) error {
		switch {
		case op.Key == "" && !op.Kind.KeyValue():
			return errors.New("the requests of a load tool have no keys or values for an EDN history")
		case ednFunctions[op.Kind] == "":
			return fmt.Errorf("this format has only key-value operations, not %q: use parquet or csv", op.Kind)
		case op.Call < called:
			return fmt.Errorf("%s:%d: not sorted by call_ns, as this format needs: use parquet or csv",
				run.HistoryFile, n+1)
		}
		// Write the completions that precede this call. An operation that returns exactly at this call time counts as
		// concurrent with it.
		for ; len(pending) > 0 && pending[0].at < op.Call; pending = pending[1:] {
			write(pending[0])
		}
		write(ednEvent{op, op.Call, false})
		kept := *op
		i := sort.Search(len(pending), func(i int) bool { return pending[i].at > op.Return })
		pending = slices.Insert(pending, i, ednEvent{&kept, op.Return, true})
		called = op.Call
		n++
		return nil
	})
	for _, e := range pending {
		write(e)
	}
	return n, cmp.Or(err, out.Flush())
}

var ednFunctions = map[history.Kind]string{
	history.Get: ":read", history.Put: ":write", history.Delete: ":write",
	history.CAS: ":cas", history.Append: ":append",
}

// format returns the event as a line of EDN. index is its position in the history.
func (e ednEvent) format(index int) string {
	o := e.op
	typ := ":invoke"
	value := ednString(e.op.Value)
	if e.isCompletion {
		typ = map[history.Outcome]string{history.OK: ":ok", history.Fail: ":fail", history.Unknown: ":info"}[o.Outcome]
	}
	switch o.Kind {
	case history.Get:
		value = "nil"
		if typ == ":ok" {
			value = ednString(o.Result)
		}
	case history.CAS:
		value = "[" + ednString(o.Expect) + " " + value + "]"
		if typ == ":ok" && !o.Swapped {
			typ = ":fail"
		}
	}
	var b strings.Builder
	b.WriteString("{:index " + strconv.Itoa(index) + ", :time " + strconv.FormatInt(e.at, 10) + ", :type " + typ +
		", :process " + strconv.Itoa(o.Client) +
		", :f " + ednFunctions[o.Kind] + ", :value [" + ednString(&o.Key) + " " + value + "]")
	if e.isCompletion {
		b.WriteString(", :node " + ednString(&o.Node))
		if o.Error != "" {
			b.WriteString(", :error " + ednString(&o.Error))
		}
	}
	b.WriteString("}\n")
	return b.String()
}

func ednString(s *string) string {
	if s == nil {
		return "nil"
	}
	return escape.EDN(*s)
}
