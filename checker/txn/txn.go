// Package txn checks the isolation of transactions that read lists and append unique values to them.
//
// A read shows the order of all earlier appends to its key. That order gives the dependencies between transactions, and
// each isolation level forbids certain cycles of dependencies. The anomalies are those of Adya ("Weak Consistency",
// 1999), and the use of lists follows Kingsbury and Alvaro ("Elle", 2020).
//
// A reported violation holds regardless of how the transactions with an unknown outcome ended. No search is cut short
// before its verdict. If appends were never read, a violation of snapshot isolation that depends on their order may be
// missed.
package txn

import (
	"context"
	"strings"
	"unique"

	"brownout/checker"
	"brownout/internal/history"
)

// Options configure a check.
type Options struct {
	Levels []Level // the levels to check, with one finding each; the default is Serializable
	// Durability adds the finding [checker.Durable] even if the history has no final reads.
	Durability bool
	// NeedOverlap counts two transactions that conflict on a key as evidence only if they ran at the same time.
	NeedOverlap bool
	// NoRealTime declares that the timestamps do not show whether one transaction ended before another began.
	NoRealTime bool
	// Value formats a list element for messages. The default is its decimal form.
	Value func(int64) string
}

// A Transaction is one attempt to run and commit a sequence of steps.
type Transaction struct {
	ID           int64
	Call, Return int64
	Outcome      checker.Outcome // the result of the commit; an abort is OutcomeFail
	Node         string          // the node that served the transaction; optional
	// set if the transaction began after all faults had healed, and so must see every earlier commit
	Final bool
	Steps []Step
}

// A Step appends Value to the list of Key, or reads List from it. Lists start empty.
type Step struct {
	Key string
	// Append is set if the step appends, and clear if it reads.
	Append bool
	Value  int64   // the value to append, which must be unique among the appends to the key
	List   []int64 // the list that was read; ignored unless the transaction's outcome is OK
}

// Check checks a history and returns its findings. The transactions may be in any order.
func Check(ctx context.Context, all []Transaction, opt Options) ([]checker.Finding, error) {
	c := New(opt)
	c.txns = make([]transaction, 0, len(all))
	for i := range all {
		c.AddTransaction(&all[i])
	}
	return c.Findings(ctx, checker.Options{})
}

// A Checker is a [checker.Checker] for transactions. It accepts them in any order.
type Checker struct {
	opt             Options
	txns            []transaction
	keys            []*keyHistory
	keysByName      map[string]*keyHistory
	decoder         payloadDecoder
	malformedReason string // describes the first malformed payload, or ""
	lastError       string
}

// noIndex stands for a missing index.
const noIndex = -1

// A transaction is the compact form of a [Transaction]. Its steps are stored with the keys.
type transaction struct {
	id, call, ret     int64
	node              unique.Handle[string] // the node that served the transaction, or the zero value if that is unknown
	committed, failed bool                  // both are false if the outcome is unknown
	isFinalRead       bool
	// hasDependency is set if the transaction has a dependency on another transaction. overlapsConflict is set if it
	// ran concurrently with a conflicting commit.
	hasDependency, overlapsConflict bool
}

// New returns an empty checker.
func New(opt Options) *Checker {
	if len(opt.Levels) == 0 {
		opt.Levels = []Level{Serializable}
	}
	return &Checker{opt: opt, keysByName: map[string]*keyHistory{}}
}

// AddTransaction adds a transaction. It retains no reference to t.
func (c *Checker) AddTransaction(t *Transaction) {
	kept := transaction{
		id: t.ID, call: t.Call, ret: max(t.Call, t.Return), isFinalRead: t.Final,
		committed: t.Outcome == history.OK, failed: t.Outcome == history.Fail,
	}
	if t.Node != "" {
		kept.node = unique.Make(t.Node)
	}
	for i := range t.Steps {
		s := &t.Steps[i]
		if !s.Append && !kept.committed {
			continue
		}
		k := c.getOrCreateKey(s.Key)
		a := keyAccess{txn: int32(len(c.txns)), step: int32(i), version: noIndex, value: s.Value, isAppend: s.Append}
		if !s.Append {
			a.version = k.internList(s.List)
		}
		k.accesses = appendGrow(k.accesses, a)
	}
	c.txns = appendGrow(c.txns, kept)
}

func (c *Checker) getOrCreateKey(name string) *keyHistory {
	k := c.keysByName[name]
	if k == nil {
		k = &keyHistory{name: strings.Clone(name), index: int32(len(c.keys)), versions: []listVersion{{write: noIndex}}}
		c.keysByName[k.name] = k
		c.keys = append(c.keys, k)
	}
	return k
}

// Size returns the number of transactions and of keys added so far.
func (c *Checker) Size() (transactions, keys int) { return len(c.txns), len(c.keys) }

// Close does nothing: the checker has no files.
func (c *Checker) Close() {}
