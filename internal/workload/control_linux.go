package workload

import (
	"errors"
	"time"

	"brownout/internal/run"
)

// fdControl is the file descriptor of the load generator's end of the socket pair that connects it to its supervisor.
const fdControl = 3

// A controlCall is one JSON line from the supervisor to the load generator. Each call gets a reply with the same id.
// Replies may arrive in any order.
type controlCall struct {
	ID        int64         `json:"id"`
	Verb      string        `json:"verb"` // the command; see [service.handleControl] and [service.runJob]
	Spec      *Spec         `json:"spec,omitempty"`
	Keys      []string      `json:"keys,omitempty"`
	TimeLimit time.Duration `json:"within_ns,omitempty"`
	Recovery  time.Duration `json:"recovery_ns,omitempty"` // see [Generator.ReadBackRequests]
	Latency   time.Duration `json:"latency_ns,omitempty"`  // see [Generator.ConnectSpares]
	End       time.Duration `json:"end_ns,omitempty"`
	Since     time.Duration `json:"since_ns,omitempty"`
	Probe     *Probe        `json:"probe,omitempty"`
	Nodes     []Node        `json:"nodes,omitempty"`
	Notice    AuditNotice   `json:"notice,omitzero"`

	Comparison ReplicaComparison `json:"comparison,omitzero"`

	Roles   bool         `json:"roles,omitempty"`    // true if the supervisor can look up the leader for the clients
	QueryID int64        `json:"question,omitempty"` // with the verb "role": the id of the query that Role answers
	Role    *leaderReply `json:"role,omitempty"`
}

// A controlReply is one JSON line from the load generator to the supervisor. ID 0 marks an unsolicited update.
type controlReply struct {
	ID         int64            `json:"id"`
	Error      string           `json:"error,omitempty"`
	Code       string           `json:"code,omitempty"` // the code that sentinelCodes gives to Error, or "" if it has none
	Capacity   run.Capacity     `json:"capacity,omitzero"`
	Report     *Report          `json:"report,omitempty"`
	FinalReads *FinalReadResult `json:"back,omitempty"`
	Health     Health           `json:"health,omitzero"`
	LoadUpdate

	Refusal    *Refusal   `json:"refusal,omitempty"` // set if a probe never succeeded
	FirstWrite FirstWrite `json:"first,omitzero"`

	Readable     []string             `json:"readable,omitempty"`
	ReplicaReads run.ReplicaReadsData `json:"replica_reads,omitzero"`
	CanariesLeft int                  `json:"canaries_left,omitempty"`

	LeaderQueryNode string `json:"role_of,omitempty"` // asks the supervisor to query this node for the leader
	QueryID         int64  `json:"question,omitempty"`

	Takeover *Takeover `json:"takeover,omitempty"`
}

// sentinelCodes assigns a code to each error that callers in the supervisor can match with [errors.Is]. More specific
// errors come first.
var sentinelCodes = []struct {
	code string
	err  error
}{{"preload", ErrPreload}, {"none_succeeded", ErrNoneSucceeded}, {"not_running", ErrNotRunning}}

// setError stores err and its sentinel code in the reply.
func (r *controlReply) setError(err error) {
	r.Error = err.Error()
	for _, s := range sentinelCodes {
		if errors.Is(err, s.err) {
			r.Code = s.code
			return
		}
	}
}

// err returns the error of a failed reply. It matches the same sentinel as the original error.
func (r *controlReply) err() error {
	e := &remoteError{message: r.Error}
	for _, s := range sentinelCodes {
		if s.code == r.Code {
			e.sentinel = s.err
		}
	}
	return e
}

// A remoteError is an error that occurred in the load generator's process.
type remoteError struct {
	message  string
	sentinel error // may be nil
}

func (e *remoteError) Error() string { return e.message }
func (e *remoteError) Unwrap() error { return e.sentinel }
