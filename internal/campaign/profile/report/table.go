// Package report presents degradation profiles: as a screen of text, as an HTML page and as figures.
package report

import (
	"cmp"
	"strconv"
	"time"

	"brownout/internal/campaign/profile"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Marks that follow a figure in a table.
const (
	openMark          = "?"
	clientLimitedMark = "*"
	boundMark         = "!"
	loadMark          = "†"
	backlogMark       = "‡"
)

// A tableEntry is the text of one threshold, in the unit of its cell.
type tableEntry struct {
	Value    string
	Interval string // the confidence interval in parentheses, the tested bracket in square brackets, or ""
	Marks    string
}

// A tableRow is the text of one cell.
type tableRow struct {
	profile.Cell
	Label                string // the fault and the unit of its intensities
	Entries              []tableEntry
	RecoveryText, Checks string
}

func faultOf(id profile.CellID) profile.Fault {
	fault, _ := profile.LookupFault(id.Fault) // Reading the profile has validated the name.
	return fault
}

// newTableRow formats a cell. unit follows each intensity; it is "" on the screen, whose rows have it in their label.
func newTableRow(r profile.Results, cell profile.Cell, unit string) tableRow {
	fault := faultOf(cell.CellID)
	row := tableRow{
		Cell: cell, Label: fault.Title + " " + fault.Unit, RecoveryText: recoveryText(cell), Checks: checksText(cell),
	}
	notReached := []string{beyondSign(fault) + formatNumber(cell.Tolerated.Value) + unit, "none", noRescueText(r, cell)}
	for i, threshold := range cell.Thresholds() {
		row.Entries = append(row.Entries, newTableEntry(fault, threshold, unit, notReached[i]))
	}
	return row
}

// newTableEntry formats a threshold. notReached is the text for one that no tested intensity reached.
func newTableEntry(fault profile.Fault, t profile.Threshold, unit, notReached string) (entry tableEntry) {
	switch t.State {
	case profile.Found:
		entry = newFoundEntry(t, unit)
	case profile.BelowTested:
		entry.Value = beforeSign(fault) + formatNumber(t.Value) + unit
	case profile.NotReached:
		entry.Value = notReached
	case profile.Bounded:
		entry.Value = beyondSign(fault) + formatNumber(t.Value) + unit
		entry.Marks = boundMark
	case profile.LeftOut:
		entry.Value = "stalls"
	case profile.NotMeasured:
		entry.Value = "–"
	}
	if t.Open != "" {
		entry.Marks += openMark
	}
	if t.ClientLimited {
		entry.Marks += clientLimitedMark
	}
	if t.Follows == profile.FollowsLoad {
		entry.Marks += loadMark
	}
	return entry
}

func newFoundEntry(t profile.Threshold, unit string) tableEntry {
	estimate := formatNumber(t.Value) + unit
	bracket := "[" + formatExactly(t.Low) + "–" + formatExactly(t.High) + unit + "]"
	switch t.Basis {
	case profile.BasisBracket:
		return tableEntry{Value: bracket}
	case profile.BasisInterpolation:
		return tableEntry{Value: estimate, Interval: bracket}
	}
	return tableEntry{Value: estimate, Interval: "(" + formatNumber(t.Low) + "–" + formatNumber(t.High) + unit + ")"}
}

// beyondSign returns the sign for "at least as strong as", and beforeSign the one for "milder than".
func beyondSign(fault profile.Fault) string {
	if fault.IsLimit() {
		return "≤"
	}
	return "≥"
}

func beforeSign(fault profile.Fault) string {
	if fault.IsLimit() {
		return ">"
	}
	return "<"
}

// noRescueText returns the entry for a cell in which no intensity triggered a rescue.
func noRescueText(r profile.Results, cell profile.Cell) string {
	switch {
	case cell.RescuedBy != "":
		return rescueName(cell.RescuedBy)
	case cell.Tolerated.State == profile.NotReached:
		return "not needed"
	case !outlastsDetector(r):
		return "not in " + quantity.Duration(r.Hold)
	}
	return "never"
}

func recoveryText(cell profile.Cell) string {
	switch {
	case cell.Finding != nil && cell.Finding.Verdict == run.Fail:
		return "FAILED"
	case cell.NotMeasured != "":
		return "–"
	}

	text := formatSeconds(cell.Recovery)
	if cell.RecoveryIsLowerBound {
		text = "≥" + text
	}
	if cell.RecoveryIncludesBacklog {
		text += backlogMark
	}
	return text
}

func checksText(cell profile.Cell) string {
	switch cell.Consistency {
	case profile.Consistent:
		return "ok"
	case profile.ConsistencyUnknown:
		return "unknown"
	case profile.Violated:
		return "VIOLATED"
	}
	return "–"
}

func formatSeconds(d time.Duration) string {
	return strconv.FormatFloat(d.Round(100*time.Millisecond).Seconds(), 'f', -1, 64) + "s"
}

// formatNumber formats an estimate with two significant digits.
func formatNumber(v float64) string { return formatExactly(quantity.RoundToDigits(v, 2)) }

func formatExactly(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// formatIntensity formats an intensity with its unit, for a sentence.
func formatIntensity(fault profile.Fault, v float64) string {
	const millisecondsPerSecond = 1000
	if fault.Unit == "ms" && quantity.RoundToDigits(v, 2) >= millisecondsPerSecond {
		return formatNumber(v/millisecondsPerSecond) + "s"
	}
	return formatNumber(v) + fault.Unit
}

// formatThreshold formats a threshold for a sentence: its estimate, or the tested bracket from its mild end.
func formatThreshold(fault profile.Fault, t profile.Threshold) string {
	if t.Basis != profile.BasisBracket {
		return formatIntensity(fault, t.Value)
	}

	mild, strong := t.Low, t.High
	if fault.IsLimit() {
		mild, strong = strong, mild
	}
	return formatExactly(mild) + " to " + formatExactly(strong) + fault.Unit
}

// rescueName returns the name of a way in which the clients are rescued from a slow node.
func rescueName(rescuedBy string) string {
	names := map[string]string{
		profile.ByFailover: "failover", profile.ByLeavingBehind: "left behind", profile.ByAvoiding: "avoided",
	}
	return cmp.Or(names[rescuedBy], "rescue")
}
