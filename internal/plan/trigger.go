package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Trigger injects a fault when an event occurs instead of at a fixed time. The wait for the event begins at the
// fault's Start, and the fault then lasts for End-Start from the event. The event is a log line (Log), a function call
// (Function) or, if neither field is set, a file operation. A trigger can also start an [Action]; the wait then begins
// at the action's At.
type Trigger struct {
	On string `json:"on"` // selector of the nodes to watch

	Op   string `json:"op,omitempty"`   // one of [FileOps]; "" for any
	File string `json:"file,omitempty"` // glob for the file's name or, with a slash, its path in the data directory
	// Previous is the operation that must precede the call on the same file, or [NoPreviousOp]. "" accepts any
	// operation.
	Previous string `json:"previous,omitempty"`
	// Hold states whether the fault is injected before the call takes effect ([HoldBefore], the default) or after
	// ([HoldAfter]).
	Hold string `json:"hold,omitempty"`
	// Tearable selects only writes that cross a sector boundary, of which a power loss can keep a part.
	Tearable bool `json:"tearable,omitempty"`

	Log      string `json:"log,omitempty"`      // text or regular expression in a line of stdout or stderr
	Function string `json:"function,omitempty"` // a suffix of the function's name

	// Nth states which occurrence of the event on one node fires the trigger. The default is 1.
	Nth int `json:"nth,omitempty"`
	// After is the id of a fault that must be injected, or of an action that must have ended, before the wait begins.
	After  string        `json:"after,omitempty"`
	Within time.Duration `json:"within_ns,omitempty"` // the time from the fault's Start until the trigger expires
	// Delay is the time from the event to the injection, in which the node keeps running.
	Delay time.Duration `json:"delay_ns,omitempty"`
}

// Values of [Trigger.Hold].
const (
	HoldBefore = "before"
	HoldAfter  = "after"
)

// NoPreviousOp is the [Trigger.Previous] of the first operation on a file since the node's start.
const NoPreviousOp = "none"

// FileOps are the file operations that triggers and disk faults can select. open includes create.
var FileOps = []string{
	"fsync", "write", "read", "open", "create", "rename", "unlink", "truncate", "fallocate", "mkdir", "rmdir", "link",
}

// OnFile reports whether t waits for a file operation. It returns false if t is nil.
func (t *Trigger) OnFile() bool { return t != nil && t.Log == "" && t.Function == "" }

// String describes the event, as in `before rename #2 of "*.snap" on leader`.
func (t *Trigger) String() string {
	nth := ""
	if t.Nth > 1 {
		nth = fmt.Sprintf(" #%d", t.Nth)
	}
	var words []string
	add := func(format, value string) {
		if value != "" {
			words = append(words, fmt.Sprintf(format, value))
		}
	}
	add("log line"+nth+" %q", t.Log)
	add("call"+nth+" of %s", t.Function)
	if t.OnFile() {
		add("%s", t.Hold)
		if t.Tearable {
			add("%s", "tearable")
		}
		add("%s"+nth, t.Op)
		if t.Op == "" {
			add("%s"+nth, "any operation")
		}
		add("of %q", t.File)
		add("(previous: %s)", t.Previous)
	}
	add("on %s", t.On)
	add("after %s", t.After)
	if t.Delay > 0 {
		return fmt.Sprintf("%s, delayed by %v", strings.Join(words, " "), t.Delay)
	}
	return strings.Join(words, " ")
}

// HasTriggers reports whether a fault or an action of the plan waits for an event.
func (p *Plan) HasTriggers() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.When != nil }) ||
		slices.ContainsFunc(p.Actions, func(a Action) bool { return a.When != nil })
}

// HasFileTriggers reports whether a fault or an action of the plan waits for a file operation.
func (p *Plan) HasFileTriggers() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.When.OnFile() }) ||
		slices.ContainsFunc(p.Actions, func(a Action) bool { return a.When.OnFile() })
}
