package main

import "brownout/internal/run"

// These are the faults that the test scenarios inject.
const (
	slowLookupFault = `for: 2s, code.delay: {on: n1, function: "(*store).lookup", add: 200ms}`
	delayFault      = "for: 1s, net.delay: {from: client, to: n1, add: 5ms}"
	killFault       = "process.kill: {on: n1, restart: 300ms}"
	powerLossFault  = "power.loss: {on: n1, restart: 300ms}"
)

// These scenario overrides are for the test cases that need another load or other guarantees than the default.
var (
	withCAS            = []string{"workload.mix={get: 40%, put: 20%, cas: 40%}"}
	allowStaleReads    = []string{"target.guarantees.consistency=stale_reads", "expect=[no acknowledged write is lost]"}
	readCommitted      = []string{"workload.isolation=read committed"}
	snapshotIsolation  = []string{"target.guarantees.isolation=snapshot_isolation"}
	strictSerializable = []string{"expect=[strict serializable, no acknowledged write is lost]"}
	oneClient          = []string{"workload.load={rate: 20/s, clients: 1}"}
)

// A storeVariant is a test case: the store's switches, a fault, and the verdict that the run must get.
type storeVariant struct {
	switches     string
	fault        string
	verdict      run.Verdict
	reason       string // a regular expression for the verdict's reason
	overrides    []string
	runByDefault bool // true if make test-live runs this case; the others need BROWNOUT_BUGS

	// [allVariants] sets these.
	workload string
	group    string // the workload, or the client of the object store
}

