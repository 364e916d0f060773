package historyformat

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A workloadDetector recognizes the Jepsen workloads that are not checked for linearizability. Many of them use :read
// and :write, and would wrongly fail if checked as a register. The detector therefore considers the whole history: its
// functions, and whether its reads return values that its writes could have written.
type workloadDetector struct {
	identifiedErr error // the error that names the workload, once a function or a transaction's step has identified it

	txnLine, addLine int // the lines of the first read-write transaction and of the first :add; 0 if there is none
	// the name of the workload that the read-write transactions indicate, and the :f of those transactions
	txnWorkload, txnFunction string
	anyReadIsNumber          bool               // whether any read returned a number
	writtenShape             valueShape         // the combined shape of all values that clients sent
	readShapes               []firstReadOfShape // the first read of each distinct shape
}

// A valueShape describes which collections a value contains, and how deeply they are nested.
type valueShape struct {
	depth            int // the nesting depth of collections; an empty list does not count, because it may stand for nil
	hasSets, hasMaps bool
}

// A firstReadOfShape is the first read that returned a value of a given [valueShape].
type firstReadOfShape struct {
	valueShape
	line  int
	value any
}

func shapeOf(v any) (s valueShape) {
	switch v := v.(type) {
	case ednSet:
		s.depth = 1
		s.hasSets = true
	case ednMap:
		s.depth = 1
		s.hasMaps = true
	case []any:
		for _, x := range v {
			below := shapeOf(x)
			below.depth++
			s = s.union(below)
		}
	}
	return s
}

func (s valueShape) union(o valueShape) valueShape {
	return valueShape{max(s.depth, o.depth), s.hasSets || o.hasSets, s.hasMaps || o.hasMaps}
}

// workloadByFunction maps each function that only one Jepsen workload uses to the name of that workload.
var workloadByFunction = map[string]string{
	"transfer": "bank",
	"enqueue":  "queue", "dequeue": "queue", "drain": "queue",
	"inc": "counter", "incr": "counter", "increment": "counter",
	"dec": "counter", "decr": "counter", "decrement": "counter",
	"send": "kafka", "poll": "kafka", "assign": "kafka", "subscribe": "kafka",
	"generate": "unique-ids", "read-init": "causal", "strong-read": "dirty-read",
	"broadcast": "broadcast", "echo": "echo",
}

const useElleMessageFormat = "transactions (:f %s) without appends are not supported; use Elle"

// observe processes the next event. It reports whether the workload has been identified for certain.
func (w *workloadDetector) observe(r rawEvent) bool {
	d := r.fields
	if d == nil || d.process == nemesisProcess {
		return false
	}
	f := keywordName(d.function)
	value := d.value
	steps := txnStepFunctions(value)
	switch {
	case workloadByFunction[f] != "":
		w.identifiedErr = unsupportedWorkloadError(r.line, workloadByFunction[f], ":f :"+f+": "+supportedFunctionsHint)
	case slices.Contains(steps, "send") || slices.Contains(steps, "poll"):
		w.identifiedErr = unsupportedWorkloadError(r.line, "kafka", supportedFunctionsHint)
	case slices.Contains(steps, "append"):
		w.identifiedErr = unsupportedWorkloadError(r.line, "list-append", supportedFunctionsHint)
	case f == "txn" || steps != nil:
		if w.txnLine == 0 {
			w.txnLine = r.line
			w.txnFunction = ":txn"
			w.txnWorkload = "transaction"
		}
		if f == "read" || f == "write" {
			w.txnFunction = ":" + f
			w.txnWorkload = "long-fork or multi-register"
		} else if slices.Contains(steps, "w") || slices.Contains(steps, "write") {
			w.txnWorkload = "rw-register"
		}
	case f == "add":
		if w.addLine == 0 {
			w.addLine = r.line
		}
	case isRead(d) && d.typ == keyword(":ok"):
		w.observeRead(r.line, value)
	case d.typ == keyword(":invoke"):
		s := shapeOf(value)
		if f == "cas" { // the [from to] pair of a cas is not part of the value
			s.depth--
		}
		w.writtenShape = w.writtenShape.union(s)
	}
	return w.identifiedErr != nil
}

