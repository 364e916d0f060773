package foreign

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"brownout/internal/history"
)

// A report of etcd's robustness tests is judged key by key: the conditions and steps of a transaction
// count as operations of their own, at the same time. Each follows from what etcd answered, so a
// correct etcd is never accused. Revisions only serve to find out which value is meant.

// An etcdVersion is a key at a revision that changed it.
type etcdVersion struct {
	key string
	rev int64
}

type etcdReader struct {
	b      *builder
	ops    []etcdOp
	keys   []string                // all that are named, sorted
	values map[etcdVersion]*string // as far as an answer has them
	seenAt map[[2]string]int64     // the revision of a key's value, as far as a read has it
	puts   map[[2]string]int       // how often a value is written to a key
	writes map[string][]etcdWrite  // by key: puts, and deletes that found it
	leased map[int64][]etcdWrite   // puts, by their lease
	grants map[int64]int           // how often a lease was granted
	client map[int]int             // the present numbers of clients that went on after an unknown outcome
	next   int                     // the next free number
}

func readEtcd(r io.Reader, b *builder) error {
	ops, err := decodeEtcd(r)
	if err != nil {
		return err
	}
	e := &etcdReader{
		b: b, ops: ops, values: map[etcdVersion]*string{}, seenAt: map[[2]string]int64{}, puts: map[[2]string]int{},
		writes: map[string][]etcdWrite{}, leased: map[int64][]etcdWrite{}, grants: map[int64]int{},
		client: map[int]int{},
	}
	b.h.names = map[int64]string{}
	e.learn()
	if err := e.complete(); err != nil {
		return err
	}
	for i := range e.ops {
		e.take(&e.ops[i])
	}
	return nil
}

// learn collects what is asked for by its revision, by its lease or by its place among other keys.
func (e *etcdReader) learn() {
	keys := map[string]bool{}
	for i := range e.ops {
		o := &e.ops[i]
		e.next = max(e.next, *o.ClientID+1)
		if o.Input.Type == "leaseGrant" && o.Input.LeaseGrant != nil {
			e.grants[o.Input.LeaseGrant.LeaseID]++
		}
		for n, s := range o.steps() {
			switch found := o.result(n); {
			case s.Type == deleteStep:
				if found != nil && found.Deleted > 0 {
					e.writes[s.Delete.Key] = append(e.writes[s.Delete.Key], etcdWrite{o, s.Delete.Key, nil})
				}
			case s.Type == putKeyStep:
				keys[s.Put.Key] = true
				e.learnPut(etcdWrite{o, s.Put.Key, s.Put.Value.text()}, s.Put.LeaseID)
			case found != nil:
				for _, kv := range found.KVs {
					keys[kv.Key] = true
					if at := (etcdVersion{kv.Key, kv.ModRevision}); !s.Range.KeysOnly && at.rev > 0 {
						e.values[at] = cmp.Or(e.values[at], kv.Value.text()) // a put knows better
						e.seenAt[[2]string{kv.Key, *kv.Value.text()}] = at.rev
					}
				}
				if s.Range.End == "" {
					keys[s.Range.Start] = true
				}
			}
		}
	}
	e.keys = slices.Sorted(maps.Keys(keys))
}

func (e *etcdReader) learnPut(w etcdWrite, lease int64) {
	e.puts[[2]string{w.key, *w.value}]++
	e.writes[w.key] = append(e.writes[w.key], w)
	if lease != 0 {
		e.leased[lease] = append(e.leased[lease], w)
	}
	if rev := w.op.Output.Revision; w.op.answered() && rev > 0 {
		e.values[etcdVersion{w.key, rev}] = w.value
	}
}

// complete refuses a report that lacks the writes which its reads found, as they would seem to be made
// up: the file of one client alone, or a report of a database that was not empty at the start.
func (e *etcdReader) complete() error {
	// the revision before the first operation, at most
	alone := true
	start := int64(math.MaxInt64)
	for i := range e.ops {
		o := &e.ops[i]
		// The tests give a client another number only after an error.
		alone = alone && (i == 0 || *o.ClientID == *e.ops[i-1].ClientID || !e.ops[i-1].answered())
		if rev := o.Output.Revision; o.answered() && rev > 0 {
			if slices.ContainsFunc(o.steps(), func(s etcdStep) bool { return s.Type != rangeStep }) {
				rev--
			}
			start = min(start, rev)
		}
	}
	for i := range e.ops {
		o := &e.ops[i]
		for n, s := range o.steps() {
			if s.Type != rangeStep || !o.answered() {
				continue
			}
			for _, kv := range o.result(n).KVs {
				written := e.puts[[2]string{kv.Key, *kv.Value.text()}] > 0
				if s.Range.KeysOnly {
					written = slices.ContainsFunc(e.writes[kv.Key], func(w etcdWrite) bool { return w.value != nil })
				}
				var why string
				switch {
				case written:
					continue
				case alone:
					why = "all operations are from one client: want the report's directory, " +
						"with the files of all clients"
				case kv.ModRevision > 1 && kv.ModRevision <= start && start < math.MaxInt64:
					why = "it predates all operations: want the report of a database that was empty at the start"
				default:
					continue
				}
				err := fmt.Errorf("key %q has a value that no operation here wrote, and %s", kv.Key, why)
				return &history.LineError{Line: o.line, Err: err}
			}
		}
	}
	return nil
}

// A keyOp is what a request says about one key.
type keyOp struct {
	history.Op
	name string // in explanations, if the kind is not what the client asked
}

// isNot is the observation that a key did not have a value; with nil, that the key existed. The checker
// knows this as a cas that was refused.
func isNot(key string, value *string, name string) keyOp {
	return keyOp{history.Op{Kind: history.CAS, Key: key, Expect: value, Value: new(string), Blind: true}, name}
}

