package main

// The libraries, as the service names them.
const (
	hashicorp = "hashicorp"
	etcd      = "etcd"
)

var libraryModules = map[string]string{hashicorp: "github.com/hashicorp/raft", etcd: "go.etcd.io/raft/v3"}

// A bug is a mistake in a Raft library, or in the service that uses it.
type bug struct {
	name, library string
	area          string
	description   string
	// harm names the scenario in testdata/harm under which the nodes' own record has shown the bug's harm.
	harm string
	// isHeldOut marks the test set. Do not look at how a search fares on these bugs while you change the search.
	isHeldOut bool
	isReal    bool   // see realBugs
	edits     []edit // none if the service switches the bug on
}

// An edit replaces a fragment in one function of a library. In replacement, $0 is that fragment, and $BUG is an
// expression that is true if the bug is switched on.
type edit struct{ file, function, fragment, replacement string }

// inBothVotes returns the same edit for hashicorp/raft's vote and pre-vote.
func inBothVotes(fragment, replacement string) []edit {
	return []edit{
		{"raft.go", "requestVote", fragment, replacement},
		{"raft.go", "requestPreVote", fragment, replacement},
	}
}

var bugs = []bug{
	{
		name:        "vote-ignores-index",
		library:     hashicorp,
		area:        "votes",
		description: "a voter compares only the terms of the last entries",
		harm:        "lagging-candidate",
		edits:       inBothVotes("req.LastLogIndex {", "req.LastLogIndex && !$BUG {"),
	},
	{
		name:        "vote-ignores-log",
		library:     etcd,
		area:        "votes",
		description: "a voter does not compare the logs",
		harm:        "lagging-candidate",
		isHeldOut:   true,
		edits:       []edit{{"log.go", "isUpToDate", "their.term >", "$BUG || $0"}},
	},
	{
		name:        "keeps-conflicting-entry",
		library:     hashicorp,
		area:        "log matching",
		description: "a follower keeps its entry at an index, although the term differs",
		harm:        "conflict",
		edits:       []edit{{"raft.go", "appendEntries", "storeEntry.Term", "$0 && !$BUG"}},
	},
	{
		name:        "previous-term-unchecked",
		library:     hashicorp,
		area:        "log matching",
		description: "a follower appends after an entry of another term",
		harm:        "conflict",
		edits:       []edit{{"raft.go", "appendEntries", "!= prevLogTerm", "$0 && !$BUG"}},
	},
	{
		name:        "append-matches-index",
		library:     etcd,
		area:        "log matching",
		description: "a follower accepts entries if it has any entry before them",
		harm:        "long-tail",
		isHeldOut:   true,
		edits: []edit{
			{"log.go", "maybeAppend", "(a.prev)", "$0 && !($BUG && a.prev.index <= l.lastIndex())"},
		},
	},
	{
		name:        "commits-without-quorum",
		library:     hashicorp,
		area:        "commitment",
		description: "the leader commits what any one node has stored",
		harm:        "relay",
		edits: []edit{
			{"commitment.go", "recalculate", "/2]", "$0; if $BUG { quorumMatchIndex = matched[len(matched)-1] }"},
		},
	},
	{
		name:        "acknowledges-own-append",
		library:     etcd,
		area:        "commitment",
		description: "a write is acknowledged once it is in the node's own log",
		harm:        "relay",
		isHeldOut:   true,
	},
	{
		name:        "log-not-synced",
		library:     hashicorp,
		area:        "persistence",
		description: "the log is never synced",
		harm:        "power",
	},
	{
		name:        "syncs-periodically",
		library:     etcd,
		area:        "persistence",
		description: "the log is synced twice a second, instead of before each reply",
		harm:        "power",
	},
	{
		name:        "snapshot-not-synced",
		library:     hashicorp,
		area:        "persistence",
		description: "a snapshot's data is not synced before the log is truncated",
		harm:        "power",
		isHeldOut:   true,
		edits:       []edit{{"file_snapshot.go", "finalize", "noSync", "$0 && !$BUG"}},
	},
	{
		name:        "read-trusts-role",
		library:     hashicorp,
		area:        "reads, leases",
		description: "after one barrier, a node reads locally for as long as it believes that it leads",
		harm:        "pauses",
	},
	{
		name:        "read-only-verifies-leader",
		library:     hashicorp,
		area:        "reads, leases",
		description: "a new leader reads before it has applied its predecessor's writes",
		harm:        "power",
	},
	{
		name:        "lease-counts-ticks",
		library:     etcd,
		area:        "reads, leases",
		description: "the leader's lease does not run out during a pause",
		harm:        "pauses",
		isHeldOut:   true,
	},
	{
		name:        "read-before-apply",
		library:     etcd,
		area:        "reads, leases",
		description: "a read does not wait until its read index is applied",
		harm:        "lag",
	},
	{
		name:        "refuses-appended-write",
		library:     hashicorp,
		area:        "retries",
		description: "a leader that steps down tells its clients that their writes had no effect",
		harm:        "slow-links",
		isHeldOut:   true,
	},
	{
		name:        "retries-on-new-leader",
		library:     hashicorp,
		area:        "retries",
		description: "a leader that steps down sends its open writes to its successor",
		harm:        "slow-links",
	},
	{
		name:        "proposes-again",
		library:     etcd,
		area:        "retries",
		description: "a write that takes half a second is proposed again",
		harm:        "slow-links",
	},
	{
		name:        "restore-keeps-values",
		library:     hashicorp,
		area:        "snapshots",
		description: "installing a snapshot adds keys, but replaces no value",
		harm:        "lag",
		isHeldOut:   true,
	},
	{
		name:        "snapshot-not-restored",
		library:     etcd,
		area:        "snapshots",
		description: "a snapshot from the leader advances the index, but not the data",
		harm:        "lag",
	},
	{
		name:        "snapshot-not-saved",
		library:     etcd,
		area:        "snapshots",
		description: "a snapshot from the leader is not written to the disk",
		harm:        "lag",
	},
	{
		name:        "founder-restarts-alone",
		library:     hashicorp,
		area:        "membership",
		description: "after a restart, the first node is the only member of its cluster",
		harm:        "power",
	},
	{
		name:        "snapshot-has-first-members",
		library:     etcd,
		area:        "membership",
		description: "a snapshot stores the cluster's first membership",
		harm:        "power",
	},
}
