package run

// DeclarePositionHint is the remedy for a target whose replicas report no position.
const DeclarePositionHint = `add to target a line such as position: {http: ":8080/status", field: applied_index}`

// A ReplicaOutcome says whether a replica reached its leader's position after the load had ended.
type ReplicaOutcome string

// Values of [ReplicaOutcome].
const (
	ReplicaCaughtUp   ReplicaOutcome = "caught_up"
	ReplicaCatchingUp ReplicaOutcome = "catching_up" // it was still advancing when the wait ended
	ReplicaStuck      ReplicaOutcome = "stuck"
	ReplicaUnknown    ReplicaOutcome = "unknown"     // it stopped reporting its position, or may only be pausing
	ReplicaNotChecked ReplicaOutcome = "not_checked" // its position could not be compared before the load either
	ReplicaExempt     ReplicaOutcome = "exempt"      // it is not meant to follow a log, such as an arbiter
)

// CatchUpData is the data of a [CatchUpEnded] event.
type CatchUpData struct {
	Replicas []ReplicaCatchUp `json:"replicas,omitempty"`
}

// A ReplicaCatchUp is the result of the wait for one replica. With several shards, it is that of the worst.
type ReplicaCatchUp struct {
	Node    string         `json:"node"`
	Outcome ReplicaOutcome `json:"outcome"`
	// Why explains any outcome but [ReplicaCaughtUp] and [ReplicaExempt]. It continues a sentence that begins with Node.
	Why   string `json:"why,omitempty"`
	Unit  string `json:"unit,omitempty"`     // what its position counts, in the plural
	Delay int64  `json:"delay_ns,omitempty"` // how long it is configured to wait before it applies an entry
	// ReachedAt is when it reached the position that its leader had after the load.
	ReachedAt int64 `json:"reached_ns,omitempty"`
	// NeverMoved is set if no position in its log changed during the run.
	NeverMoved bool `json:"never_moved,omitempty"`
}

// Replication says whether all replicas kept up with their leaders.
type Replication struct {
	Verdict  string       `json:"verdict"` // "ok", "stuck", "unknown" or "not_checked"
	Why      string       `json:"why"`
	Replicas []ReplicaLag `json:"replicas,omitempty"`
}

// A ReplicaLag describes how far a replica fell behind.
type ReplicaLag struct {
	ReplicaCatchUp
	// MaxLag is its largest distance from the leader, in Unit: during Behind, or else in the whole run. It is nil if
	// that was never measured.
	MaxLag *float64 `json:"max_lag,omitempty"`
	// MaxUnobserved is the longest time for which a slow or failing probe did not read its position.
	MaxUnobserved int64 `json:"max_unobserved_ns,omitempty"`
	// Behind is the period in which it was furthest behind, or nil if it kept up. The end is 0 if it never caught up.
	Behind *Span `json:"behind,omitempty"`
}
