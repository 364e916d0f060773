package run

import (
	"encoding/json"
	"fmt"
)

// CheckedBy counts the keys whose linearizability each engine decided. A key counts for both if both decided it.
type CheckedBy struct {
	Porcupine int `json:"porcupine"`
	Blocks    int `json:"blocks"`
}

// Note returns the counts in parentheses, to follow the number of keys. It returns "" if c is nil.
func (c *CheckedBy) Note() string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf(" (porcupine checked %d, brownout's own checker %d)", c.Porcupine, c.Blocks)
}

// BriefNote is like [CheckedBy.Note], but leaves out brownout's own engine if porcupine decided all keys.
func (c *CheckedBy) BriefNote(keys int) string {
	switch {
	case c == nil:
		return ""
	case c.Porcupine >= keys:
		return "; porcupine checked all"
	case c.Porcupine == 0:
		return "; checked by brownout, not porcupine"
	case c.Blocks >= keys:
		return fmt.Sprintf("; porcupine checked %d of them, brownout's own checker the rest", c.Porcupine)
	}
	return fmt.Sprintf("; porcupine checked %d of them, brownout's own checker %d", c.Porcupine, c.Blocks)
}

// A Disagreement is a key on which the two engines of the linearizability check gave opposite verdicts. That is a
// failure of the testbed, not of the store.
type Disagreement struct {
	Key       string `json:"key"`
	Porcupine string `json:"porcupine"` // "ok" or "illegal"
	Blocks    string `json:"blocks"`
	Text      string `json:"text"`
	// History holds the key's operations in the format of history.jsonl. It is stored in a [DisagreementFile].
	History []json.RawMessage `json:"-"`
}

// DisagreementFile returns the name of the file in [ViolationsDir] that holds the history of the nth disagreement,
// from 1.
func DisagreementFile(n int) string { return fmt.Sprintf("disagreement-%d.jsonl", n) }

// PorcupineSuffix ends the name of each file that holds porcupine's visualization.
const PorcupineSuffix = ".porcupine.html"
