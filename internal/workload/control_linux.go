package workload

import (
	"errors"
	"time"
)

// fdControl is the load generator's end of the socket pair to its supervisor.
const fdControl = 3

// A call is one request line from the supervisor. Each gets an answer with the same id, in any order.
type call struct {
	ID     int64         `json:"id"`
	Verb   string        `json:"verb"` // see [service.control] and [service.do]
	Spec   *Spec         `json:"spec,omitempty"`
	Keys   []string      `json:"keys,omitempty"`
	Within time.Duration `json:"within_ns,omitempty"`
	End    time.Duration `json:"end_ns,omitempty"`
	Since  time.Duration `json:"since_ns,omitempty"`
	Probe  *Probe        `json:"probe,omitempty"`
	Nodes  []Node        `json:"nodes,omitempty"`
	Notice Notice        `json:"notice,omitzero"`

	Roles    bool        `json:"roles,omitempty"`    // the supervisor answers questions for the leader
	Question int64       `json:"question,omitempty"` // of role: the question that Role answers
	Role     *roleAnswer `json:"role,omitempty"`
}

// An answer is one line from the load generator; id 0 is an unsolicited update.
type answer struct {
	ID      int64   `json:"id"`
	Error   string  `json:"error,omitempty"`
	Code    string  `json:"code,omitempty"` // of Error: its key in sentinels, or ""
	MaxPerS float64 `json:"max_per_s,omitempty"`
	Report  *Report `json:"report,omitempty"`
	Back    *Back   `json:"back,omitempty"`
	Health  Health  `json:"health,omitzero"`
	News

	Refusal *Refusal   `json:"refusal,omitempty"` // of probe
	First   FirstWrite `json:"first,omitzero"`

	RoleOf   string `json:"role_of,omitempty"` // the node that the supervisor shall ask for the leader
	Question int64  `json:"question,omitempty"`
}

// sentinels are the errors that callers in the supervisor can match, the more specific first.
var sentinels = []struct {
	code string
	err  error
}{{"preload", ErrPreload}, {"none_succeeded", ErrNoneSucceeded}, {"not_running", ErrNotRunning}}

// fail puts an error into the answer.
func (a *answer) fail(err error) {
	a.Error = err.Error()
	for _, s := range sentinels {
		if errors.Is(err, s.err) {
			a.Code = s.code
			return
		}
	}
}

// err returns the error of an answer that has one. It matches the sentinel that the original error matched.
func (a *answer) err() error {
	e := &remoteError{message: a.Error}
	for _, s := range sentinels {
		if s.code == a.Code {
			e.sentinel = s.err
		}
	}
	return e
}

// A remoteError is an error of the load generator's process.
type remoteError struct {
	message  string
	sentinel error // may be nil
}

func (e *remoteError) Error() string { return e.message }
func (e *remoteError) Unwrap() error { return e.sentinel }
