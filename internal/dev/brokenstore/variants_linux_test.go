package main

// These are the faults that the test scenarios inject.
const (
	delay     = "for: 1s, net.delay: {from: client, to: n1, add: 5ms}"
	kill      = "process.kill: {on: n1, restart: 300ms}"
	powerLoss = "power.loss: {on: n1, restart: 300ms}"
)

// These scenario overrides are for the test cases that need another load or other guarantees than the default.
var (
	withCAS            = []string{"workload.mix={get: 40%, put: 20%, cas: 40%}"}
	declaredStale      = []string{"target.guarantees.consistency=stale_reads", "expect=[no acknowledged write is lost]"}
	readCommitted      = []string{"workload.isolation=read committed"}
	snapshotIsolation  = []string{"target.guarantees.isolation=snapshot_isolation"}
	strictSerializable = []string{"expect=[strict serializable, no acknowledged write is lost]"}
	oneClient          = []string{"workload.load={rate: 20/s, clients: 1}"}
)

// A storeVariant is a test case: the store's switches, a fault, and the verdict that the run must get.
type variant struct {
	switches string
	fault    string
	verdict  string
	reason   string // a regular expression for the verdict's reason
	set      []string
	inSample bool // true if make test runs this case; the others need BROWNOUT_BUGS
}

