package historyformat

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"brownout/internal/history"
)

// A report of etcd's robustness tests is checked key by key: the conditions and the steps of a transaction become
// separate, concurrent operations. Each of these operations follows from etcd's response, so a correct etcd never fails
// the check. Revisions are used only to find out which value a request refers to.

// A keyAtRevision identifies a key at a revision that changed the key.
type keyAtRevision struct {
	key string
	rev int64
}

// An etcdReader converts the requests of an etcd report to single-key operations.
type etcdReader struct {
	b             *historyBuilder
	ops           []etcdOp
	keys          []string                  // all keys that the report names, sorted
	values        map[keyAtRevision]*string // the value of a key at a revision, if a response reveals it
	readRevisions map[[2]string]int64       // by key and value: the revision at which a read found that value
	putCounts     map[[2]string]int         // by key and value: the number of puts that wrote that value
	writes        map[string][]etcdWrite    // by key: the puts, and the deletes that removed the key
	putsByLease   map[int64][]etcdWrite     // by lease ID: the puts with that lease
	grantCounts   map[int64]int             // by lease ID: the number of times that the lease was granted
	// by client ID: the new number of a client that continued after a request with an unknown outcome
	renumberedClients map[int]int
	nextClient        int // the next unused client number
}

func readEtcd(r io.Reader, b *historyBuilder) error {
	ops, err := decodeEtcd(r)
	if err != nil {
		return err
	}
	e := &etcdReader{
		b: b, ops: ops, values: map[keyAtRevision]*string{}, readRevisions: map[[2]string]int64{},
		putCounts: map[[2]string]int{},
		writes:    map[string][]etcdWrite{}, putsByLease: map[int64][]etcdWrite{}, grantCounts: map[int64]int{},
		renumberedClients: map[int]int{},
	}
	b.h.opNames = map[int64]string{}
	e.buildIndexes()
	if err := e.rejectIncomplete(); err != nil {
		return err
	}
	for i := range e.ops {
		e.addRequest(&e.ops[i])
	}
	return nil
}

