// Package historyformat reads operation histories that other tools recorded, such as Jepsen and etcd's robustness
// tests.
//
// [FormatsHelp] documents each format, and the help of brownout check prints it. All readers process their input as a
// stream. They reject input that they do not understand, with its line number, because guessing at a history could give
// any verdict.
package historyformat

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"brownout/internal/history"
	"brownout/internal/quantity"
)

// A Format is a history file format.
type Format string

// These are the supported history formats.
const (
	Brownout  Format = "brownout"
	JepsenLog Format = "jepsen-log"
	KVLog     Format = "kv-log"
	EDN       Format = "edn"
	Etcd      Format = "etcd"

	JepsenJSON Format = "jepsen-json"
)

// Formats lists all supported formats.
var Formats = []Format{Brownout, JepsenLog, KVLog, EDN, JepsenJSON, Etcd}

// A Model is the data type that the operations act on.
type Model string

// These models are checked for linearizability, all as maps of strings: a register is a map with one key, a list is a
// string of its elements, and a mutex is a register that is either free or held.
const (
	KV          Model = "kv"
	CASRegister Model = "cas-register"
	AppendList  Model = "append-list"
	Mutex       Model = "mutex"
)

// These models need a history in brownout's own format. Each uses the checks of brownout's workload with the same name.
const (
	Watch         Model = "watch"
	Lease         Model = "lease"
	MessageStream Model = "stream"
	Queue         Model = "queue"
)

// IsBrownoutWorkload reports whether m uses the checks of one of brownout's workloads, and so needs a history in
// brownout's own format.
func (m Model) IsBrownoutWorkload() bool {
	return m == Watch || m == Lease || m == MessageStream || m == Queue
}

// Models lists all supported models.
var Models = []Model{
	KV, CASRegister, AppendList, Mutex, ListAppend, Bank, Set, Counter, Watch, Lease,
	MessageStream, Queue,
}

// FormatsHelp documents the formats and models; docs/reference/histories.md has an example of each format.
const FormatsHelp = `Formats (--format; detected from the start of the file; gzip and UTF-16 are
decoded):

  brownout    JSON objects, as those of history.jsonl, or a run's history.bin.
              ok: completed; fail: certainly did not happen; unknown: may have
              taken effect, at that time or later. Times are call_ns and
              return_ns. All keys start absent. This is a put, all on one line:
              {"op":1,"client":4,"key":"k","kind":"put","value":"a",
               "outcome":"ok","due_ns":5,"call_ns":5,"return_ns":9,"node":"n1"}
              "append" needs a value, too; for "delete" it is optional. An ok
              "get" has the "result", null if the key was absent; a "cas" has
              "expect" and "value" and, if ok, the "result" that it found and
              "swapped", true or false.
  edn         history.edn of Jepsen and Knossos: maps of :process, :type, :f and
              :value, with or without [ ] around them. :ok completed; :fail
              certainly did not happen; :info, or no completion, is unknown.
  jepsen-json The same events as JSON objects, in a list or one on each line.
  jepsen-log  jepsen.log, a test's console, or history.txt. Lines without an
              operation are skipped. Text after the value is the error.
  kv-log      porcupine's key-value logs: EDN maps with :key and :f :get, :put
              or :append of strings. An absent key reads as "".
  etcd        operations.json of etcd's robustness tests, or the directory of a
              report, whose clients are judged together, key by key. Reads of
              old revisions, the revisions themselves and watches are not
              judged.

In Jepsen's formats, events happened in the order in which they are written,
whatever :time says.

Models (--model; by default chosen by the first operations of the file):

  cas-register  :read :write :cas on one register. It starts as --init, or else
                as nil or 0, whichever the history shows first.
  kv            The same by key, from :key or [key value]; starts absent, which
                reads as nil. The values of both may be [version value]. :append
                concatenates strings.
  append-list   :append :read, of one list or, as kv, by key; starts empty,
                which may read as nil.
  mutex         :acquire :release; starts free.
  list-append   Transactions of [:append key value] and [:r key list], or those
                of the txn workload. They are checked for the level of
                --isolation; the default is serializable.
  bank          :transfer :read. Every read has the same total, or that of
                --init, and no negative balance.
  set           :add :read. The last read has every acknowledged element; no
                read has an unexpected one.
  counter       :add :read. A read lies between the acknowledged and the
                attempted adds.
  watch, lease, stream, queue
                The operations and checks of these workloads, in format brownout
                only.

Format brownout has every model but mutex, bank, set and counter; kv-log and
etcd are kv. Jepsen's other workloads (rw-register, long-fork, queue, kafka,
...) are recognised but not checked.

Malformed files get no verdict, and the error names the line: an unknown
keyword, a missing field, a completion without an invocation, two concurrent
operations of one client, or a reply that does not match its request. In format
brownout a client needs a new number after an operation with an unknown outcome.`

