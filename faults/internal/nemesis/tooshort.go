package nemesis

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// slowMeters is implemented by a place whose meters need some time.
type slowMeters interface {
	// LooksFor returns for how long the meter of a kind looks to be sure of a dose.
	LooksFor(kind string, d fault.Dose) time.Duration
}

// tooShort says that a fault ended long before its meter could be sure, "" if the meter had
// time enough or saw it. What the meter found in too short a time is no proof that the fault
// did not bite.
func (n *Nemesis) tooShort(l *life, a *aim, seen *look) string {
	at, ok := n.at.(slowMeters)
	if !ok || a.meter == nil || l.endless || l.Profile != nil || endsItself(l.Fault) || seen.bit == run.BitYes || len(n.disturbing(l, a.site)) > 0 {
		return ""
	}
	if c := run.CauseOf(seen.values); c != "" && c != run.TooShort && !gradual(l.Kind) {
		return ""
	}
	need := at.LooksFor(l.Kind, l.dose)
	if seen.took >= need/2 || seen.bit == run.BitNo && fault.Dose(seen.values).Float("n") >= 2 && !gradual(l.Kind) {
		return ""
	}
	seen.values = run.MarkTooShort(maps.Clone(seen.values), need)
	line := ""
	if l.Line > 0 {
		line = fmt.Sprintf("line %d: ", l.Line)
	}
	return fmt.Sprintf("%sthe fault is too short for it: measured for %s, and its probe needs %s", line, fault.Short(seen.took), fault.Short(need))
}

// gradual reports whether faults of a kind take effect little by little, so that also many
// samples of a short time say little.
func gradual(kind string) bool {
	family, _, _ := strings.Cut(kind, ".")
	return family == "cpu" || family == "memory" || family == "neighbour" || kind == "gc.storm"
}
