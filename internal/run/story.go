package run

import "cmp"

// MaxDrawnConflicts is the number of a run's conflicts that get a story, and files in [ViolationsDir].
const MaxDrawnConflicts = 10

// A Story lists what happened from the last moment at which all was well to a violation or a failure. It holds only
// what was observed, and names no cause.
type Story struct {
	Span
	Title string `json:"title"` // the kind of violation or failure, such as "stale read"
	Key   string `json:"key,omitempty"`

	Steps []StoryStep `json:"steps"` // the most important ones, in the order of time
	// MoreLogs has further log lines of the span, and Omitted counts its faults and elections that are not among Steps.
	MoreLogs []StoryStep `json:"more_logs,omitempty"`
	Omitted  int         `json:"omitted,omitempty"`
	Notes    []string    `json:"notes,omitempty"` // sentences on the extent of the damage

	Lanes []StoryLane `json:"lanes"`
	// FirstLog is where the span begins in the log of the node that failed or replied last.
	FirstLog *LogPlace `json:"first_log,omitempty"`
}

// A StoryStep is one observation. It has either a text, or exactly one of the fields that follow Text.
type StoryStep struct {
	At   int64  `json:"at_ns"` // for a request, the time of its reply
	Node string `json:"node,omitempty"`
	// Rank orders the steps by importance. A short view omits the highest ranks first, and never the rank 0.
	Rank int `json:"rank"`
	// IsEvidence marks the requests that contradict each other, and a failure.
	IsEvidence bool       `json:"evidence,omitempty"`
	State      *NodeState `json:"state,omitempty"` // set if Node replied to a request

	Text     string         `json:"text,omitempty"`
	Request  *StoryRequest  `json:"request,omitempty"`
	Fault    *StoryFault    `json:"fault,omitempty"`
	Election *StoryElection `json:"election,omitempty"`
	Position *StoryPosition `json:"position,omitempty"`
	Log      *StoryLog      `json:"log,omitempty"`
}

// CompareTime orders steps by their time.
func (s StoryStep) CompareTime(other StoryStep) int { return cmp.Compare(s.At, other.At) }

// A StoryRequest is a request of the history. Its first fields are those of history.jsonl, except that "…" replaces
// the elements of a long value that the story is not about.
type StoryRequest struct {
	Op      int64   `json:"op"`
	Kind    string  `json:"kind"`
	Value   *string `json:"value,omitempty"`
	Expect  *string `json:"expect,omitempty"`
	Result  *string `json:"result,omitempty"`
	Swapped bool    `json:"swapped,omitempty"`
	Outcome string  `json:"outcome"`
	Call    int64   `json:"call_ns"`
	Error   string  `json:"error,omitempty"`

	Sends      int    `json:"sends"`
	FirstError string `json:"first_error,omitempty"` // the reply after which the client sent it again

	Finding ReadFinding `json:"finding,omitempty"`
	// Missing has the acknowledged writes that a value with appends lacks, and Repeated those that it has more than once.
	Missing  []string `json:"missing,omitempty"`
	Repeated []string `json:"repeated,omitempty"`
}

// A ReadFinding relates the result of a read to the write that a violation is about.
type ReadFinding string

// Values of [ReadFinding].
const (
	MissesWrite      ReadFinding = "misses_write"
	StillMissesWrite ReadFinding = "still_misses_write" // a later read has the same result
	FindsWrite       ReadFinding = "finds_write"        // a later read has the write that was missed
	Dissents         ReadFinding = "dissents"           // the reads before and after it agree on another result
)

