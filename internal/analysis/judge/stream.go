package judge

import (
	"iter"

	"brownout/internal/history"
)

// An accumulator receives every operation of the history once, in the file's order, with its values and whatever its
// phase. It must not retain the operation or its texts.
type accumulator interface{ Add(*history.Op) }

// accumulators returns what the one pass over the history file feeds. Manifest, plan and events are read by then.
func (rec *record) accumulators() []accumulator {
	return []accumulator{}
}

// during yields the measured operations that were due or in flight at some time of [from, to], without their values.
func (rec *record) during(from, to int64) iter.Seq[*history.Op] { return rec.table.During(from, to) }
