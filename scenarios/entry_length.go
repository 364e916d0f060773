package scenarios

import (
	"time"

	"brownout/internal/plan"
	"brownout/scenarios/internal/yamldoc"
)

// placeholderFaultLength is the duration that validation assumes for a fault that lasts until it is removed.
const placeholderFaultLength = time.Hour

// decodeFault validates an entry of timeline.faults for a running cluster. Without "for", the result's End equals its
// Start: the fault lasts until it is removed, or ends by itself.
func decodeFault(entry *yamldoc.Node, cluster clusterScenario) (plan.Fault, error) {
	hasFor := entry.Entry("for") != nil
	isOpenPause := !hasFor && isPauseWithoutLength(entry)
	if !hasFor && !endsByItself(entry) {
		length := placeholderFaultLength
		if isOpenPause {
			length = time.Minute // a scenario limits the length of a pause
		}
		entry = entry.Clone()
		entry.Keys = append(entry.Keys, scalarEntry("for", length.String()))
	}

	s, err := decodeEntry(entry, "faults", cluster)
	if err != nil {
		return plan.Fault{}, err
	}
	f := s.Timeline.Faults[0].resolve(0, s.Target.toPlan().ShardSlots())
	f.Line = 0
	if !hasFor {
		f.End = 0
	}
	if isOpenPause {
		delete(f.Params, "length_ns")
	}
	return f, nil
}

// isPauseWithoutLength reports whether an entry of timeline.faults freezes nodes once, and has no field "length".
func isPauseWithoutLength(entry *yamldoc.Node) bool {
	kind, fields := faultKindOf(entry)
	return kind.MayBeOpenEnded && fields.Entry("length") == nil && fields.Entry("every") == nil
}

// endsByItself reports whether a scenario accepts an entry of timeline.faults without "for".
func endsByItself(entry *yamldoc.Node) bool {
	kind, fields := faultKindOf(entry)
	if !kind.Instant || isPauseWithoutLength(entry) {
		return false
	}

	provider := fields.Entry("provider")
	waitsForCollection := provider != nil && plan.WaitsForCollection(provider.Value.Text)
	if fields.Entry("every") != nil || fields.Entry("idle") != nil || waitsForCollection {
		return false
	}

	_, restarts := kind.Param("restart")
	return !restarts || fields.Entry("restart") != nil
}

// faultKindOf returns the kind of an entry of timeline.faults, and the mapping under its name. Both are zero if the entry
// names no kind.
func faultKindOf(entry *yamldoc.Node) (plan.Kind, *yamldoc.Node) {
	for _, e := range entry.Keys {
		if kind, ok := plan.LookupKind(e.Key); ok {
			return kind, e.Value
		}
	}
	return plan.Kind{}, nil
}