func (w *workloadDetector) observeRead(line int, value any) {
	last := value
	if pair, _ := value.([]any); len(pair) == 2 && w.writtenShape.depth > 0 {
		last = pair[1] // strip the key from [key value]
	}
	_, number := last.(int64)
	w.anyReadIsNumber = w.anyReadIsNumber || number
	s := shapeOf(value)
	if !slices.ContainsFunc(w.readShapes, func(r firstReadOfShape) bool { return r.valueShape == s }) {
		w.readShapes = append(w.readShapes, firstReadOfShape{s, line, value})
	}
}

// supportedFunctionsHint is the part of an error message that lists the functions of the supported models.
const supportedFunctionsHint = "want :read, :write or :cas of registers, :append of lists, or :acquire and :release of a mutex"

// unsupportedError returns an error that names the unsupported workload, or nil if the history may fit model m.
func (w *workloadDetector) unsupportedError(m Model) error {
	i := slices.IndexFunc(w.readShapes, func(r firstReadOfShape) bool { return r.depth > w.writtenShape.depth })
	switch {
	case w.identifiedErr != nil:
		return w.identifiedErr
	case w.txnLine > 0:
		return unsupportedWorkloadError(w.txnLine, w.txnWorkload, fmt.Sprintf(useElleMessageFormat, w.txnFunction))
	case w.addLine > 0 && w.anyReadIsNumber:
		return unsupportedWorkloadError(w.addLine, "counter", ":f :add: "+supportedFunctionsHint)
	case w.addLine > 0 && i >= 0:
		return unsupportedWorkloadError(w.addLine, "set", ":f :add: "+supportedFunctionsHint)
	case w.addLine > 0:
		return unsupportedWorkloadError(w.addLine, "set or counter", ":f :add: "+supportedFunctionsHint)
	case i < 0 || (m == AppendList && !w.readShapes[i].hasSets && !w.readShapes[i].hasMaps):
		return nil
	}
	r := w.readShapes[i]
	name := "set"
	if r.hasMaps {
		name = "bank"
	}
	why := fmt.Sprintf("a read returns %s, and no operation writes such a collection",
		abbreviate([]byte(formatEDN(r.value))))
	return unsupportedWorkloadError(r.line, name+" or similar", why)
}

func unsupportedWorkloadError(line int, name, why string) error {
	err := fmt.Errorf("this is a history of a %s workload, which brownout does not model: %s", name, why)
	if Model(name).hasDedicatedCheck() {
		err = fmt.Errorf("this is a history of a %s workload: use --model %[1]s", name)
	} else if Model(name).IsBrownoutWorkload() {
		err = fmt.Errorf("this is a history of a %s workload from Jepsen, which brownout does not model: "+
			"model %[1]s needs format brownout", name)
	}
	return &history.LineError{Line: line, Err: err}
}

// txnStepFunctions returns the function of each step of a transaction such as [[:append 5 1] [:r 5 nil]]. It returns
// nil if v is not a transaction.
func txnStepFunctions(v any) (functions []string) {
	steps, _ := v.([]any)
	for _, step := range steps {
		step, _ := step.([]any)
		if len(step) == 0 {
			return nil
		}
		f := keywordName(step[0])
		keyed := len(step) == 3 && slices.Contains([]string{"r", "w", "read", "write", "append", "send"}, f)
		if !keyed && f != "poll" {
			return nil
		}
		functions = append(functions, f)
	}
	return functions
}

// keywordName returns the name of a keyword, or of the equivalent JSON string, without the leading colon.
func keywordName(v any) string {
	switch v := v.(type) {
	case keyword:
		return string(v[1:])
	case ednString:
		return strings.TrimPrefix(string(v), ":")
	}
	return ""
}