func get(key string, found *string, name string) keyOp {
	return keyOp{history.Op{Kind: history.Get, Key: key, Result: found}, name}
}

// take makes operations by key of one of etcd's.
func (e *etcdReader) take(o *etcdOp) {
	ops, swapped := e.conditions(o)
	if o.Input.Type == "leaseRevoke" && !o.refused() {
		ops = e.revoke(o)
	}
	for n, s := range o.steps() {
		switch found := o.result(n); {
		case s.Type == putKeyStep && !swapped:
			ops = append(ops, keyOp{Op: history.Op{Kind: history.Put, Key: s.Put.Key, Value: s.Put.Value.text()}})
		case s.Type == deleteStep && found != nil && found.Deleted == 0:
			ops = append(ops, get(s.Delete.Key, nil, "delete"))
		case s.Type == deleteStep:
			ops = append(ops, keyOp{Op: history.Op{Kind: history.Delete, Key: s.Delete.Key}})
			if found != nil {
				ops = append(ops, isNot(s.Delete.Key, nil, "delete of an existing key"))
			}
		case s.Type != rangeStep || found == nil:
		case s.Range.Revision > 0:
			e.b.h.Dropped++
			e.b.h.OldReads++
		default:
			ops = append(ops, e.reads(&s.Range, found)...)
		}
	}
	for i := range ops {
		e.add(o, ops[i], i == 0)
	}
}

// add notes an operation; of several at once, each but the first is a client's of its own.
func (e *etcdReader) add(o *etcdOp, op keyOp, first bool) {
	op.Outcome = cmp.Or(op.Outcome, history.OK)
	op.Call = *o.Call
	op.Return = *o.Return
	if !o.answered() {
		op.Outcome = history.Unknown
		op.Error = o.Output.Error
	}
	n, renamed := e.client[*o.ClientID]
	if !renamed {
		n = *o.ClientID
	}
	if !first {
		n = e.next
		e.next++
	} else if op.Outcome == history.Unknown {
		e.client[*o.ClientID] = e.next
		e.next++
	}
	op.Client = n
	e.b.add(op.Op, o.line)
	if h := e.b.h; op.name != "" || n != *o.ClientID {
		h.names[h.Ops[len(h.Ops)-1].ID] = fmt.Sprintf("client %d's %s", *o.ClientID, cmp.Or(op.name, string(op.Kind)))
	}
}

// at is the observation that a key had a revision: its value then, or else that it existed.
func (e *etcdReader) at(key string, rev int64, name string) keyOp {
	if value, known := e.values[etcdVersion{key, rev}]; known {
		return get(key, value, name)
	}
	return isNot(key, nil, name)
}

// reads are what a range found: each key that it names, and the absence of those between them.
func (e *etcdReader) reads(r *etcdRange, found *etcdResult) (ops []keyOp) {
	if r.CountOnly && found.Count > 0 {
		if r.End != "" {
			return nil // a count does not say which keys exist
		}
		return []keyOp{isNot(r.Start, nil, "count")}
	}
	there := map[string]keyOp{}
	last := "" // of the keys that the answer had room for
	for _, kv := range found.KVs {
		there[kv.Key] = get(kv.Key, kv.Value.text(), "")
		if r.KeysOnly {
			there[kv.Key] = e.at(kv.Key, kv.ModRevision, "keys-only range")
		}
		last = max(last, kv.Key)
	}
	keys := []string{r.Start}
	if r.End != "" {
		from, _ := slices.BinarySearch(e.keys, r.Start)
		to, _ := slices.BinarySearch(e.keys, r.End)
		if r.End == "\x00" { // all from the start on
			to = len(e.keys)
		}
		if n := int64(len(found.KVs)); r.Limit > 0 && n >= r.Limit && found.Count != n {
			to, _ = slices.BinarySearch(e.keys, last+"\x00")
		}
		keys = e.keys[from:max(from, to)]
	}
	for _, k := range keys {
		op, ok := there[k]
		if !ok {
			op = get(k, nil, "")
		}
		ops = append(ops, op)
	}
	return ops
}

// conditions are what follows from the branch that a transaction took. If it put the one key that it
// compared, swapped is true: the result is a cas, which includes the put.
func (e *etcdReader) conditions(o *etcdOp) (ops []keyOp, swapped bool) {
	t := o.Input.Txn
	if o.Input.Type != "txn" || !o.answered() {
		return nil, false
	}
	for _, c := range t.Conditions {
		switch {
		case c.ExpectedVersion > 0:
			ops = append(ops, isNot(c.Key, nil, "condition"))
		case c.ExpectedRevision == 0:
			ops = append(ops, get(c.Key, nil, "condition"))
		default:
			ops = append(ops, e.at(c.Key, c.ExpectedRevision, "condition"))
		}
	}
	failed := o.Output.Txn.Failure
	if len(ops) != 1 || ops[0].Kind != history.Get {
		if failed { // which condition failed, or which value it meant, is unknown
			return nil, false
		}
		return ops, false
	}
	key := ops[0].Key
	expect := ops[0].Result
	cas := isNot(key, expect, "failed condition")
	then := t.OperationsOnSuccess
	puts := len(then) == 1 && then[0].Type == putKeyStep && then[0].Put.Key == key
	if puts {
		cas.Value = then[0].Put.Value.text()
		cas.name = ""
	}
	switch {
	case failed && expect != nil && e.puts[[2]string{key, *expect}] != 1:
		return nil, false // the same value may have been there, written again
	case failed:
		return []keyOp{cas}, false
	case puts:
		cas.Blind = false
		cas.Swapped = true
		cas.Result = expect
		return []keyOp{cas}, true
	}
	return ops, false
}
