package txn

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unique"

	"brownout/checker"
)

// maxExplainedEdges is the maximum number of a cycle's dependencies that are explained.
const maxExplainedEdges = 24

func (a *analysis) txnName(txn int32) string { return fmt.Sprint("T", a.txns[txn].id) }

func (a *analysis) formatValue(v int64) string {
	if a.opt.Value != nil {
		return a.opt.Value(v)
	}
	return strconv.FormatInt(v, 10)
}

// String returns the key's name for messages. A numeric name gets the prefix "key ", so that it is not taken for a
// value.
func (k *keyHistory) String() string {
	if strings.Trim(k.name, "-0123456789") == "" {
		return "key " + k.name
	}
	return k.name
}

// formatList formats the list of the version with index at. A long list is abbreviated to its end and the relevant
// values.
func (a *analysis) formatList(k *keyHistory, at int32, relevant ...int64) string {
	const maxUnabridged, tailLength, maxShown = 5, 2, 12
	var words []string
	for v := range k.versionsBackward(at) {
		if k.versions[at].length <= maxUnabridged || len(words) < tailLength ||
			(len(words) < maxShown && slices.Contains(relevant, v.value)) {
			words = append(words, a.formatValue(v.value))
		} else if words[len(words)-1] != "..." {
			words = append(words, "...")
		}
	}
	slices.Reverse(words)
	return "[" + strings.Join(words, " ") + "]"
}

// describeAccess returns a clause that describes a read or an append, such as "T1 appended 7 to x".
func (a *analysis) describeAccess(k *keyHistory, s keyAccess, relevant ...int64) string {
	if s.isAppend {
		return fmt.Sprintf("%s appended %s to %s", a.txnName(s.txn), a.formatValue(s.value), k)
	}
	return fmt.Sprintf("%s read %s = %s", a.txnName(s.txn), k, a.formatList(k, s.version, relevant...))
}

// addStep adds a step of transaction txn to conflict c.
func (a *analysis) addStep(c *checker.Conflict, txn int32, text string) {
	t := &a.txns[txn]
	if t.node != (unique.Handle[string]{}) {
		text = t.node.Value() + ": " + text
	}
	c.Steps = append(c.Steps, checker.Step{Op: t.id, At: t.ret, Text: text})
	if !slices.Contains(c.Ops, t.id) {
		c.Ops = append(c.Ops, t.id)
	}
}

// explainSteps returns a conflict whose text is format, filled in with one clause for each step.
func (a *analysis) explainSteps(k *keyHistory, format string, steps []keyAccess, relevant ...int64) (c checker.Conflict) {
	for _, s := range steps {
		if s.isAppend {
			relevant = append(relevant, s.value)
		}
	}
	var clauses []any
	for _, s := range steps {
		clause := a.describeAccess(k, s, relevant...)
		clauses = append(clauses, clause)
		a.addStep(&c, s.txn, clause)
	}
	c.Text = fmt.Sprintf(format, clauses...)
	return c
}

// recordAnomaly records an anomaly of class c that the given steps prove.
func (a *analysis) recordAnomaly(c anomalyClass, steps []keyAccess, explain func() checker.Conflict) {
	e := anomalyExample{anomalyClass: c, size: 2, explain: explain}
	if c == lostBufferedAppend {
		e.size++ // rank it below a cycle, which explains a lost update better
	}
	for _, s := range steps {
		e.detectedAt = max(e.detectedAt, a.txns[s.txn].ret)
	}
	a.recordExample(e)
}

// recordAccessAnomaly records an anomaly of class c that the given accesses to key k prove. format has one %s for each
// access.
func (a *analysis) recordAccessAnomaly(c anomalyClass, k *keyHistory, format string, steps ...keyAccess) {
	a.recordAnomaly(c, steps, func() checker.Conflict { return a.explainSteps(k, format, steps) })
}

// recordDivergentReads records an anomaly in which two reads of key k share a prefix, and then continue with the
// different versions x and y.
func (a *analysis) recordDivergentReads(anomaly anomalyClass, k *keyHistory, x, y *listVersion) {
	reads := []keyAccess{k.accesses[x.reader], k.accesses[y.reader]}
	a.recordAnomaly(anomaly, reads, func() checker.Conflict {
		c := a.explainSteps(k, "%s and %s", reads, x.value, y.value)
		c.Text += fmt.Sprintf(", which have %s and %s at position %d", a.formatValue(x.value),
			a.formatValue(y.value), x.length)
		c.Text += cmp.Or(a.explainUndoneCommit(k, x), a.explainUndoneCommit(k, y))
		return c
	})
}

