package tui

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Line puts an event into words; "" for those that only machines want.
func Line(e run.Event) string {
	switch e.Type {
	case run.PhaseStarted:
		return "── " + e.Phase
	case run.PhaseHeld:
		return "── " + e.Phase + " is held, by hand"
	case run.PhaseReleased:
		return "── " + e.Phase + " goes on as planned: " + e.Text
	case run.LoadStarted:
		d := dataOf[run.LoadStartData](e)
		if d.MaxPerS > 0 {
			return fmt.Sprintf("load       %.0f op/s, of a maximum of %.0f", d.RatePerS, d.MaxPerS)
		}
		return fmt.Sprintf("load       %.0f op/s", d.RatePerS)
	case run.FaultFired:
		return fmt.Sprintf("▼ %s %s  %s by %s  %s", e.Fault, e.Kind, strings.Join(e.Nodes, " "), e.Provider, Dose(e.Requested))
	case run.FaultMeasured:
		return fmt.Sprintf("  %s %s  bit: %s  %s", e.Fault, e.Kind, e.Bit, e.Text)
	case run.FaultChanged:
		if len(e.Nodes) > 0 {
			return fmt.Sprintf("  %s %s  followed its role to %s", e.Fault, e.Kind, strings.Join(e.Nodes, " "))
		}
		// The ends of its range only: a sine has forty levels.
		if v := dataOf[run.ChangeData](e).Severity; v != nil && (*v == 0 || *v == 1) {
			return fmt.Sprintf("  %s %s  at %.0f%% of its dose", e.Fault, e.Kind, *v*100)
		}
	case run.FaultRemoved:
		return fmt.Sprintf("  %s %s  is healed by hand, before its time", e.Fault, e.Kind)
	case run.FaultHealed:
		return fmt.Sprintf("▲ %s %s  healed", e.Fault, e.Kind)
	case run.FaultVerified:
		return fmt.Sprintf("  %s %s  gone: %s  %s", e.Fault, e.Kind, e.Healed, e.Text)
	case run.FixApplied:
		return fmt.Sprintf("◆ %s %s  %s  %s", e.Fix, e.Kind, strings.Join(e.Nodes, " "), Dose(e.Requested))
	case run.FixMeasured:
		return fmt.Sprintf("  %s %s  took hold: %s  %s", e.Fix, e.Kind, e.Bit, e.Text)
	case run.FaultFailed, run.RoleMoved:
		return fmt.Sprintf("! %s %s  %s", e.Fault, e.Kind, e.Text)
	case run.LeaderChanged:
		d, of := dataOf[run.LeaderData](e), ""
		if d.Shard != nil {
			of = fmt.Sprintf(" of shard %d", *d.Shard)
		}
		if e.Node == "" {
			return "leader     none" + of
		}
		return fmt.Sprintf("leader     %s (term %d)%s", e.Node, d.Term, of)
	case run.NodeExited:
		if dataOf[run.ExitData](e).Expected {
			return fmt.Sprintf("node %s    ended: %s", e.Node, firstLine(e.Text))
		}
		return fmt.Sprintf("! node %s ended by itself: %s", e.Node, firstLine(e.Text))
	case run.TestbedFailed:
		return "! testbed  " + e.Text
	case run.StoreFailed:
		return "! store    " + e.Text
	case run.Violated:
		return "! violation " + e.Text
	case run.Interrupted:
		return "! interrupted: " + e.Text
	case run.Note:
		return e.Text
	}
	return ""
}

// dataOf reads the data of an event of this very process; what is wrong with them is
// found when the run is judged.
func dataOf[T any](e run.Event) T {
	d, _ := run.Unpack[T](e)
	return d
}

func firstLine(s string) string { s, _, _ = strings.Cut(s, "\n"); return s }

// Dose prints what was asked of a fault: "add 20ms, op fsync".
func Dose(m map[string]any) string {
	out := make([]string, 0, len(m))
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, quantity.Field(k, m[k]))
	}
	return strings.Join(out, ", ")
}