// Options choose how to read a history. Zero values are detected from the file.
type Options struct {
	Format Format
	Model  Model
	// InitialValue is the register's initial value in the format's syntax, or "nil" for none. For model bank, it is the
	// total of all accounts.
	InitialValue *string

	Isolation             history.Isolation // the level at which list-append is checked; the default is serializable
	AllowNegativeBalances bool              // allows negative balances in model bank

	// These apply to the registers of Jepsen's formats.
	IgnoreNilReads      bool // a read of nil stands for a result that was not recorded
	FailedCASMismatches bool // a cas that failed without an error did not find the expected value
}

// A History is a parsed history.
type History struct {
	Format     Format
	Model      Model
	Ops        []history.Op
	Lines      []int // line of each operation's invocation
	Untimed    bool  // whether Call and Return are line numbers instead of nanoseconds
	DroppedOps int   // the number of operations left out of Ops because they do not constrain the state

	DedicatedCheck *DedicatedCheck // the model's dedicated check; set instead of Ops if the model is not checked for linearizability

	DroppedNilReads         int // the number of dropped reads of nil; see [Options.IgnoreNilReads]
	DroppedOldRevisionReads int // the number of dropped reads of old etcd revisions

	InitialValue string // of a cas-register in one of Jepsen's formats, such as "0" or "nil"; otherwise ""
	// FirstUnwrittenValue is the first value that an operation found in such a register before any client had sent a
	// write of it, or "". Only the initial value can explain that.
	FirstUnwrittenValue string

	failedCASMismatches bool // see [Options]

	modelGuessed bool // whether Model was inferred from the events instead of chosen by the user
	keyedLists   bool // whether the values of an append-list history have the form [key value]
	hasVersions  bool // whether register values have the form [version value]
	// wasWrite holds, by operation ID, the original kind of each operation whose kind applyVersions may have changed:
	// true for a write, false for a compare-and-swap.
	wasWrite map[int64]bool
	// opNames holds, by operation ID, the display names of operations that are part of a larger request or whose client
	// was renumbered.
	opNames        map[int64]string
	ignoreNilReads bool                  // whether reads that return nil are dropped as revealing nothing about the state
	linePositions  history.LinePositions // gives the line numbers when Lines is empty
}

// Line returns the line number in the file of the operation with index i.
func (h *History) Line(i int) int {
	if i < len(h.Lines) {
		return h.Lines[i]
	}
	return h.linePositions.Line(i)
}

// Name returns the name of an operation and its client, in the terms that the file uses.
func (h *History) Name(o *history.Op) string {
	if name, ok := h.opNames[o.ID]; ok {
		return name
	}
	w := h.terminology()
	if write, ok := h.wasWrite[o.ID]; ok { // use the kind in the file, which applyVersions may have changed
		kind := history.CAS
		if write {
			kind = history.Put
		}
		return w.Client(o.Client) + "'s " + jepsenFunctions[kind]
	}
	return w.Client(o.Client) + "'s " + w.Kind(o)
}

// Value formats a value in the file's syntax. whole is true if v is the entire content of a key, and false if it is a
// written value.
func (h *History) Value(v *string, whole bool) string { return h.terminology().Value(v, whole) }

func (h *History) terminology() Terminology { return Terminology{h.Format, h.Model} }

// Read reads a history. Malformed input returns a [*history.LineError].
func Read(r io.Reader, opt Options) (History, error) {
	var ops []history.Op
	h, err := ReadStreaming(r, opt, func(o *history.Op) {
		kept := o.Clone()
		kept.Data = history.Data(strings.Clone(string(o.Data)))
		ops = append(ops, kept)
	})
	h.Ops = ops
	return h, err
}

