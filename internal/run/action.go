package run

// Event types of operator actions, such as a membership change or a compaction. In the events of an action, [Event.Fix]
// holds the action's id.
const (
	// ActionStarted records the start of an action. The event sets the fields Fix, Kind, Nodes and Requested.
	ActionStarted EventType = "action.started"
	// ActionEnded records the outcome of an action. The event sets the fields Fix, Kind, Nodes and Measured. Its Bit
	// field records whether the action took effect, and Text explains the outcome.
	ActionEnded EventType = "action.ended"
	// MemberChanged records that the membership of Node changed. Kind is the new state, such as [MemberRemoved].
	MemberChanged EventType = "member"
)

// Kinds of a [MemberChanged] event. The outcome of a change is unknown while a node is joining or leaving.
const (
	MemberJoining = "joining"
	MemberJoined  = "member"
	MemberLeaving = "leaving"
	MemberRemoved = "removed"
	MemberDown    = "down" // the node stays down after a fault with `restart: never`
)

// RejectedKey is the key in [Event.Measured] that holds the message with which the store refused an action or a fix.
const RejectedKey = "rejected"

// HeldKey is the key in [Action.Measured] that holds the nanoseconds for which the action's trigger blocked a node.
const HeldKey = "held_ns"

// Action describes one operator action: the request, whether it took effect, and its client impact.
type Action struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"`
	Start int64  `json:"start_ns"` // start time; the planned time if the action never started
	Done  int64  `json:"done_ns"`  // time when the action was verified or failed; 0 if neither happened
	// End is the end of the period that the `during` clause of an expectation refers to. It equals Done, or the end of
	// the action's `for` duration if that is later.
	End int64 `json:"end_ns"`

	Nodes     []string       `json:"nodes"`
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	Verified  Bit            `json:"verified"`
	Why       string         `json:"why,omitempty"`
	Brief     string         `json:"brief,omitempty"`    // the main measurement, if Why has more
	Rejected  string         `json:"rejected,omitempty"` // the store's error message, if the store refused the action

	Trigger *Trigger `json:"trigger,omitempty"` // the outcome of the action's `when` clause; nil if it has none

	// Before is the client performance in the baseline, and During is the client performance from Start to End. Each is
	// nil if the run has no such period.
	Before *Pace `json:"before,omitempty"`
	During *Pace `json:"during,omitempty"`
	Errors int64 `json:"errors"` // number of operations from Start to End that failed or have an unknown outcome

	Name string `json:"name,omitempty"` // the name that the scenario gives the action
}
