package export

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"brownout/checker"
	"brownout/internal/history"
)

func (r Run) keyToDraw() string {
	if violations := r.Result.Consistency.Violations; r.Key == "" && len(violations) > 0 {
		return violations[0].Key
	}
	return r.Key
}

// writePorcupinePage writes porcupine's visualization of one key, and returns the number of the key's operations.
func writePorcupinePage(w io.Writer, r Run, _ string) (int, error) {
	if r.Result.Consistency.Keys == 0 {
		return 0, errors.New("the run has no key-value history: use parquet or csv")
	}

	key := r.keyToDraw()
	var ops []history.Op
	var exampleKey string
	err := eachOp(r.Files, func(recorded *history.Op) error {
		op := *recorded
		if op.Kind == history.Txn { // a transaction of the watch workload is checked as a put of its first key
			op.Kind = history.Put
		}
		if !op.Kind.KeyValue() || op.Kind == history.Range {
			return nil
		}

		exampleKey = cmp.Or(exampleKey, op.Key)
		if op.Key == key {
			ops = append(ops, op)
		}
		return nil
	})

	switch {
	case err != nil:
		return 0, err
	case ops == nil && key == "":
		return 0, fmt.Errorf("the run has no violation to show: choose a key, as in --key %q", exampleKey)
	case ops == nil:
		return 0, fmt.Errorf("its history has no key %q: choose another, as in --key %q", key, exampleKey)
	}
	return len(ops), checker.Visualize(ops, nil, w)
}