// ReadStreaming is like [Read], but passes each operation to take instead of collecting them in Ops, because there may
// be millions. take must not retain its argument.
func ReadStreaming(r io.Reader, opt Options, take func(*history.Op)) (History, error) {
	br, size, err := decodeInput(r)
	if err != nil {
		return History{}, err
	}
	if opt.Format == "" {
		if opt.Format, err = detectFormat(br); err != nil {
			return History{}, err
		}
	}
	if opt.Format == Brownout || opt.Format == JepsenLog {
		if err := rejectCROnly(br); err != nil {
			return History{}, err
		}
	}
	if opt.Format == Brownout || opt.Format == Etcd {
		head, err := peekHead(br)
		if err != nil {
			return History{}, err
		}
		head = bytes.TrimLeft(head, " \t\r\n")
		if isJSONList(head) || (opt.Format == Brownout && !isOneObjectPerLine(head)) {
			br = bufio.NewReaderSize(&jsonFlattener{br: br}, br.Size())
			size = 0
		}
	}
	h := History{Format: opt.Format, Model: opt.Model}
	switch opt.Format {
	case Brownout:
		if opt.InitialValue != nil && *opt.InitialValue != "nil" {
			return History{}, errors.New("--init: in a history of format brownout all keys start absent")
		}
		h.Model = cmp.Or(h.Model, KV)
		err = readBrownout(br, size, &h, take)
		return h, err
	case KVLog, Etcd:
		h.Model = cmp.Or(h.Model, KV)
		err = requireModel(h, KV)
	case EDN, JepsenJSON, JepsenLog:
		if h.Model.IsBrownoutWorkload() {
			err = fmt.Errorf("model %q needs format brownout, but the file has format %s", h.Model, h.Format)
		}
	default:
		err = fmt.Errorf("format %q: want %s", opt.Format, quantity.List(Formats, "or"))
	}
	if err != nil {
		return History{}, err
	}
	if err := readEvents(br, &h, opt, take); err != nil {
		return History{}, err
	}
	return h, nil
}

// readEvents reads a history in the format of another tool.
func readEvents(br *bufio.Reader, h *History, opt Options, take func(*history.Op)) (err error) {
	b := newHistoryBuilder(h)
	defer func() { err = cmp.Or(err, b.ops.older.Close()) }()

	jepsen := &jepsenReader{b: b, opt: opt}
	switch opt.Format {
	case Etcd:
		if err = b.addInitialState(opt.InitialValue); err == nil {
			err = readEtcd(br, b)
		}
	case JepsenLog:
		err = jepsen.read(readLogEvents(br))
	default:
		head, _ := peekHead(br) // a read error is ignored here, because it recurs when the file is parsed
		err = jepsen.read(readEDNEvents(br, isJSON(head), &jepsen.scanner))
	}

	if err == nil && h.DedicatedCheck == nil {
		b.finish(opt.InitialValue, take)
	}
	return err
}

func requireModel(h History, m Model) error {
	if h.Model != m {
		return fmt.Errorf("model %q: a %s has model %s", h.Model, h.Format, m)
	}
	return nil
}

// ParseModel parses a model's name.
func ParseModel(s string) (Model, error) { return parseName(s, Models, "model") }

// ParseFormat parses a format's name.
func ParseFormat(s string) (Format, error) { return parseName(s, Formats, "format") }

func parseName[T ~string](s string, all []T, what string) (T, error) {
	for _, t := range all {
		if string(t) == s || s == "" {
			return T(s), nil
		}
	}
	return "", fmt.Errorf("%s %q: want %s", what, s, quantity.List(all, "or"))
}

