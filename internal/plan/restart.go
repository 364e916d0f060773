package plan

import "time"

// A Restart is the restart policy for a node's process that exits by itself.
type Restart struct {
	Policy string `json:"policy"`
	// delay before a restart; 0 means a backoff that doubles from 100ms
	Delay time.Duration `json:"delay_ns,omitempty"`
	Max   int           `json:"max,omitempty"` // maximum number of consecutive restarts; 0 means no limit
}

// Values of [Restart.Policy]. RestartNever is also a value of a fault's `restart` parameter.
const (
	RestartNever     = "never"
	RestartOnFailure = "on-failure"
	RestartAlways    = "always"
)

// StaysDown reports whether a fault has `restart: never`, and so leaves its nodes down.
func (p Params) StaysDown() bool { return p.String("restart") == RestartNever }