// storeVariants lists the test cases for each workload. The defects come from the workloads' guarantees and from public
// bug reports, not from what the checkers look for.
var variants = map[string][]variant{
	"kv": {
		{switches: "no-fsync", fault: powerLoss, verdict: "violation", reason: "lost"},
		{switches: "forgets-all", fault: kill, verdict: "violation", reason: "lost"},
		{switches: "forgets-one", fault: kill, verdict: "violation", reason: "lost"},
		{switches: "drops-writes", fault: delay, verdict: "violation", reason: "not linearizable"},
		{switches: "stale-reads", fault: delay, verdict: "violation", reason: "not linearizable"},
		{switches: "wrong-key", fault: delay, verdict: "violation", reason: "not linearizable"},
		{switches: "applies-refused", fault: delay, verdict: "violation", reason: "not linearizable"},
		{switches: "racy-cas", fault: delay, set: withCAS, verdict: "violation", reason: "not linearizable"},
		{switches: "stale-reads forgets-tail", fault: kill, set: declaredStale, verdict: "violation", reason: "lost"},
		{switches: "writes-wedge", fault: delay, verdict: "fail", reason: "serves no put"},
		{switches: "reads-fail", fault: delay, verdict: "fail", reason: "serves no get"},

		{fault: powerLoss, set: withCAS, verdict: "pass"},
		{switches: "slow-restart", fault: kill, verdict: "pass"},
		{switches: "few-connections", fault: kill, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: kill, verdict: "pass"},
		{switches: "stale-reads", fault: powerLoss, set: declaredStale, verdict: "pass"},
	},
	"watch": {
		{switches: "watch-stalls", fault: delay, verdict: "violation", reason: "stall"},
		{switches: "delivery-wedges", fault: delay, verdict: "violation", reason: "stall"},
		{switches: "skips-one", fault: delay, verdict: "violation", reason: "missing event"},
		// like etcd issue 18089
		{switches: "drops-deletes", fault: delay, verdict: "violation", reason: "missing event"},
		{switches: "resume-skips", fault: delay, verdict: "violation", reason: "missing event"},
		{switches: "late-replies drops-timed-out", fault: delay, verdict: "violation", reason: "missing"},
		{switches: "delivers-twice", fault: delay, verdict: "violation", reason: "duplicate event"},
		{switches: "reorders", fault: delay, verdict: "violation", reason: "out of order"},
		// like etcd issue 15220
		{switches: "early-progress", fault: delay, verdict: "violation", reason: "early progress"},
		{switches: "forgets-tail", fault: kill, verdict: "violation", reason: "lost|revision"},

		{fault: powerLoss, verdict: "pass"},
		{switches: "slow-restart", fault: kill, verdict: "pass"},
		{switches: "lags", fault: delay, verdict: "pass"},
		{switches: "late-replies sheds-load closes-watches", fault: kill, verdict: "pass"},
	},
	"lease": {
		{switches: "expires-early", fault: delay, verdict: "violation", reason: "ended early|two holders"},
		{switches: "drops-renewals", fault: delay, verdict: "violation", reason: "ended early|two holders"},
		{switches: "racy-acquire", fault: delay, verdict: "violation", reason: "ended early|two holders"},
		{switches: "anyone-releases", fault: delay, verdict: "violation", reason: "early|two holders"},
		{switches: "anyone-renews", fault: delay, verdict: "violation", reason: "early|two holders|came back"},
		{switches: "forgets-all", fault: kill, verdict: "violation", reason: "ended early|two holders|token"},
		{switches: "forgets-tokens", fault: kill, verdict: "violation", reason: "token"},
		{switches: "drops-releases", fault: delay, verdict: "violation", reason: "came back"},
		{switches: "never-expires", fault: delay, verdict: "violation", reason: "did not expire"},
		{switches: "abandoned-blocks", fault: delay, verdict: "violation", reason: "refused"},
		{switches: "grants-wedge", fault: delay, verdict: "violation", reason: "refused"},

		{fault: powerLoss, verdict: "pass"},
		{switches: "slow-restart", fault: kill, verdict: "pass"},
		{switches: "lazy-expiry", fault: delay, verdict: "pass"},
		{switches: "late-replies", fault: kill, verdict: "pass"},
	},
	"queue": {
		{switches: "no-fsync", fault: powerLoss, verdict: "violation", reason: "lost message|missing redelivery"},
		{switches: "forgets-all", fault: kill, verdict: "violation", reason: "lost message|missing redelivery"},
		{switches: "drops-writes", fault: delay, verdict: "violation", reason: "lost message"},
		{switches: "drops-writes cannot-count", fault: delay, verdict: "violation", reason: "delivered nothing"},
		{switches: "drops-oldest", fault: delay, verdict: "violation", reason: "never delivered", inSample: true},
		{switches: "acks-one-more", fault: delay, verdict: "violation", reason: "lost message|missing redelivery"},
		{switches: "deletes-on-delivery", fault: delay, verdict: "violation", reason: "missing redelivery|lost"},
		{switches: "drops-unacknowledged", fault: delay, verdict: "violation", reason: "missing redelivery"},
		{switches: "truncates", fault: delay, verdict: "violation", reason: "lost message|phantom message"},
		{switches: "misroutes", fault: delay, verdict: "violation", reason: "phantom message"},
		{switches: "applies-refused", fault: delay, verdict: "violation", reason: "refused message"},
		{switches: "writes-wedge", fault: delay, verdict: "fail", reason: "serves no enqueue"},
		{switches: "delivery-wedges", fault: delay, verdict: "inconclusive", reason: "still held messages"},
		{switches: "reads-fail", fault: delay, verdict: "inconclusive", reason: "index unavailable"},

		{fault: powerLoss, verdict: "pass"},
		{switches: "slow-restart", fault: kill, verdict: "pass"},
		{switches: "lags cannot-count", fault: delay, verdict: "pass"},
		{switches: "newest-first forgets-acks ignores-nacks loses-deliveries", fault: kill, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: kill, verdict: "pass"},
	},
	"txn": {
		{switches: "no-fsync", fault: powerLoss, verdict: "violation", reason: "commits lost"},
		{switches: "forgets-tail", fault: kill, verdict: "violation", reason: "commits lost"},
		{switches: "commits-partly", fault: delay, verdict: "violation", reason: "commits lost"},
		{switches: "keeps-aborted", fault: delay, set: readCommitted, verdict: "violation", reason: "aborted read"},
		{switches: "appends-twice", fault: delay, set: readCommitted, verdict: "violation", reason: "duplicate value"},
		{switches: "hides-own-writes", fault: delay, set: snapshotIsolation, verdict: "violation", reason: "own write"},
		{switches: "validates-nothing", fault: delay, set: snapshotIsolation, verdict: "violation", reason: "not snapshot"},
		{switches: "statement-snapshots", fault: delay, set: snapshotIsolation, verdict: "violation", reason: "skew|repeatable"},
		{switches: "validates-only-writes", fault: delay, verdict: "violation", reason: "write skew", inSample: true},
		{switches: "stale-snapshots", fault: delay, set: strictSerializable, verdict: "violation", reason: "stale read"},
		{switches: "writes-wedge", fault: delay, verdict: "fail", reason: "serves no transact"},
		{fault: delay, set: oneClient, verdict: "inconclusive", reason: "conflicted with a concurrent one"},

		{fault: powerLoss, set: strictSerializable, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: kill, set: strictSerializable, verdict: "pass"},
		{switches: "stale-snapshots", fault: kill, verdict: "pass"},
		{switches: "validates-only-writes", fault: kill, set: snapshotIsolation, verdict: "pass"},
		{switches: "statement-snapshots", fault: kill, set: readCommitted, verdict: "pass"},
	},
	"stream": {
		{switches: "no-fsync", fault: powerLoss, verdict: "violation", reason: "lost message"},
		{switches: "forgets-tail", fault: kill, verdict: "violation", reason: "lost message"},
		{switches: "drops-writes", fault: delay, verdict: "violation", reason: "lost message"},
		{switches: "appends-twice", fault: delay, verdict: "violation", reason: "duplicate message"},
		{switches: "applies-refused", fault: delay, verdict: "violation", reason: "refused message"},
		{switches: "skips-one", fault: delay, verdict: "violation", reason: "skipped message|lost message"},
		{switches: "reorders", fault: delay, verdict: "violation", reason: "reordered|duplicate delivery"},
		{switches: "consumer-stalls", fault: delay, verdict: "violation", reason: "stall"},
		{switches: "delivery-wedges", fault: delay, verdict: "violation", reason: "stall"},

		{fault: powerLoss, verdict: "pass"},
		{switches: "slow-restart", fault: kill, verdict: "pass"},
		{switches: "lags small-batches", fault: delay, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: kill, verdict: "pass"},
	},
}
