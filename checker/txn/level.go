package txn

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

// A Level is an isolation level, and the name of its finding.
type Level = history.Isolation

// Each level forbids the anomalies in its comment, and those of the levels above it in this list.
const (
	ReadUncommitted    = history.ReadUncommitted    // G0, duplicate and unwritten values
	ReadCommitted      = history.ReadCommitted      // G1a, G1b, G1c, incompatible and future reads
	SnapshotIsolation  = history.SnapshotIsolation  // lost update, G-single, G-nonadjacent, internal
	Serializable       = history.Serializable       // G2-item
	StrictSerializable = history.StrictSerializable // cycles that include a real-time edge
)

// NoLevel is reported as the strongest level of a history that violates every level.
const NoLevel = "none"

// ParseLevel parses the name of a level. Words may be separated by spaces, hyphens or underscores.
func ParseLevel(name string) (Level, error) {
	level := Level(strings.NewReplacer("-", " ", "_", " ").Replace(strings.ToLower(name)))
	switch {
	case levelRank(level) >= 0:
		return level, nil
	case level == "strong serializable": // the name that Elle uses
		return StrictSerializable, nil
	case level == "repeatable read":
		return "", fmt.Errorf("%q differs between databases: use snapshot-isolation for PostgreSQL's, "+
			"read-committed for MySQL's, or serializable for the formal definition", name)
	}
	return "", fmt.Errorf("%q is not an isolation level: want read-uncommitted, read-committed, snapshot-isolation, "+
		"serializable or strict-serializable", name)
}

// Implies reports whether every history that satisfies level a also satisfies level b.
func Implies(a, b Level) bool { return levelRank(b) >= 0 && levelRank(a) >= levelRank(b) }

func levelRank(l Level) int { return slices.Index(history.IsolationLevels, l) }
