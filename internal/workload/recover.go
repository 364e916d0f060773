package workload

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/run/owner"
)

// lostOpError is the error text of an operation that is in the plan but that the load generator did not record.
const lostOpError = "lost: the load generator ended before it recorded this operation"

// Recover writes the history of a load whose generator was killed or ran out of disk. The spool, the binary file of
// recorded operations, then lacks the operations that were in flight or not yet flushed. Their writes may have taken
// effect and been read. The stream of operations is deterministic, so Recover adds every planned write that was due and
// is not in the spool, with an unknown outcome. That is sound, since an operation with an unknown outcome may also
// never have happened. A lost compare-and-swap is recorded as a put, because its expected value is not known.
func Recover(s Spec) error {
	return convertSpool(s, s.lostOps)
}

// isTimingDependent reports whether the choice of operations depends on when they are sent. Operations missing from the
// spool then cannot be derived from the plan. Instead, [Recover] gives an unknown outcome to each recorded operation
// that a missing one may have affected.
func (s Spec) isTimingDependent() bool { return s.Load.Closed && s.Load.Entries != nil }

// lostOps yields the planned writes that may have been sent but are not in the spool, in order of their due times.
func (s Spec) lostOps(known spoolIndex, last int64, until time.Duration) iter.Seq[history.Op] {
	return func(yield func(history.Op) bool) {
		if !s.Load.Source().Keyed || s.isTimingDependent() {
			return
		}
		stream := NewStream(s.Load, s.Seed)
		client := 1 << 30 // above the numbers of all real clients
		for {
			row := stream.Next()
			var due time.Duration
			if s.Load.Closed {
				// Estimate how many operations were sent after the last flush. Operations start in plan order, so these
				// directly follow the last recorded operation.
				missed := int64(float64(last) * 2 * float64(flushInterval) / float64(max(until-s.Start, flushInterval)))
				if row.Op > last+missed+int64(s.Load.PoolSize()) {
					return
				}
				due = s.Start
			} else {
				due = s.dueTime(row)
				if due > until || due >= s.End {
					return
				}
			}
			kind := history.Kind(row.Kind)
			if kind.IsRead() {
				continue
			}
			for try := known.firstUnrecordedAttempt(row.Op); try <= s.Load.Retries; try++ {
				sent := stream.retryRow(row, row.Op+int64(try)*history.RetryIDStep)
				op := history.Op{
					ID: sent.Op, Client: client, Key: row.Key, Kind: kind, Outcome: history.Unknown,
					Data: history.Payload(kind, history.Data(sent.Data), ""),
					Due:  int64(due), Call: int64(due), Return: max(int64(due), int64(until)), Error: lostOpError,
				}
				if sent.Value != "" {
					op.Value = &sent.Value
				}
				if kind == history.CAS {
					op.Kind = history.Put
					op.Error = lostOpError + "; it was a cas"
				}
				client++
				if !yield(op) {
					return
				}
			}
		}
	}
}

// writeHistory converts the spool into history.jsonl, sorted by call time, and syncs it.
func writeHistory(s Spec) error { return convertSpool(s, nil) }

// convertSpool converts the spool at s.SpoolPath to the history at s.HistoryPath. If missing is not nil, it adds the
// operations that missing yields. It writes a temporary file and renames it, so the history is either complete or
// absent.
func convertSpool(
	s Spec, missing func(known spoolIndex, last int64, until time.Duration) iter.Seq[history.Op],
) (err error) {
	in, err := os.Open(s.SpoolPath)
	if err != nil {
		return fmt.Errorf("open spool: %w", err)
	}
	defer in.Close()
	st, err := in.Stat()
	if err != nil {
		return fmt.Errorf("open spool: %w", err)
	}
	next := func() (history.Op, bool) { return history.Op{}, false }
	trustedUntil := int64(math.MaxInt64) // operations that returned after this time get an unknown outcome
	if missing != nil {
		known, last, until, err := indexSpool(in, st.Size())
		if err != nil {
			return err
		}
		if s.isTimingDependent() { // An unrecorded operation was sent at most one timeout before the last flush.
			trustedUntil = int64(until - 2*(s.Load.Timeout+flushInterval))
		}
		var stop func()
		next, stop = iter.Pull(missing(known, last, until))
		defer stop()
	}
	tmp := s.HistoryPath + ".part"
	out, err := owner.OpenFile(tmp, os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		return fmt.Errorf("write history: %w", err)
	}
	defer func() {
		if err != nil {
			_ = out.Close() // it may be closed already
			err = errors.Join(err, os.Remove(tmp))
		}
	}()
	w := history.NewWriter(out) // its errors are sticky, and Flush returns them
	extra, more := next()
	for op, err := range history.ReadSpool(in, st.Size()) {
		if errors.Is(err, history.ErrTruncated) && missing != nil {
			break
		}
		if err != nil {
			return fmt.Errorf("read spool: %w", err)
		}
		for ; more && extra.Call <= op.Call; extra, more = next() {
			_ = w.Write(&extra)
		}
		if op.Return > trustedUntil && op.Outcome == history.OK && op.Phase != history.Preload {
			op.Outcome = history.Unknown
			op.Error = "lost: the load generator ended before it recorded the concurrent operations"
		}
		_ = w.Write(&op)
	}
	for ; more; extra, more = next() {
		_ = w.Write(&extra)
	}
	if err = cmp.Or(w.Flush(), out.Sync(), out.Close()); err == nil {
		err = os.Rename(tmp, s.HistoryPath)
	}
	if err != nil {
		return fmt.Errorf("write history: %w", err)
	}
	return nil
}

// A spoolIndex records which operations a spool contains.
type spoolIndex struct {
	attemptedOps      []uint64      // bitmap of the operations with a recorded attempt
	lastFailedAttempt map[int64]int // for each operation that has not succeeded, the index of its latest attempt
}

// firstUnrecordedAttempt returns the index of the operation's first attempt that may have been sent but is not in the
// spool. It returns math.MaxInt if the operation succeeded.
func (i spoolIndex) firstUnrecordedAttempt(op int64) int {
	if op/64 >= int64(len(i.attemptedOps)) || i.attemptedOps[op/64]&(1<<(op%64)) == 0 {
		return 0
	}
	if try, failed := i.lastFailedAttempt[op]; failed {
		return try + 1
	}
	return math.MaxInt
}

// indexSpool returns an index of the operations in a spool, the highest operation number, and the time of the last
// reply. An operation that was sent after that time cannot have affected any recorded operation.
func indexSpool(r io.ReaderAt, size int64) (k spoolIndex, last int64, until time.Duration, err error) {
	k.lastFailedAttempt = map[int64]int{}
	for op, err := range history.ReadSpool(r, size) {
		if errors.Is(err, history.ErrTruncated) {
			break
		}
		if err != nil {
			return k, 0, 0, fmt.Errorf("read spool: %w", err)
		}
		until = max(until, time.Duration(op.Return))
		if op.Phase != "" || op.ID < 0 {
			continue
		}
		id := op.ID % history.RetryIDStep
		try := int(op.ID / history.RetryIDStep)
		if op.Outcome == history.OK {
			delete(k.lastFailedAttempt, id)
		} else {
			k.lastFailedAttempt[id] = try
		}
		last = max(last, id)
		if need := int(id/64) + 1; need > len(k.attemptedOps) {
			k.attemptedOps = append(slices.Grow(k.attemptedOps, need), make([]uint64, need-len(k.attemptedOps))...)
		}
		k.attemptedOps[id/64] |= 1 << (id % 64)
	}
	return k, last, until, nil
}
