package run

import "io/fs"

// Events of a fault's trigger.
const (
	// TriggerFired records that the event that a fault waits for was seen at T. It sets Fault, Kind, Node and Text, and
	// Data is a [Trigger].
	TriggerFired EventType = "trigger.fired"
	// TriggerExpired records that a trigger never fired, so its fault is not injected. It sets Fault, Kind and Text,
	// and Data is a [Trigger].
	TriggerExpired EventType = "trigger.expired"
)

// A Trigger is the outcome of a fault's `when` clause, which delays the fault until an event occurs.
type Trigger struct {
	When    string   `json:"when"`              // the requested event
	Armed   int64    `json:"armed_ns"`          // time when the wait for the event began
	At      int64    `json:"at_ns,omitempty"`   // time of the event; 0 if the trigger never fired
	Node    string   `json:"node,omitempty"`    // node on which the event occurred
	Event   string   `json:"event,omitempty"`   // the call with its real file or function name, or the log line
	Why     string   `json:"why,omitempty"`     // why the trigger never fired
	Similar []string `json:"similar,omitempty"` // similar events that did occur, if the trigger never fired
}

// FileOpsFile holds a JSON array of [FileOp]: the kinds of file operation that a run saw, if it watched file
// operations.
const FileOpsFile = "fileops.json"

// A FileOp counts one kind of file operation from one start of a node to the next. Op, File and Previous are valid
// values of a trigger.
type FileOp struct {
	Node     string `json:"node"`
	Start    int    `json:"start"` // 1 for the node's first start
	Op       string `json:"op"`
	File     string `json:"file"`         // path in the data directory, as a glob with * for generated parts
	To       string `json:"to,omitempty"` // the new name of a rename, in the same form
	Previous string `json:"previous"`     // the preceding operation on the same file, or "none"
	Example  string `json:"example"`      // the real path in the first call
	Count    int64  `json:"count"`
	First    int64  `json:"first_ns"` // time of the first call; negative before the load starts
	Last     int64  `json:"last_ns"`

	Again []int64 `json:"again_ns,omitempty"` // times of up to 16 later calls, at least 500 ms apart
	// Durable holds the version number of the disk's durable state before and after the first call; 0 if unknown.
	// Within one start of a node, power losses at the same version leave the same files.
	Durable [2]uint64 `json:"durable,omitzero"`
}

// ReadFileOps returns the content of [FileOpsFile].
func ReadFileOps(fsys fs.FS) (ops []FileOp, err error) {
	err = ReadJSON(fsys, FileOpsFile, &ops)
	return ops, err
}
