package replies

import (
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Canaries says which canary keys a read did not find although they had a value.
type Canaries struct {
	Written int
	Missing map[string]bool
	// IsOldestMissing is set if that concerns the canary that was left alone for the longest time.
	IsOldestMissing bool
	// MissingOfLoad is the number of the load's keys that were missing at the end.
	MissingOfLoad int
}

// FindMissingCanaries reads the history of a run once more.
func FindMissingCanaries(rec *record.Record) (Canaries, error) {
	var absent []history.Op
	writtenAt := map[string]int64{} // of the canaries whose last write was acknowledged and left a value
	written := map[string]bool{}

	setAside := rec.NewSetAside()
	_, err := history.Scan(rec.Fsys, func(recorded *history.Op) {
		o := setAside.ForChecker(recorded)
		if o == nil || o.Outcome == history.Fail || (!history.IsCanaryKey(o.Key) && o.Phase != history.Final) {
			return
		}

		switch op := o.Clone(); {
		case op.Kind == history.Get && op.Outcome == history.OK && op.Result == nil:
			absent = append(absent, op)
		case op.Kind == history.Get:
		case op.Outcome == history.OK && op.Value != nil:
			written[op.Key] = true
			writtenAt[op.Key] = op.Call
		default:
			delete(writtenAt, op.Key)
		}
	}, run.HistoryFile, run.SpoolFile)
	if err != nil {
		return Canaries{}, err
	}

	wrong, err := FindWrong(rec, absent)
	found := Canaries{Written: len(written), Missing: map[string]bool{}}
	for _, read := range wrong {
		if history.IsCanaryKey(read.Key) {
			found.Missing[read.Key] = true
		} else {
			found.MissingOfLoad++
		}
	}

	var oldest string
	for key, at := range writtenAt {
		if oldest == "" || at < writtenAt[oldest] {
			oldest = key
		}
	}
	found.IsOldestMissing = found.Missing[oldest]
	return found, err
}