// buildIndexes fills the tables that look up values by revision, puts by lease and keys by range.
func (e *etcdReader) buildIndexes() {
	keys := map[string]bool{}
	for i := range e.ops {
		o := &e.ops[i]
		e.nextClient = max(e.nextClient, *o.ClientID+1)
		if o.Input.Type == "leaseGrant" && o.Input.LeaseGrant != nil {
			e.grantCounts[o.Input.LeaseGrant.LeaseID]++
		}
		for n, s := range o.steps() {
			switch found := o.result(n); {
			case s.Type == deleteStepType:
				if found != nil && found.Deleted > 0 {
					e.writes[s.Delete.Key] = append(e.writes[s.Delete.Key], etcdWrite{o, s.Delete.Key, nil})
				}
			case s.Type == putStepType:
				keys[s.Put.Key] = true
				e.indexPut(etcdWrite{o, s.Put.Key, s.Put.Value.canonicalText()}, s.Put.LeaseID)
			case found != nil:
				for _, kv := range found.KVs {
					keys[kv.Key] = true
					if at := (keyAtRevision{kv.Key, kv.ModRevision}); !s.Range.KeysOnly && at.rev > 0 {
						e.values[at] = cmp.Or(e.values[at], kv.Value.canonicalText()) // prefer the value that a put recorded
						e.readRevisions[[2]string{kv.Key, *kv.Value.canonicalText()}] = at.rev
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

func (e *etcdReader) indexPut(w etcdWrite, lease int64) {
	e.putCounts[[2]string{w.key, *w.value}]++
	e.writes[w.key] = append(e.writes[w.key], w)
	if lease != 0 {
		e.putsByLease[lease] = append(e.putsByLease[lease], w)
	}
	if rev := w.op.Output.Revision; w.op.hasResponse() && rev > 0 {
		e.values[keyAtRevision{w.key, rev}] = w.value
	}
}

// rejectIncomplete returns an error if reads in the report returned values whose writes are not in the report, because
// the checker would wrongly flag those reads. This happens with the file of a single client, and with a database that
// was not empty at the start.
func (e *etcdReader) rejectIncomplete() error {
	// The loop below lowers start to an upper bound on the store's revision before the first operation.
	singleClient := true
	start := int64(math.MaxInt64)
	for i := range e.ops {
		o := &e.ops[i]
		// etcd's tests change a client's number only after an error.
		singleClient = singleClient && (i == 0 || *o.ClientID == *e.ops[i-1].ClientID || !e.ops[i-1].hasResponse())
		if rev := o.Output.Revision; o.hasResponse() && rev > 0 {
			if slices.ContainsFunc(o.steps(), func(s etcdStep) bool { return s.Type != rangeStepType }) {
				rev--
			}
			start = min(start, rev)
		}
	}
	for i := range e.ops {
		o := &e.ops[i]
		for n, s := range o.steps() {
			if s.Type != rangeStepType || !o.hasResponse() {
				continue
			}
			for _, kv := range o.result(n).KVs {
				written := e.putCounts[[2]string{kv.Key, *kv.Value.canonicalText()}] > 0
				if s.Range.KeysOnly {
					written = slices.ContainsFunc(e.writes[kv.Key], func(w etcdWrite) bool { return w.value != nil })
				}
				var why string
				switch {
				case written:
					continue
				case singleClient:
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

// A keyOp is the part of an etcd request that concerns one key.
type keyOp struct {
	history.Op
	name string // the name to use in explanations, if Kind differs from what the client requested
}

// observeNotEqual returns an operation that asserts that key did not have the given value. If value is nil, it asserts
// that the key existed. The assertion is encoded for the checker as a compare-and-swap that failed.
func observeNotEqual(key string, value *string, name string) keyOp {
	return keyOp{history.Op{Kind: history.CAS, Key: key, Expect: value, Value: new(string), Blind: true}, name}
}

// observeValue returns a read that asserts that key had the value found, or was absent if found is nil.
func observeValue(key string, found *string, name string) keyOp {
	return keyOp{history.Op{Kind: history.Get, Key: key, Result: found}, name}
}

// addRequest converts one etcd request to single-key operations and adds them to the history.
func (e *etcdReader) addRequest(o *etcdOp) {
	ops, swapped := e.conditionOps(o)
	if o.Input.Type == "leaseRevoke" && !o.wasRejected() {
		ops = e.revocationOps(o)
	}
	for n, s := range o.steps() {
		switch found := o.result(n); {
		case s.Type == putStepType && !swapped:
			ops = append(ops, keyOp{Op: history.Op{Kind: history.Put, Key: s.Put.Key, Value: s.Put.Value.canonicalText()}})
		case s.Type == deleteStepType && found != nil && found.Deleted == 0:
			ops = append(ops, observeValue(s.Delete.Key, nil, "delete"))
		case s.Type == deleteStepType:
			ops = append(ops, keyOp{Op: history.Op{Kind: history.Delete, Key: s.Delete.Key}})
			if found != nil {
				ops = append(ops, observeNotEqual(s.Delete.Key, nil, "delete of an existing key"))
			}
		case s.Type != rangeStepType || found == nil:
		case s.Range.Revision > 0:
			e.b.h.DroppedOps++
			e.b.h.DroppedOldRevisionReads++
		default:
			ops = append(ops, e.rangeReads(&s.Range, found)...)
		}
	}
	for i := range ops {
		e.addKeyOp(o, ops[i], i == 0)
	}
}

// addKeyOp adds op, a part of request o, to the history. The parts of a request are concurrent, so every part except
// the first gets a new client number.
func (e *etcdReader) addKeyOp(o *etcdOp, op keyOp, first bool) {
	op.Outcome = cmp.Or(op.Outcome, history.OK)
	op.Call = *o.Call
	op.Return = *o.Return
	if !o.hasResponse() {
		op.Outcome = history.Unknown
		op.Error = o.Output.Error
	}
	n, renamed := e.renumberedClients[*o.ClientID]
	if !renamed {
		n = *o.ClientID
	}
	if !first {
		n = e.nextClient
		e.nextClient++
	} else if op.Outcome == history.Unknown {
		e.renumberedClients[*o.ClientID] = e.nextClient
		e.nextClient++
	}
	op.Client = n
	e.b.addOp(&listedOp{Op: op.Op}, o.line)
	if h := e.b.h; op.name != "" || n != *o.ClientID {
		h.opNames[e.b.lastID] = fmt.Sprintf("client %d's %s", *o.ClientID, cmp.Or(op.name, string(op.Kind)))
	}
}

// observeRevision returns an operation that asserts that key had the value written at revision rev. If that value is
// unknown, the operation asserts only that the key existed.
func (e *etcdReader) observeRevision(key string, rev int64, name string) keyOp {
	if value, known := e.values[keyAtRevision{key, rev}]; known {
		return observeValue(key, value, name)
	}
	return observeNotEqual(key, nil, name)
}

// rangeReads converts a range request to single-key reads: one for each returned key, and one that finds the key absent
// for every other known key in the range.
func (e *etcdReader) rangeReads(r *etcdRange, found *etcdResult) (ops []keyOp) {
	if r.CountOnly && found.Count > 0 {
		if r.End != "" {
			return nil // a count does not reveal which keys exist
		}
		return []keyOp{observeNotEqual(r.Start, nil, "count")}
	}
	returned := map[string]keyOp{}
	last := "" // the highest key in the response, which a limit may have cut short
	for _, kv := range found.KVs {
		returned[kv.Key] = observeValue(kv.Key, kv.Value.canonicalText(), "")
		if r.KeysOnly {
			returned[kv.Key] = e.observeRevision(kv.Key, kv.ModRevision, "keys-only range")
		}
		last = max(last, kv.Key)
	}
	keys := []string{r.Start}
	if r.End != "" {
		from, _ := slices.BinarySearch(e.keys, r.Start)
		to, _ := slices.BinarySearch(e.keys, r.End)
		if r.End == "\x00" { // in etcd, this End means all keys from Start onwards
			to = len(e.keys)
		}
		if n := int64(len(found.KVs)); r.Limit > 0 && n >= r.Limit && found.Count != n {
			to, _ = slices.BinarySearch(e.keys, last+"\x00")
		}
		keys = e.keys[from:max(from, to)]
	}
	for _, k := range keys {
		op, ok := returned[k]
		if !ok {
			op = observeValue(k, nil, "")
		}
		ops = append(ops, op)
	}
	return ops
}

// conditionOps returns the single-key operations that follow from the branch that a transaction took. If the
// transaction put the only key that it compared, swapped is true, and the result is a compare-and-swap that includes
// the put.
func (e *etcdReader) conditionOps(o *etcdOp) (ops []keyOp, swapped bool) {
	t := o.Input.Txn
	if o.Input.Type != "txn" || !o.hasResponse() {
		return nil, false
	}
	for _, c := range t.Conditions {
		switch {
		case c.ExpectedVersion > 0:
			ops = append(ops, observeNotEqual(c.Key, nil, "condition"))
		case c.ExpectedRevision == 0:
			ops = append(ops, observeValue(c.Key, nil, "condition"))
		default:
			ops = append(ops, e.observeRevision(c.Key, c.ExpectedRevision, "condition"))
		}
	}
	failed := o.Output.Txn.Failure
	if len(ops) != 1 || ops[0].Kind != history.Get {
		if failed { // it is unknown which condition failed, or which value the condition referred to
			return nil, false
		}
		return ops, false
	}
	key := ops[0].Key
	expect := ops[0].Result
	cas := observeNotEqual(key, expect, "failed condition")
	onSuccess := t.OperationsOnSuccess
	putsComparedKey := len(onSuccess) == 1 && onSuccess[0].Type == putStepType && onSuccess[0].Put.Key == key
	if putsComparedKey {
		cas.Value = onSuccess[0].Put.Value.canonicalText()
		cas.name = ""
	}
	switch {
	case failed && expect != nil && e.putCounts[[2]string{key, *expect}] != 1:
		return nil, false // the key may have held the same value, rewritten at another revision
	case failed:
		return []keyOp{cas}, false
	case putsComparedKey:
		cas.Blind = false
		cas.Swapped = true
		cas.Result = expect
		return []keyOp{cas}, true
	}
	return ops, false
}
