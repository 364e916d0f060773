package plan

import "time"

// A Restart is the policy for a process that exits by itself.
type Restart struct {
	Policy string        `json:"policy"`
	Delay  time.Duration `json:"delay_ns,omitempty"` // 0 for a backoff that doubles from 100ms
	Max    int           `json:"max,omitempty"`      // limit of consecutive restarts; 0 for none
}

// Values of [Restart.Policy]. RestartNever is also a value of a fault's parameter restart.
const (
	RestartNever     = "never"
	RestartOnFailure = "on-failure"
	RestartAlways    = "always"
)

// StaysDown reports whether a fault has restart: never.
func (p Params) StaysDown() bool { return p.String("restart") == RestartNever }