// NodeState is what is known about a node at the time of its reply.
type NodeState struct {
	Role   Role   `json:"role,omitempty"`   // "" if it was not observed
	Leader string `json:"leader,omitempty"` // the node that was seen to lead, if that is another one
	Term   uint64 `json:"term,omitempty"`   // of the leader; 0 if the store reports none
	// ElectedAt is when the node was first seen to lead. It is 0 for a cluster's first leader.
	ElectedAt int64 `json:"elected_ns,omitempty"`

	// Unreachable has the replicas that were down, or to or from which a link was cut, from the call to the reply.
	// IsCutOff is set if the node and the remaining replicas were no majority.
	Unreachable []string `json:"unreachable,omitempty"`
	IsCutOff    bool     `json:"cut_off,omitempty"`

	// Pause is the kind of a fault that stalled the node, if that fault is active or has just ended.
	Pause       string `json:"pause,omitempty"`
	HasResumed  bool   `json:"resumed,omitempty"`
	RestartedAt int64  `json:"restarted_ns,omitempty"` // set if that was shortly before
}

// A Role is the part that a node had in its cluster, as the leader probe saw it.
type Role string

// Values of [Role].
const (
	RoleLeader       Role = "leader"
	RoleNextLeader   Role = "next_leader"   // the probe saw it lead just after the reply
	RoleLoggedLeader Role = "logged_leader" // only in stored results: it had logged an election
	RoleLastLeader   Role = "last_leader"   // it led when it was last probed, but may have stepped down
	RoleFormerLeader Role = "former_leader" // the predecessor of the leader, which may not know of that yet
	RoleFollower     Role = "follower"
)

// A StoryFault is a fault or an operator's action.
type StoryFault struct {
	ID        string         `json:"id"`
	Kind      string         `json:"kind"`
	Nodes     []string       `json:"nodes"` // names of nodes or links; see [ParseSite]
	Requested map[string]any `json:"requested,omitempty"`
	End       int64          `json:"end_ns"`           // as in [Fault.End]
	IsOutage  bool           `json:"outage,omitempty"` // it stops nodes or cuts links
	IsCrash   bool           `json:"crash,omitempty"`  // its only lasting effect is that its nodes are down
	// IsUnverified is set if no probe confirmed the effect.
	IsUnverified bool `json:"unverified,omitempty"`

	// LostFiles names the files that lost unsynced data, and LostAge is the age of the oldest lost change, if known.
	LostFiles string `json:"lost_files,omitempty"`
	LostAge   int64  `json:"lost_age_ns,omitempty"`
}

// A StoryElection is the first time that a node was seen to lead.
type StoryElection struct {
	Term         uint64 `json:"term,omitempty"`
	Previous     string `json:"previous,omitempty"`
	PreviousTerm uint64 `json:"previous_term,omitempty"`
}

// A StoryPosition is a sample of a replica's position in the log, and of its distance from the leader.
type StoryPosition struct {
	Position float64 `json:"position"`
	Lag      float64 `json:"lag"`
}

// A StoryLog is a line of a node's log, without its timestamp and level.
type StoryLog struct {
	LogPlace
	Text string `json:"text"`
	// IsTimeRough is set if the line was dated by when it reached the file, which is checked a few times a second.
	IsTimeRough bool `json:"rough_time,omitempty"`
}

// A LogPlace is a line of a log file. File is relative to the run's directory.
type LogPlace struct {
	File string `json:"file"`
	Line int    `json:"line"`
}

// A StoryLane has the periods of one node that overlap a story.
type StoryLane struct {
	Node    string        `json:"node"`
	Periods []StoryPeriod `json:"periods,omitempty"`
}

// A StoryPeriod is a time in which a node led, was down, or had a fault.
type StoryPeriod struct {
	Span
	Type  PeriodType  `json:"type"`
	Term  uint64      `json:"term,omitempty"`
	Fault *StoryFault `json:"fault,omitempty"`
}

// A PeriodType is the kind of a [StoryPeriod].
type PeriodType string

// Values of [PeriodType].
const (
	LeaderPeriod PeriodType = "leader"
	DownPeriod   PeriodType = "down"
	FaultPeriod  PeriodType = "fault" // or an action
)