// explainUndoneCommit returns a remark that a crash probably undid the commit that created version v. It does so if
// that commit has an unknown outcome, was read, and is missing from a later read. Otherwise it returns "".
func (a *analysis) explainUndoneCommit(k *keyHistory, v *listVersion) string {
	if v.write == noIndex {
		return ""
	}
	writer := k.accesses[v.write].txn
	first := k.accesses[v.reader]
	last := first
	for _, s := range k.accesses {
		if !s.isAppend && a.txns[s.txn].call > a.txns[last.txn].call {
			last = s
		}
	}
	gone := a.txns[last.txn].call > a.txns[first.txn].ret && !k.versionContains(last.version, v.value)
	if !gone || a.txns[writer].committed || a.txns[writer].failed {
		return ""
	}
	return fmt.Sprintf("; %s appended %s with an unknown outcome, and the last read lacks it, so %s probably saw a "+
		"commit that a crash or a failover then undid", a.txnName(writer), a.formatValue(v.value), a.txnName(first.txn))
}

// recordUnwrittenValue records that a read returned the last value of version v, which no transaction appended.
func (a *analysis) recordUnwrittenValue(k *keyHistory, v *listVersion) {
	reads := []keyAccess{k.accesses[v.reader]}
	a.recordAnomaly(unwrittenValue, reads, func() checker.Conflict {
		c := a.explainSteps(k, "%s", reads, v.value)
		c.Text += ", but no transaction appended " + a.formatValue(v.value) + " to it"
		return c
	})
}

func (a *analysis) recordCycle(c anomalyClass, cycle []edge) {
	e := anomalyExample{anomalyClass: c, size: len(cycle), explain: func() checker.Conflict { return a.explainCycle(cycle) }}
	for _, d := range cycle {
		e.detectedAt = max(e.detectedAt, a.txns[d.from].ret)
	}
	a.recordExample(e)
}

func (a *analysis) explainCycle(cycle []edge) (c checker.Conflict) {
	var names []string
	for _, e := range cycle[:min(len(cycle), maxExplainedEdges)] {
		names = append(names, a.txnName(e.from))
		a.addStep(&c, e.from, a.describeEdge(e))
	}
	if len(cycle) > maxExplainedEdges {
		c.Text = fmt.Sprintf("%d transactions each precede the next in a cycle, of which the first %d are listed",
			len(cycle), maxExplainedEdges)
		return c
	}
	for _, e := range cycle {
		d := checker.Dependency{Name: a.txnName(e.from), Steps: a.describeSteps(e.from), Kind: e.kind.String()}
		if e.key != noIndex {
			d.Key = a.keys[e.key].String()
		}
		c.Cycle = append(c.Cycle, d)
	}
	last := len(names) - 1
	c.Text = strings.Join(names[:last], ", ") + " and " + names[last] + " each precede the next in a cycle"
	if len(cycle) == 2 {
		c.Text = names[0] + " and " + names[1] + " each precede the other"
	}
	return c
}

// describeEdge returns a sentence that explains a dependency.
func (a *analysis) describeEdge(e edge) string {
	second := a.txnName(e.to)
	if e.kind == realTimeEdge {
		return fmt.Sprintf("%s committed before %s began", a.txnName(e.from), second)
	}
	k := a.keys[e.key]
	for _, x := range k.accessesOf(e.from) {
		for _, y := range k.accessesOf(e.to) {
			switch {
			case e.kind == writeWriteEdge && x.isAppend && y.isAppend && k.appendedBefore(x, y):
				return fmt.Sprintf("%s before %s appended %s", a.describeAccess(k, x), second, a.formatValue(y.value))
			case e.kind == writeReadEdge && x.isAppend && !y.isAppend && y.version != 0 && k.versions[y.version].value == x.value:
				return fmt.Sprintf("%s, and %s read it", a.describeAccess(k, x), second)
			case e.kind == readWriteEdge && !x.isAppend && y.isAppend && !k.versionContains(x.version, y.value):
				return fmt.Sprintf("%s, without the %s that %s appended", a.describeAccess(k, x),
					a.formatValue(y.value), second)
			}
		}
	}
	// If the key's reads disagree on the order of its appends, the loop above may find no specific reason.
	return fmt.Sprintf("%s used %s before %s did", a.txnName(e.from), k, second)
}

// appendedBefore reports whether append x precedes append y: x was read, and y was either never read or read after x.
func (k *keyHistory) appendedBefore(x, y keyAccess) bool {
	return x.version != noIndex && (y.version == noIndex || k.versionContains(y.version, x.value))
}

// versionContains reports whether the list of the version with index at contains value.
func (k *keyHistory) versionContains(at int32, value int64) bool {
	for v := range k.versionsBackward(at) {
		if v.value == value {
			return true
		}
	}
	return false
}

// describeSteps returns descriptions of a transaction's steps on all keys, in their original order.
func (a *analysis) describeSteps(txn int32) (steps []string) {
	texts := map[int32]string{}
	for _, k := range a.keys {
		if txn < k.accesses[0].txn || txn > k.accesses[len(k.accesses)-1].txn {
			continue
		}
		for _, s := range k.accessesOf(txn) {
			texts[s.step] = strings.TrimPrefix(a.describeAccess(k, s), a.txnName(txn)+" ")
		}
	}
	for _, i := range slices.Sorted(maps.Keys(texts)) {
		steps = append(steps, texts[i])
	}
	if !a.txns[txn].committed {
		steps = append(steps, "outcome unknown, but its append was read")
	}
	return steps
}
