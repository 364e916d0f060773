package watch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/checker"
	"brownout/internal/history"
)

// These constants limit the work of checking reads. Beyond them the checker checks less, but raises no false alarms.
const (
	maxKeptVersions     = 64                      // the number of versions that are kept for each key
	versionRetentionNs  = int64(10 * time.Second) // how long a version is kept after it was replaced
	maxCheckedRangeKeys = 256                     // the number of keys of a range read that are checked for omissions
)

// A keyState holds the latest acknowledged writes of a key.
type keyState struct {
	versions             []keyVersion // the key's recent versions, sorted by revision
	completeFromRevision int64        // versions contains every acknowledged write from this revision on
	// These are set once the key has a write or a delete with an unknown outcome, which may take effect at any time.
	maybeWritten, maybeDeleted bool
}

// A keyVersion is the state in which an acknowledged write left a key.
type keyVersion struct {
	Entry
	write *operation
}

// A readResult is the result of a get or a range read.
type readResult struct {
	entries []Entry
	query   Query // the request of a range read; zero for a get
}

func newReadResult(op *history.Op, q Query, a Answer) *readResult {
	switch {
	case op.Kind == Range:
		// a.Keys needs no copy, because a range reply is parsed by encoding/json and shares no memory with op.
		return &readResult{a.Keys, q}
	case op.Kind == history.Get && op.Result == nil:
		return &readResult{}
	case op.Kind == history.Get && a.ModRevision > 0:
		e := Entry{Key: strings.Clone(op.Key), Value: strings.Clone(*op.Result), Revision: a.ModRevision}
		return &readResult{entries: []Entry{e}}
	}
	return nil
}

// recordWrite adds a write that did not fail to the states of its keys.
func (r *revisionChecker) recordWrite(c *operation) {
	for _, e := range c.changes {
		k := r.keys[e.Key]
		if k == nil {
			k = &keyState{}
			r.keys[e.Key] = k
			if n, ok := keyNumber(e.Key); ok {
				r.keyCount = max(r.keyCount, n+1)
			}
		}
		e.Revision = c.revision
		if e.Revision == 0 {
			k.maybeWritten = k.maybeWritten || !e.Deleted
			k.maybeDeleted = k.maybeDeleted || e.Deleted
			continue
		}
		k.completeFromRevision = cmp.Or(k.completeFromRevision, e.Revision)
		k.versions = slices.Insert(k.versions, k.countVersionsUpTo(e.Revision), keyVersion{e, c})
		for len(k.versions) > maxKeptVersions ||
			(len(k.versions) > 1 && k.versions[1].write.end < c.start-versionRetentionNs) {
			k.completeFromRevision = max(k.completeFromRevision, k.versions[0].Revision+1)
			k.versions = k.versions[1:]
		}
	}
}

// countVersionsUpTo returns the number of versions whose revision is at most the given one.
func (k *keyState) countVersionsUpTo(revision int64) int {
	n := len(k.versions)
	for n > 0 && k.versions[n-1].Revision > revision {
		n--
	}
	return n
}

// checkSnapshot checks that a read returned each key as it was at the read's revision, and omitted no key.
func (r *revisionChecker) checkSnapshot(c *operation) {
	entries := c.read.entries
	q := c.read.query
	for i, e := range entries {
		if c.kind == Range && (i >= q.Limit || e.Key < c.key || e.Key >= q.End ||
			(i > 0 && e.Key <= entries[i-1].Key)) {
			r.reportWrongRead(c, nil, e.Key+" out of order or outside the range")
		}
		r.checkPresent(c, e)
	}
	if c.kind != Range {
		if len(entries) == 0 {
			r.checkAbsent(c, c.key)
		}
		return
	}
	end := q.End
	if len(entries) > 0 && len(entries) >= q.Limit {
		end = entries[len(entries)-1].Key
	}
	n, ok := keyNumber(c.key)
	for steps := 0; ok && steps < maxCheckedRangeKeys; steps++ {
		key := "k" + strconv.Itoa(n)
		if key >= end {
			return
		}
		if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Key == key }) {
			r.checkAbsent(c, key)
		}
		n, ok = nextKeyNumber(n, r.keyCount)
	}
}

// checkPresent checks entry e of read c against the key's last known write up to the read's revision.
func (r *revisionChecker) checkPresent(c *operation, e Entry) {
	saw := func() string { return fmt.Sprintf("%s = %.40s of revision %d", e.Key, e.Value, e.Revision) }
	if e.Revision > c.revision {
		r.reportWrongRead(c, nil, saw())
		return
	}
	k := r.keys[e.Key]
	if k == nil {
		return
	}
	n := k.countVersionsUpTo(c.revision)
	if n == 0 {
		return
	}
	switch v := k.versions[n-1]; {
	case v.Revision > e.Revision,
		v.Revision == e.Revision && (v.Deleted || (v.Value != "" && v.Value != e.Value)),
		v.Revision < e.Revision && (v.Value == e.Value || (!k.maybeWritten && v.Revision >= k.completeFromRevision)):
		r.reportWrongRead(c, v.write, saw())
	}
}

// checkAbsent checks that a key that read c did not return can have been absent at the read's revision.
func (r *revisionChecker) checkAbsent(c *operation, key string) {
	k := r.keys[key]
	if k == nil || k.maybeDeleted {
		return
	}
	if n := k.countVersionsUpTo(c.revision); n > 0 && !k.versions[n-1].Deleted && k.versions[n-1].Revision >= k.completeFromRevision {
		r.reportWrongRead(c, k.versions[n-1].write, "no "+key)
	}
}

// reportWrongRead reports that read c returned a wrong result, which resultText describes. last is the key's last
// write, or nil.
func (r *revisionChecker) reportWrongRead(c, last *operation, resultText string) {
	r.anomalies.Add("inconsistent snapshot", func() (string, []checker.Step) {
		text := fmt.Sprintf("a %s at revision %d returned %s", c.kind, c.revision, resultText)
		steps := []checker.Step{c.conflictStep()}
		steps[0].Text += ", " + resultText
		if last != nil {
			text += fmt.Sprintf(", but the key's last write until then has revision %d", last.revision)
			steps = append(steps, last.conflictStep())
		}
		return text, steps
	})
}

// keyNumber returns the number in a key of the form "k17", and whether the key has that form.
func keyNumber(key string) (int, bool) {
	digits, found := strings.CutPrefix(key, "k")
	n, err := strconv.ParseUint(digits, 10, 30)
	return int(n), found && err == nil
}

// nextKeyNumber returns the number below count that follows n when the numbers are sorted as decimal strings. It
// returns false if n is the last.
func nextKeyNumber(n, count int) (int, bool) {
	if n > 0 && n*10 < count {
		return n * 10, true
	}
	for n%10 == 9 || n+1 >= count {
		n /= 10
		if n == 0 {
			return 0, false
		}
	}
	return n + 1, true
}
