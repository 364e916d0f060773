package tui

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// WithNames returns a copy of e for display, in which the id of a fault or an action is followed by its name in p.
func WithNames(e run.Event, p *plan.Plan) run.Event {
	for _, f := range p.Faults {
		if f.ID == e.Fault && f.Name != "" {
			e.Fault += " " + f.Name
		}
	}
	for _, a := range p.Actions {
		if a.ID == e.Fix && a.Name != "" {
			e.Fix += " " + a.Name
		}
	}
	return e
}

// EventLine returns the progress line for an event, or "" if the event is not shown to users.
func EventLine(e run.Event) string {
	nodes := strings.Join(e.Nodes, " ")
	switch e.Type {
	case run.PhaseStarted:
		return "── " + e.Phase
	case run.PhaseHeld:
		return "── " + e.Phase + " held manually"
	case run.PhaseReleased:
		return "── " + e.Phase + " resumed: " + e.Text
	case run.LoadStarted:
		d := eventData[run.LoadStartData](e)
		if d.CapacityBound != "" {
			return fmt.Sprintf("load       %.0f op/s (maximum at least %.0f)", d.RatePerS, d.MaxPerS)
		}
		if d.MaxPerS > 0 {
			return fmt.Sprintf("load       %.0f op/s (maximum %.0f)", d.RatePerS, d.MaxPerS)
		}
		if d.Clients == 0 && d.RatePerS == 0 {
			return "load       the load tool is running"
		}
		if d.RatePerS == 0 {
			return "load       closed loop, " + quantity.Plural(d.Clients, "client")
		}
		return fmt.Sprintf("load       %.0f op/s", d.RatePerS)
	case run.ToolExited, run.CheckRan:
		return e.Text
	case run.ToolFailed, run.StepFailed:
		return "! " + e.Text
	case run.FaultFired:
		return fmt.Sprintf("▼ %s %s  injected on %s (%s)  %s", e.Fault, e.Kind, nodes, e.Provider,
			text.FormatRequested(e.Kind, e.Requested))
	case run.FaultMeasured:
		return fmt.Sprintf("  %s %s  %s: %s", e.Fault, e.Kind, text.EffectLabel(e.Bit), e.Text)
	case run.FaultChanged:
		if len(e.Nodes) > 0 {
			return fmt.Sprintf("  %s %s  moved with the role to %s", e.Fault, e.Kind, nodes)
		}
		// Report only the lowest and highest intensity, because a fault whose intensity follows a sine wave passes
		// through forty levels.
		if v := eventData[run.FaultChangeData](e).Severity; v != nil && (*v == 0 || *v == 1) {
			return fmt.Sprintf("  %s %s  at %.0f%% intensity", e.Fault, e.Kind, *v*100)
		}
	case run.FaultRemoved:
		return fmt.Sprintf("  %s %s  healed manually, ahead of schedule", e.Fault, e.Kind)
	case run.FaultHealed:
		return fmt.Sprintf("▲ %s %s  removed", e.Fault, e.Kind)
	case run.FaultHealVerified:
		return fmt.Sprintf("  %s %s  %s: %s", e.Fault, e.Kind, text.HealLabel(e.Healed), e.Text)
	case run.FixApplied, run.ActionStarted:
		return fmt.Sprintf("◆ %s %s  %s  %s", e.Fix, e.Kind, nodes, text.FormatRequested(e.Kind, e.Requested))
	case run.FixMeasured, run.ActionEnded:
		return fmt.Sprintf("  %s %s  %s: %s", e.Fix, e.Kind, text.EffectLabel(e.Bit), e.Text)
	case run.TriggerFired:
		return fmt.Sprintf("  %s %s  triggered on %s: %s", cmp.Or(e.Fault, e.Fix), e.Kind, e.Node, e.Text)
	case run.FaultFailed, run.RoleMoved, run.TriggerExpired:
		return fmt.Sprintf("! %s %s  %s", cmp.Or(e.Fault, e.Fix), e.Kind, e.Text)
	case run.LeaderChanged:
		d := eventData[run.LeaderData](e)
		shardSuffix := d.ShardSuffix()
		if len(e.Nodes) > 1 {
			return "leaders    " + nodes + shardSuffix
		}
		if e.Node == "" {
			return "leader     none" + shardSuffix
		}
		return "leader     " + e.Node + run.TermNote(d.Term) + shardSuffix
	case run.NodeExited:
		if eventData[run.ExitData](e).Expected {
			return fmt.Sprintf("node %s    stopped: %s", e.Node, firstLine(e.Text))
		}
		return fmt.Sprintf("! node %s exited unexpectedly: %s", e.Node, firstLine(e.Text))
	case run.MemberChanged:
		return fmt.Sprintf("node %s    %s", e.Node, e.Kind)
	case run.ResourceMeasured:
		return fmt.Sprintf("resource   %s on %s  %s: %s", e.Kind, nodes, text.EffectLabel(e.Bit), e.Text)
	case run.DiskSpaceLow:
		return "! disk     " + e.Text
	case run.PolicyDenied:
		return "! policy   " + e.Text
	case run.TestbedFailed:
		return "! testbed  " + e.Text
	case run.StoreFailed:
		return "! store    " + e.Text
	case run.ViolationFound:
		return "! violation " + e.Text
	case run.Interrupted:
		return "! interrupted: " + e.Text
	case run.Note, run.StepDone:
		return e.Text
	}
	return ""
}

// BriefEventLine is like [EventLine], but omits details that the final result also prints: measurements and successful
// verifications.
func BriefEventLine(e run.Event) string {
	switch e.Type {
	case run.FaultFired:
		dose := text.FormatRequested(e.Kind, text.NonDefaultParams(e.Kind, e.Requested))
		return strings.TrimSpace(fmt.Sprintf("▼ %s %s  on %s  %s", e.Fault, e.Kind, strings.Join(e.Nodes, " "), dose))
	case run.FaultMeasured, run.FixMeasured, run.ActionEnded, run.ResourceMeasured:
		if e.Bit != run.EffectAbsent {
			return ""
		}
		return "! " + strings.TrimSpace(cmp.Or(e.Fix, e.Fault)+" "+e.Kind) + "  " + text.EffectLabel(e.Bit)
	case run.FaultHealVerified:
		if e.Healed == run.HealedYes {
			return ""
		}
		return fmt.Sprintf("! %s %s  %s", e.Fault, e.Kind, text.HealLabel(e.Healed))
	case run.ViolationFound:
		return "! violation found"
	case run.TriggerExpired:
		return fmt.Sprintf("! %s %s  its trigger never fired", cmp.Or(e.Fault, e.Fix), e.Kind)
	case run.RoleMoved, run.CheckRan:
		return ""
	case run.LeaderChanged:
		if e.T <= 0 { // The first leader is already named in the line that reports the cluster's start.
			return ""
		}
	case run.Note:
		if e.Kind == run.DetailNote || e.Kind == run.StaleTestReadNote {
			return ""
		}
	}
	return EventLine(e)
}

// eventData decodes the data of an event that this process produced. It ignores errors, which are detected later when
// the run is judged.
func eventData[T any](e run.Event) T {
	d, _ := run.Unpack[T](e)
	return d
}

func firstLine(s string) string { s, _, _ = strings.Cut(s, "\n"); return s }