// detectFormat infers the format from the beginning of the file without consuming any input.
func detectFormat(br *bufio.Reader) (Format, error) {
	head, err := peekHead(br)
	if err != nil {
		return "", err
	}
	rest := head
	for {
		rest = bytes.TrimLeft(rest, " \t\r\n,")
		if !bytes.HasPrefix(rest, []byte(";")) {
			break
		}
		_, rest, _ = bytes.Cut(rest, []byte("\n"))
	}
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	var form logLineStyle
	bareOp, _ := form.parseOperation(string(line))
	_, byLogger := cutLoggerPrefix(string(head))
	json := isJSON(rest)
	number := 1 + bytes.Count(head[:len(head)-len(rest)], []byte("\n"))
	switch {
	case history.IsSpool(head):
		return Brownout, nil
	case len(rest) == 0:
		return Brownout, nil // an empty file is an empty history in every format
	case json && bytes.Contains(line, []byte(`"logger_name"`)):
		return JepsenLog, nil
	case json && jepsenFieldPattern().Match(head):
		if isKVLog(head) {
			return KVLog, nil
		}
		return JepsenJSON, nil
	case json && etcdFieldPattern().Match(head):
		return Etcd, nil
	case json && etcdWatchFieldPattern().Match(head):
		return "", errors.New("these are the watches of an etcd robustness report, which are not judged: " +
			"pass the report's directory")
	case json:
		return Brownout, nil
	case bytes.IndexByte([]byte("{[("), line[0]) >= 0, line[0] == '#' && !bytes.HasPrefix(line, []byte("# ")):
		if isKVLog(head) {
			return KVLog, nil
		}
		return EDN, nil
	case bareOp != nil || byLogger || bytes.Contains(line, []byte("jepsen.")) || logLevelPattern().Match(line):
		return JepsenLog, nil
	}
	return "", &history.LineError{
		Line: number,
		Err: fmt.Errorf("%q is not the start of a known history format: want %s", abbreviate(line),
			quantity.List(Formats, "or")),
	}
}

// isJSON reports whether a file begins with a JSON object or with a list of JSON objects.
func isJSON(head []byte) bool {
	head, _ = bytes.CutPrefix(bytes.TrimSpace(head), []byte("["))
	head, object := bytes.CutPrefix(bytes.TrimSpace(head), []byte("{"))
	return object && bytes.HasPrefix(bytes.TrimSpace(head), []byte(`"`))
}

// isKVLog reports whether an EDN history has string keys and values, as porcupine's key-value logs do.
func isKVLog(head []byte) bool {
	sawOp := false
	for r, err := range readEDNEvents(bufio.NewReader(bytes.NewReader(head)), isJSON(head), nil) {
		d := r.fields
		if err != nil || d == nil { // the error is reported when the file is parsed
			break
		}
		_, key := d.key.(ednString)
		_, value := d.value.(ednString)
		if !key || !slices.Contains([]any{keyword(":get"), keyword(":put"), keyword(":append")}, d.function) ||
			(!value && d.value != nil) {
			return false
		}
		sawOp = true
		if value {
			break
		}
	}
	return sawOp
}

var logLevelPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:.*\s)?(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\s`) })

// etcdFieldPattern matches a field that every object of an etcd report has. It cannot match a history in brownout's own
// format, where quotes inside strings are escaped.
var etcdFieldPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"ClientI[dD]"\s*:`) })

// etcdWatchFieldPattern matches a field that every object in the watch.json of an etcd report has.
var etcdWatchFieldPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"WithProgressNotify"\s*:`) })

// abbreviate truncates b to 40 bytes for use in an error message.
func abbreviate(b []byte) string {
	if len(b) > 40 {
		return string(b[:40]) + "…"
	}
	return string(b)
}

// kindsByModel lists, separated by spaces, the kinds of operation that each model allows.
var kindsByModel = map[Model]string{
	KV: "get put cas append delete", CASRegister: "get put cas",
	AppendList: "get append",
}

func readBrownout(r *bufio.Reader, size int64, h *History, take func(*history.Op)) error {
	allowedKinds, ok := kindsByModel[h.Model]
	if !ok && !h.Model.IsBrownoutWorkload() && h.Model != ListAppend {
		return fmt.Errorf("model %q: a history of format brownout has model kv, cas-register, append-list, "+
			"list-append, watch, lease, stream or queue", h.Model)
	}
	n := 0
	firstInvalid := -1
	kind := history.Kind("")
	checkKind := func(op *history.Op) {
		if firstInvalid < 0 && ok && h.Model != KV && !strings.Contains(allowedKinds, string(op.Kind)) {
			firstInvalid = n
			kind = op.Kind
		}
		n++
	}
	var err error
	h.linePositions, err = history.ReadEach(r, size, func(op *history.Op) { checkKind(op); take(op) })
	if err == nil && firstInvalid >= 0 {
		err = &history.LineError{
			Line: h.Line(firstInvalid),
			Err: fmt.Errorf("kind %q is not in model %s: want %s", kind, h.Model,
				quantity.List(strings.Fields(allowedKinds), "or")),
		}
	}
	return err
}
