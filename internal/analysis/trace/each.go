package trace

import (
	"cmp"
	"io/fs"
	"iter"
	"math"
	"path"
	"slices"

	"brownout/internal/history"
	"brownout/kvserver/stages/stagefile"
)

const (
	batchSize     = 5000       // number of operations that [ForEachRequest] matches with their trace records at a time
	maxRecordSkew = int64(2e9) // how far out of time order a node may write its records, in ns
)

// ForEachRequest calls visit with the trace of every successful operation that a node recorded. It reads each file
// once, and its memory does not grow with the run. The error is [ErrNoRecords] if the run has no trace records.
func ForEachRequest(fsys fs.FS, visit func(*RequestTrace) error) error {
	n, zero, err := openRun(fsys)
	if err != nil {
		return err
	}
	files, err := recordFiles(fsys)
	if err != nil {
		return err
	}
	if err := n.readTelemetry(fsys); err != nil {
		return err
	}
	byNode := map[string][]string{}
	for _, name := range slices.Backward(files) { // read a node's rotated file before its current one
		byNode[path.Dir(name)] = append(byNode[path.Dir(name)], name)
	}
	var windows []*recordWindow
	for _, names := range byNode {
		f, stop := newRecordWindow(newFileRecordSource(fsys, names))
		defer stop()
		windows = append(windows, f)
	}
	var failed error
	flush := func() {
		if failed == nil && len(n.Ops) > 0 {
			failed = n.visitBatch(windows, zero, visit)
		}
		n.Ops = n.Ops[:0]
	}
	err = eachOp(fsys, func(op *history.Op) {
		if !isSummarized(op) {
			return
		}
		n.Ops = append(n.Ops, *op)
		if len(n.Ops) == batchSize {
			flush()
		}
	})
	flush()
	return cmp.Or(err, failed)
}

// visitBatch matches the operations in n.Ops with their records, and calls visit with each resulting trace.
func (n *Records) visitBatch(windows []*recordWindow, zero int64, visit func(*RequestTrace) error) error {
	from, to := int64(math.MaxInt64), int64(0)
	for i := range n.Ops {
		from, to = min(from, n.Ops[i].Call), max(to, n.Ops[i].Return)
	}
	for _, f := range windows {
		f.advance(zero+from-maxRecordSkew, zero+to+maxRecordSkew)
		if f.err != nil {
			return f.err
		}
	}
	if err := n.collectRecords(zero, func(each func(*stagefile.Header, *stagefile.Record)) error {
		var r stagefile.Record // a copy, because the callback modifies the record
		for _, f := range windows {
			for i := range f.records {
				r = f.records[i].Record
				each(f.records[i].header, &r)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	n.markThrottled()
	slices.SortFunc(n.Ops, func(a, b history.Op) int { return cmp.Compare(a.ID, b.ID) })
	for i := range n.Ops {
		if s := n.TraceOf(&n.Ops[i]); s != nil {
			if err := visit(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// A recordWindow holds a sliding window of one node's records.
type recordWindow struct {
	next       func() (recordWithHeader, bool)
	records    []recordWithHeader
	latestTime int64 // latest timestamp read so far
	err        error
}

// A recordWithHeader is a record together with the header of its file.
type recordWithHeader struct {
	header *stagefile.Header
	stagefile.Record
}

func newRecordWindow(records recordSource) (f *recordWindow, stop func()) {
	f = &recordWindow{}
	f.next, stop = iter.Pull(func(yield func(recordWithHeader) bool) {
		more := true
		f.err = records(func(h *stagefile.Header, r *stagefile.Record) { more = more && yield(recordWithHeader{h, *r}) })
	})
	return f, stop
}

// advance drops the records that ended before the host time from, and reads on until a record ends after the host time
// to. Records of Raft terms are never dropped.
func (w *recordWindow) advance(from, to int64) {
	old := func(r recordWithHeader) bool { return r.Kind != stagefile.Term && slices.Max(r.T[:]) < from }
	w.records = slices.DeleteFunc(w.records, old)
	for w.latestTime <= to {
		r, ok := w.next()
		if !ok {
			return
		}
		w.latestTime = max(w.latestTime, slices.Max(r.T[:]))
		if !old(r) {
			w.records = append(w.records, r)
		}
	}
}
