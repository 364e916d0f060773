package search

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// A Fault is one entry of a scenario's timeline: a fault, an action or a change of the load.
type Fault struct {
	At   time.Duration `json:"at_ns"`
	For  time.Duration `json:"for_ns"`
	Kind string        `json:"kind"`
	// the fault's parameters in YAML, in which {for} is a placeholder for the fault's duration
	Params Params `json:"words"`
	// Ramp is the time in which the fault rises to its full intensity, or 0 if it begins with that.
	Ramp time.Duration `json:"ramp_ns,omitempty"`
	// Call names the call into which a request fault is injected; see the method String of hunt.Call.
	Call string `json:"call,omitempty"`
	// CrashPoint names the crash point that the fault tests, in a crashtest.
	CrashPoint string `json:"point,omitempty"`

	// When and Wait describe an optional trigger. A fault with a trigger begins when the trigger's event occurs, at
	// most Wait after At.
	When string        `json:"when,omitempty"` // the trigger's fields in YAML
	Wait time.Duration `json:"wait_ns,omitempty"`
	// whether the trigger is armed only once the previous fault has been injected
	ArmAfterPrevious bool `json:"chained,omitempty"`
}

// LoadKind is the [Fault.Kind] of an entry that changes the load. Its parameters are those of the change.
const LoadKind = "load"

// LengthPlaceholder stands for the fault's duration in [Fault.Params].
const LengthPlaceholder = "{for}"

// The range of a generated fault's duration. Shrinking keeps to the minimum, and the limits on stalls allow for the
// maximum.
const (
	MinFaultLength = 300 * time.Millisecond
	MaxFaultLength = 3500 * time.Millisecond
)

// String returns the fault in scenario syntax.
func (f Fault) String() string {
	length := quantity.Duration(f.For)
	if f.ChangesLoad() {
		return fmt.Sprintf("{at: %s, for: %s, %s}", quantity.Duration(f.At), length, f.Params)
	}

	ends := fmt.Sprintf("for: %s, ", length)
	if strings.Contains(string(f.Params), LengthPlaceholder) {
		ends = ""
	}
	if f.Ramp > 0 {
		ends += fmt.Sprintf("profile: {ramp: %s}, ", quantity.Duration(f.Ramp))
	}
	if f.When != "" {
		ends = fmt.Sprintf("when: {%s, within: %s}, %s", f.When, quantity.Duration(f.Wait), ends)
	}
	return fmt.Sprintf("{at: %s, %s%s: {%s}}",
		quantity.Duration(f.At), ends, f.Kind, strings.ReplaceAll(string(f.Params), LengthPlaceholder, length))
}

// End returns the latest time at which the fault can end.
func (f Fault) End() time.Duration { return f.At + f.Wait + f.For }

// LatestEnd returns the latest time at which one of the faults or actions can end.
func LatestEnd(entries []Fault) (end time.Duration) {
	for _, f := range entries {
		end = max(end, f.End())
	}
	return end
}

// WipesDisk reports whether the fault empties a node's disk.
func (f Fault) WipesDisk() bool { return f.Params.Get("data") == "lost" }

// RestartsNode reports whether the fault makes a node restart from the data on its disk.
func (f Fault) RestartsNode() bool {
	staysDown := f.Kind == plan.MemberRemove || f.Params.Get("restart") == plan.RestartNever
	return plan.EffectsOf(f.Kind, nil).Any(plan.EndsProcess) && !staysDown && !f.WipesDisk()
}

// tracesNode reports whether the fault sets a breakpoint in a node's program.
func (f Fault) tracesNode() bool { return plan.EffectsOf(f.Kind, nil).Any(plan.DelaysCode) }

// IsAction reports whether the timeline entry is an operator action, which belongs in timeline.actions.
func (f Fault) IsAction() bool {
	_, ok := plan.LookupActionKind(f.Kind)
	return ok
}

// ChangesLoad reports whether the timeline entry belongs in timeline.load.
func (f Fault) ChangesLoad() bool { return f.Kind == LoadKind }

// SplitFaultsAndActions separates timeline entries into faults and operator actions. It leaves out changes of the load.
func SplitFaultsAndActions(all []Fault) (faults, actions []Fault) {
	for _, f := range all {
		if f.IsAction() {
			actions = append(actions, f)
		} else if !f.ChangesLoad() {
			faults = append(faults, f)
		}
	}
	return faults, actions
}

// CallsOf names the calls into which the faults are injected. It returns "" if there are none.
func CallsOf(faults []Fault) string {
	var names []string
	for _, f := range faults {
		if f.Call != "" && !slices.Contains(names, f.Call) {
			names = append(names, f.Call)
		}
	}
	return strings.Join(names, "; ")
}

// lastCrashPoint returns the name of the last crash point that the faults test, or "" if they test none.
func lastCrashPoint(faults []Fault) string {
	for _, f := range slices.Backward(faults) {
		if f.CrashPoint != "" {
			return f.CrashPoint
		}
	}
	return ""
}

// CanFilterCalls reports whether a kind of fault can be limited to one file or to a share of the calls.
func CanFilterCalls(kind string) bool { return kind == "disk.delay" || kind == "disk.hang" }
