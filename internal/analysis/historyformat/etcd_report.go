package historyformat

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"brownout/internal/escape/textfile"
	"brownout/internal/history"
)

// etcd's robustness tests write each client's requests and responses as a sequence of JSON objects. The types below
// declare every known field of those objects, including fields that are not checked, so that an undeclared field can be
// rejected as having an unknown meaning.

type etcdOp struct {
	ClientID *int `json:"ClientId"`
	Input    *etcdRequest
	Output   *etcdResponse
	Call     *int64
	Return   *int64
	line     int
}

type etcdRequest struct {
	Type  string
	Range *etcdRange
	Txn   *struct {
		Conditions          []etcdCondition
		OperationsOnSuccess []etcdStep
		OperationsOnFailure []etcdStep
	}
	LeaseGrant, LeaseRevoke *struct{ LeaseID int64 }
	Compact                 *struct{ Revision int64 }
}

// An etcdCondition compares either a key's version or the revision of its last change. Both are 0 for an absent key.
type etcdCondition struct {
	Key              string
	ExpectedRevision int64
	ExpectedVersion  int64
}

type etcdRange struct {
	Start, End          string
	Limit, Revision     int64
	KeysOnly, CountOnly bool
}

type etcdStep struct {
	Type  string
	Range etcdRange
	Put   struct {
		Key     string
		Value   etcdValue
		LeaseID int64
	}
	Delete struct{ Key string }
}

// These are the values of etcdStep.Type.
const (
	rangeStepType  = "range-operation"
	putStepType    = "put-operation"
	deleteStepType = "delete-operation"
)

type etcdResponse struct {
	Txn *struct {
		Failure bool
		Results []etcdResult
	}
	Range       *etcdResult
	LeaseGrant  *struct{ LeaseID int64 }
	Revision    int64
	Error       string // if set, the outcome of the request is unknown
	ClientError string // if set, etcd rejected the request

	PartialResponse   bool // set if the write took effect, but the client got no response
	Persisted         bool // replaces PartialResponse in newer reports
	PersistedRevision int64

	Member    json.RawMessage `json:"member-id"`
	OldMember json.RawMessage `json:"MemberID"`
}

type etcdResult struct {
	KVs []struct {
		Key                  string
		Value                etcdValue
		ModRevision, Version int64
	}
	Count   int64
	Deleted int64
}

// An etcdValue holds a value or, if the value is long, its hash.
type etcdValue struct {
	Value string
	Hash  uint32
}

// minHashedLength is the length in bytes at or above which a report holds a value's FNV-1a hash instead of the value.
// The puts of a transaction are the exception: they hold the whole value, which is hashed here so that it matches the
// reads.
const minHashedLength = 20

// canonicalText returns the value in the form in which values are compared: the value itself, or "hash N" if it is
// long.
func (v etcdValue) canonicalText() *string {
	if v.Hash == 0 && len(v.Value) >= minHashedLength {
		h := fnv.New32a()
		_, _ = h.Write([]byte(v.Value)) // cannot fail
		v.Hash = h.Sum32()
	}
	if v.Hash != 0 {
		v.Value = fmt.Sprintf("hash %d", v.Hash)
	}
	return &v.Value
}

// A lineTracker is a reader that records the offset of each newline, so that offsets can be mapped to line numbers.
type lineTracker struct {
	r              io.Reader
	bytesRead      int64
	newlineOffsets []int64
}

func (t *lineTracker) Read(b []byte) (int, error) {
	got, err := t.r.Read(b)
	for i, c := range b[:got] {
		if c == '\n' {
			t.newlineOffsets = append(t.newlineOffsets, t.bytesRead+int64(i))
		}
	}
	t.bytesRead += int64(got)
	return got, err
}

func (t *lineTracker) line(offset int64) int {
	return 1 + sort.Search(len(t.newlineOffsets), func(i int) bool { return t.newlineOffsets[i] >= offset })
}

// decodeEtcd reads the operations of a report.
func decodeEtcd(r io.Reader) (ops []etcdOp, err error) {
	lines := &lineTracker{r: r}
	for d := json.NewDecoder(lines); ; {
		d.More() // skips the white space before the next object
		op := etcdOp{line: lines.line(d.InputOffset())}
		var text json.RawMessage
		err := d.Decode(&text)
		if err == io.EOF {
			return ops, nil
		}
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the file ends in the middle of this operation")
		}
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			op.line = max(op.line, lines.line(syntax.Offset))
		}
		if err == nil {
			err = op.decode(text)
		}
		if err != nil {
			return nil, &history.LineError{Line: op.line, Err: err}
		}
		ops = append(ops, op)
	}
}

