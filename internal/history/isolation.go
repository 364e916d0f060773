package history

// An Isolation is an isolation level against which transactions are checked. SQL's names mean different levels in
// different databases: PostgreSQL's repeatable read is snapshot isolation, and MySQL's is not.
type Isolation string

// These are the supported isolation levels.
const (
	ReadUncommitted    Isolation = "read uncommitted"
	ReadCommitted      Isolation = "read committed"
	SnapshotIsolation  Isolation = "snapshot isolation"
	Serializable       Isolation = "serializable"
	StrictSerializable Isolation = "strict serializable"
)

// IsolationLevels lists the levels from weakest to strongest. Each level forbids every anomaly that the earlier levels
// forbid.
var IsolationLevels = []Isolation{ReadUncommitted, ReadCommitted, SnapshotIsolation, Serializable, StrictSerializable}
