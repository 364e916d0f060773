package run

import "io/fs"

// Event types for faults that have a trigger, which is a `when` clause.
const (
	// TriggerFired records that the event that a fault waits for was seen at T. It sets Fault, Kind, Node and Text, and
	// Data is a [Trigger].
	TriggerFired EventType = "trigger.fired"
	// TriggerExpired records that a trigger never fired, so its fault is not injected. It sets Fault, Kind and Text,
	// and Data is a [Trigger].
	TriggerExpired EventType = "trigger.expired"
)

// A Trigger is the outcome of a `when` clause, which delays a fault or an action until an event occurs. The events of
// an action's trigger set Fix in place of Fault.
type Trigger struct {
	When  string `json:"when"`            // the event that the scenario asked to wait for
	Armed int64  `json:"armed_ns"`        // time when the wait for the event began
	At    int64  `json:"at_ns,omitempty"` // time of the event; 0 if the trigger never fired
	Node  string `json:"node,omitempty"`  // node on which the event occurred
	// the observed event: a call with its file or function name, or a log line
	Event   string   `json:"event,omitempty"`
	Why     string   `json:"why,omitempty"`     // why the trigger never fired
	Similar []string `json:"similar,omitempty"` // similar events that did occur, if the trigger never fired
}

// FileOpsFile is the name of the file that holds a JSON array of [FileOp]. It lists the kinds of file operation that
// the nodes performed, if the run watched file operations.
const FileOpsFile = "fileops.json"

// A FileOp counts how often one process of a node performed one kind of file operation. The counts begin anew when the
// node restarts. The values of Op, File and PreviousOp can be copied into a fault's `when` clause.
type FileOp struct {
	Node       string `json:"node"`
	Start      int    `json:"start"` // which start of the node the calls belong to; 1 for the first start
	Op         string `json:"op"`
	File       string `json:"file"`         // path in the data directory, as a glob with * for generated parts
	To         string `json:"to,omitempty"` // for a rename, the new path, in the same form as File
	PreviousOp string `json:"previous"`     // the preceding operation on the same file, or "none"
	Example    string `json:"example"`      // the actual path in the first call
	Count      int64  `json:"count"`
	First      int64  `json:"first_ns"` // time of the first call; negative before the load starts
	Last       int64  `json:"last_ns"`

	Again []int64 `json:"again_ns,omitempty"` // times of up to 16 later calls, at least 500 ms apart
	// DurableVersions holds two version numbers of the data that is durable on the disk: before and after the first
	// call. They are 0 if unknown. Within one start of a node, two power losses at the same version leave the same
	// files.
	DurableVersions [2]uint64 `json:"durable,omitzero"`

	Tearable int64 `json:"tearable,omitempty"` // number of writes that crossed a sector boundary
	Appends  int64 `json:"appends,omitempty"`  // number of writes that extended their file
}

// MissingFileOp is the [FileOp.Op] of a lookup of a file that does not exist. A trigger cannot wait for it.
const MissingFileOp = "missing"

// ReadFileOps returns the content of [FileOpsFile].
func ReadFileOps(fsys fs.FS) (ops []FileOp, err error) {
	err = ReadJSON(fsys, FileOpsFile, &ops)
	return ops, err
}