func (o *etcdOp) decode(text []byte) error {
	if !utf8.Valid(text) { // encoding/json would replace the bytes, and two keys could become one
		return errors.New("text is not UTF-8: " + textfile.Remedy)
	}

	err := json.Unmarshal(text, o)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s: a %s, want %s", wrong.Field, wrong.Value, wrong.Type.Kind())
	}
	if err != nil {
		return err
	}
	if err := o.validate(); err != nil {
		return err
	}
	return rejectUnknownFields(text)
}

// rejectUnknownFields returns an error if a request or a response has a non-zero field that the types in this file
// lack. Such a field can change the meaning of other fields, as KeysOnly does for a value. Fields outside Input and
// Output are ignored: they belong to porcupine, which checks only those two.
func rejectUnknownFields(text []byte) error {
	var fields struct{ Input, Output any }
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&fields); err != nil {
		return err
	}
	dropZeros(fields.Input)
	dropZeros(fields.Output)
	text, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	d = json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(new(etcdOp)); err != nil {
		return fmt.Errorf("%s: the field may change what the operation means, so the report is not judged "+
			"(brownout reads the reports of etcd 3.6 and 3.7)", strings.TrimPrefix(err.Error(), "json: "))
	}
	return nil
}

// dropZeros removes the fields that have their zero value from decoded JSON, and reports whether v is zero.
func dropZeros(v any) (zero bool) {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, field any) bool { return dropZeros(field) })
		return len(v) == 0
	case []any:
		for _, item := range v {
			dropZeros(item)
		}
		return len(v) == 0
	}
	return v == nil || v == false || v == "" || v == json.Number("0")
}

func (o *etcdOp) validate() error {
	for _, field := range []struct {
		name    string
		present bool
	}{
		{"ClientId", o.ClientID != nil},
		{"Input", o.Input != nil},
		{"Call", o.Call != nil},
		{"Output", o.Output != nil},
		{"Return", o.Return != nil},
	} {
		if !field.present {
			return fmt.Errorf("%s is missing", field.name)
		}
	}
	if *o.ClientID < 0 || *o.ClientID > math.MaxInt32 {
		return fmt.Errorf("client (ClientId %d): want a number from 0", *o.ClientID)
	}
	if *o.Call < 0 || *o.Return < *o.Call {
		return fmt.Errorf("times (Call %d, Return %d): want ns from the start, in this order", *o.Call, *o.Return)
	}
	in := o.Input
	out := o.Output
	switch in.Type {
	case "range":
		if in.Range == nil || (o.hasResponse() && out.Range == nil) {
			return errors.New("a range without its Range: want one in Input and, without an Error, in Output")
		}
	case "txn":
		if in.Txn == nil || (o.hasResponse() && (out.Txn == nil || len(out.Txn.Results) != len(o.steps()))) {
			return errors.New("a txn without its Txn, or without a result for each operation")
		}
		for _, s := range o.steps() {
			if s.Type != rangeStepType && s.Type != putStepType && s.Type != deleteStepType {
				return fmt.Errorf("the Type is %q: want %s, %s or %s", s.Type, rangeStepType, putStepType,
					deleteStepType)
			}
		}
	case "leaseRevoke":
		if in.LeaseRevoke == nil {
			return errors.New("a leaseRevoke deletes the keys of its lease: want LeaseRevoke with the LeaseID")
		}
	case "defragment", "compact", "leaseGrant": // these requests change no key
	default:
		return fmt.Errorf("the Type is %q: want range, txn, leaseGrant, leaseRevoke, defragment or compact", in.Type)
	}
	return nil
}

// wasRejected reports whether the request certainly had no effect.
func (o *etcdOp) wasRejected() bool { return o.Output.ClientError != "" }

// hasResponse reports whether the client received the result of its request.
func (o *etcdOp) hasResponse() bool {
	return o.Output.Error == "" && !o.Output.PartialResponse && !o.Output.Persisted && !o.wasRejected()
}

// steps returns the steps of a request that were executed, or may have been. A range request is one step.
func (o *etcdOp) steps() []etcdStep {
	switch t := o.Input.Txn; {
	case o.wasRejected():
		return nil
	case o.Input.Type == "range":
		return []etcdStep{{Type: rangeStepType, Range: *o.Input.Range}}
	case o.Input.Type != "txn":
		return nil
	case !o.hasResponse():
		return slices.Concat(t.OperationsOnSuccess, t.OperationsOnFailure)
	case o.Output.Txn.Failure:
		return t.OperationsOnFailure
	default:
		return t.OperationsOnSuccess
	}
}

// result returns the result of the step with the given index, or nil if the request got no response.
func (o *etcdOp) result(step int) *etcdResult {
	switch {
	case !o.hasResponse():
		return nil
	case o.Input.Type == "range":
		return o.Output.Range
	}
	return &o.Output.Txn.Results[step]
}
