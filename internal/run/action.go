package run

// Events of operator actions. Their Fix is the action's id.
const (
	ActionStarted EventType = "action.started" // Fix, Kind, Nodes, Requested
	ActionEnded   EventType = "action.ended"   // Fix, Kind, Nodes, Measured, Bit, Text = why
	MemberChanged EventType = "member"         // Node, Kind: its new state, such as [MemberRemoved]
)

// Kinds of a [MemberChanged] event. The outcome of a change is unknown while a node is joining or leaving.
const (
	MemberJoining = "joining"
	MemberJoined  = "member"
	MemberLeaving = "leaving"
	MemberRemoved = "removed"
	MemberDown    = "down" // a fault with restart: never has ended
)

// RejectedKey is the entry of an event's Measured that holds the message with which the store refused an action or fix.
const RejectedKey = "rejected"

// Action describes one operator action: the request, whether it took effect, and its client impact.
type Action struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"`
	Start int64  `json:"start_ns"` // the planned time if it never started
	Done  int64  `json:"done_ns"`  // when it was verified or failed; 0 if never
	End   int64  `json:"end_ns"`   // of the period of `during`: Done, or the end of its `for` if that is later

	Nodes     []string       `json:"nodes"`
	Requested map[string]any `json:"requested"`
	Measured  map[string]any `json:"measured"`
	Verified  Bit            `json:"verified"`
	Why       string         `json:"why,omitempty"`
	Rejected  string         `json:"rejected,omitempty"` // the store's message, if it refused

	// Before is the baseline and During the period from Start to End. Each is nil if the run has no such period.
	Before *Pace `json:"before,omitempty"`
	During *Pace `json:"during,omitempty"`
	Errors int64 `json:"errors"` // operations of that period that failed or have an unknown outcome
}