// storeVariants lists the test cases for each workload. The defects come from the workloads' guarantees and from public
// bug reports, not from what the checkers look for.
var storeVariants = map[string][]storeVariant{
	"kv": {
		{switches: "panics-if-slow", fault: slowLookupFault, verdict: "fail", reason: "panic: the lookup"},
		{switches: "sheds-load", fault: slowLookupFault, verdict: "pass"},

		{switches: "no-fsync", fault: powerLossFault, verdict: "violation", reason: "lost"},
		{switches: "forgets-all", fault: killFault, verdict: "violation", reason: "lost"},
		{switches: "forgets-one", fault: killFault, verdict: "violation", reason: "lost"},
		{switches: "drops-writes", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "stale-reads", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "wrong-key", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "applies-refused", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "racy-cas", fault: delayFault, overrides: withCAS, verdict: "violation", reason: "not linearizable"},
		{switches: "stale-reads forgets-tail", fault: killFault, overrides: allowStaleReads, verdict: "violation", reason: "lost"},
		{switches: "writes-wedge", fault: delayFault, verdict: "fail", reason: "serves no put"},
		{switches: "reads-fail", fault: delayFault, verdict: "fail", reason: "serves no get"},

		{fault: powerLossFault, overrides: withCAS, verdict: "pass"},
		{switches: "slow-restart", fault: killFault, verdict: "pass"},
		{switches: "few-connections", fault: killFault, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: killFault, verdict: "pass"},
		{switches: "stale-reads", fault: powerLossFault, overrides: allowStaleReads, verdict: "pass"},
	},
	"http": shopVariants(),
	"watch": {
		{switches: "watch-stalls", fault: delayFault, verdict: "violation", reason: "stall"},
		{switches: "delivery-wedges", fault: delayFault, verdict: "violation", reason: "stall"},
		{switches: "skips-one", fault: delayFault, verdict: "violation", reason: "missing event"},
		// like etcd issue 18089
		{switches: "drops-deletes", fault: delayFault, verdict: "violation", reason: "missing event"},
		{switches: "resume-skips", fault: delayFault, verdict: "violation", reason: "missing event"},
		{switches: "late-replies drops-timed-out", fault: delayFault, verdict: "violation", reason: "missing"},
		{switches: "delivers-twice", fault: delayFault, verdict: "violation", reason: "duplicate event"},
		{switches: "reorders", fault: delayFault, verdict: "violation", reason: "out of order"},
		// like etcd issue 15220
		{switches: "early-progress", fault: delayFault, verdict: "violation", reason: "early progress"},
		{switches: "forgets-tail", fault: killFault, verdict: "violation", reason: "lost|revision"},

		{fault: powerLossFault, verdict: "pass"},
		{switches: "slow-restart", fault: killFault, verdict: "pass"},
		{switches: "lags", fault: delayFault, verdict: "pass"},
		{switches: "late-replies sheds-load closes-watches", fault: killFault, verdict: "pass"},
	},
	"lease": {
		{switches: "expires-early", fault: delayFault, verdict: "violation", reason: "ended early|two holders"},
		{switches: "drops-renewals", fault: delayFault, verdict: "violation", reason: "ended early|two holders"},
		{switches: "racy-acquire", fault: delayFault, verdict: "violation", reason: "ended early|two holders"},
		{switches: "anyone-releases", fault: delayFault, verdict: "violation", reason: "early|two holders"},
		{switches: "anyone-renews", fault: delayFault, verdict: "violation", reason: "early|two holders|came back"},
		{switches: "forgets-all", fault: killFault, verdict: "violation", reason: "ended early|two holders|token"},
		{switches: "forgets-tokens", fault: killFault, verdict: "violation", reason: "token"},
		{switches: "drops-releases", fault: delayFault, verdict: "violation", reason: "came back"},
		{switches: "never-expires", fault: delayFault, verdict: "violation", reason: "did not expire"},
		{switches: "abandoned-blocks", fault: delayFault, verdict: "violation", reason: "refused"},
		{switches: "grants-wedge", fault: delayFault, verdict: "violation", reason: "refused"},

		{fault: powerLossFault, verdict: "pass"},
		{switches: "slow-restart", fault: killFault, verdict: "pass"},
		{switches: "lazy-expiry", fault: delayFault, verdict: "pass"},
		{switches: "late-replies", fault: killFault, verdict: "pass"},
	},
	"queue": {
		{switches: "no-fsync", fault: powerLossFault, verdict: "violation", reason: "lost message|missing redelivery"},
		{switches: "forgets-all", fault: killFault, verdict: "violation", reason: "lost message|missing redelivery"},
		{switches: "drops-writes", fault: delayFault, verdict: "violation", reason: "lost message"},
		{switches: "drops-writes cannot-count", fault: delayFault, verdict: "violation", reason: "delivered nothing"},
		{switches: "drops-oldest", fault: delayFault, verdict: "violation", reason: "never delivered", runByDefault: true},
		{switches: "acks-one-more", fault: delayFault, verdict: "violation", reason: "lost message|missing redelivery"},
		{switches: "deletes-on-delivery", fault: delayFault, verdict: "violation", reason: "missing redelivery|lost"},
		{switches: "drops-unacknowledged", fault: delayFault, verdict: "violation", reason: "missing redelivery"},
		{switches: "truncates", fault: delayFault, verdict: "violation", reason: "lost message|phantom message"},
		{switches: "misroutes", fault: delayFault, verdict: "violation", reason: "phantom message"},
		{switches: "applies-refused", fault: delayFault, verdict: "violation", reason: "refused message"},
		{switches: "writes-wedge", fault: delayFault, verdict: "fail", reason: "serves no enqueue"},
		{switches: "delivery-wedges", fault: delayFault, verdict: "inconclusive", reason: "still held messages"},
		{switches: "reads-fail", fault: delayFault, verdict: "inconclusive", reason: "index unavailable"},

		{fault: powerLossFault, verdict: "pass"},
		{switches: "slow-restart", fault: killFault, verdict: "pass"},
		{switches: "lags cannot-count", fault: delayFault, verdict: "pass"},
		{switches: "newest-first forgets-acks ignores-nacks loses-deliveries", fault: killFault, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: killFault, verdict: "pass"},
	},
	"txn": {
		{switches: "no-fsync", fault: powerLossFault, verdict: "violation", reason: "commits lost"},
		{switches: "forgets-tail", fault: killFault, verdict: "violation", reason: "commits lost"},
		{switches: "commits-partly", fault: delayFault, verdict: "violation", reason: "commits lost"},
		{switches: "keeps-aborted", fault: delayFault, overrides: readCommitted, verdict: "violation", reason: "aborted read"},
		{switches: "appends-twice", fault: delayFault, overrides: readCommitted, verdict: "violation", reason: "duplicate value"},
		{switches: "hides-own-writes", fault: delayFault, overrides: snapshotIsolation, verdict: "violation", reason: "own write"},
		{switches: "validates-nothing", fault: delayFault, overrides: snapshotIsolation, verdict: "violation", reason: "not snapshot"},
		{switches: "statement-snapshots", fault: delayFault, overrides: snapshotIsolation, verdict: "violation", reason: "skew|repeatable"},
		{switches: "validates-only-writes", fault: delayFault, verdict: "violation", reason: "write skew", runByDefault: true},
		{switches: "stale-snapshots", fault: delayFault, overrides: strictSerializable, verdict: "violation", reason: "stale read"},
		{switches: "writes-wedge", fault: delayFault, verdict: "fail", reason: "serves no transact"},
		{fault: delayFault, overrides: oneClient, verdict: "inconclusive", reason: "conflicted with a concurrent one"},

		{fault: powerLossFault, overrides: strictSerializable, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: killFault, overrides: strictSerializable, verdict: "pass"},
		{switches: "stale-snapshots", fault: killFault, verdict: "pass"},
		{switches: "validates-only-writes", fault: killFault, overrides: snapshotIsolation, verdict: "pass"},
		{switches: "statement-snapshots", fault: killFault, overrides: readCommitted, verdict: "pass"},
	},
	"stream": {
		{switches: "no-fsync", fault: powerLossFault, verdict: "violation", reason: "lost message"},
		{switches: "forgets-tail", fault: killFault, verdict: "violation", reason: "lost message"},
		{switches: "drops-writes", fault: delayFault, verdict: "violation", reason: "lost message"},
		{switches: "appends-twice", fault: delayFault, verdict: "violation", reason: "duplicate message"},
		{switches: "applies-refused", fault: delayFault, verdict: "violation", reason: "refused message"},
		{switches: "skips-one", fault: delayFault, verdict: "violation", reason: "skipped message|lost message"},
		{switches: "reorders", fault: delayFault, verdict: "violation", reason: "reordered|duplicate delivery"},
		{switches: "consumer-stalls", fault: delayFault, verdict: "violation", reason: "stall"},
		{switches: "delivery-wedges", fault: delayFault, verdict: "violation", reason: "stall"},

		{fault: powerLossFault, verdict: "pass"},
		{switches: "slow-restart", fault: killFault, verdict: "pass"},
		{switches: "lags small-batches", fault: delayFault, verdict: "pass"},
		{switches: "late-replies sheds-load", fault: killFault, verdict: "pass"},
	},
}
