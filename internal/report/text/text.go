// Package text renders a run's result for a terminal, as Markdown and as JUnit XML. Each format is a function of the
// result and the run's files, so it can be regenerated from a run directory.
//
// The package decides no verdicts, and never conveys information by colour alone.
package text

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/metric"
	hist "brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// describeStop describes when a run was stopped early because of a violation.
func describeStop(st *run.Stopped) string {
	return fmt.Sprintf("stopped %s, %s after the live check found a violation at operation %d",
		formatWithAtPrefix(st.Returned+st.StoppedIn), FormatDuration(st.StoppedIn), st.Op)
}

func describeTarget(r run.Result) string {
	return fmt.Sprintf("%s, seed %d", DescribeNodes(r.Target), r.Seed)
}

// launcherPattern matches the names of shells, interpreters and wrappers. Such a program name does not identify the
// store that the program starts.
var launcherPattern = regexp.MustCompile(
	`^(exec|(a|ba|da|k|z)?sh|busybox|env|nice|taskset|tini|dumb-init|java|node|ruby|perl|python[\d.]*|.*\.sh)$`)

// DescribeCluster is like [DescribeNodes], but also names what brownout has put between the nodes and their disks.
func DescribeCluster(t run.Target) string {
	return joinNonEmpty(" ", DescribeNodes(t), t.Disk.String())
}

// DescribeDiskPath explains what brownout has put between the nodes and their disks. It is "" for a plain disk.
func DescribeDiskPath(p run.DiskPath) string {
	const cost = ", which adds a little latency even without a fault"
	switch {
	case p.SlowFS:
		return p.String() + ": the data is on brownout's FUSE file system" + cost
	case p.Filter:
		return p.String() + ": brownout intercepts each fsync" + cost
	}
	return ""
}

// DescribeNodes describes a target, as in "3 nodes of etcd 3.7.4".
func DescribeNodes(t run.Target) string {
	name := t.Kind
	if name == "exec" || name == "compose" {
		name = t.Program
	}
	if launcherPattern.MatchString(name) {
		name = ""
	}
	return quantity.Plural(t.Nodes, "node") + withLabel(" of ", joinNonEmpty(" ", name, t.Version))
}

func printExpectations(b *printer, r run.Result) {
	if len(r.Expectations) == 0 {
		return
	}

	isUnmet := func(e run.Expectation) bool { return e.Verdict != run.Pass }
	met := slices.DeleteFunc(slices.Clone(r.Expectations), isUnmet)
	b.printHeading("Expectations", fmt.Sprintf("%d of %d met", len(met), len(r.Expectations)))
	for _, e := range r.Expectations {
		observed := joinNonEmpty(" at ", FormatObserved(e), ExpectationPosition(e))
		verdict := shownVerdict(r, expectedCheckName(e, r), string(e.Verdict))
		b.printBullet(b.withVerdictSymbol(verdict, e.Text), observed)
		if isUnmet(e) {
			b.printDetails(joinNonEmpty(": ", string(e.Verdict), e.Why))
		}
	}
}

// FormatObserved formats an expectation's measured value and its limit. It returns "" if nothing was measured.
func FormatObserved(e run.Expectation) string {
	if e.Observed == nil {
		return ""
	}
	if e.Limit == nil {
		return FormatObservedValue(e)
	}
	return fmt.Sprintf("%s (limit %s)", FormatObservedValue(e), FormatQuantity(*e.Limit, e.Unit))
}

// ExpectationPosition returns an expectation's position in its scenario file as FILE:LINE, or "--set" if the
// expectation is from the command line.
func ExpectationPosition(e run.Expectation) string {
	if e.File == "" {
		return ""
	}
	if e.Line == 0 {
		return "--set"
	}
	return fmt.Sprintf("%s:%d", strings.TrimPrefix(e.File, "./"), e.Line)
}

// FormatQuantity formats a number with its unit, to three significant digits.
func FormatQuantity(v float64, unit string) string {
	switch unit {
	case "ns":
		return FormatDuration(int64(v))
	case "%":
		return quantity.ThreeDigits(v) + " %"
	case "x":
		return quantity.ThreeDigits(v) + "x"
	case "per_s":
		return quantity.ThreeDigits(v) + "/s"
	case "bytes", "bytes_per_s":
		return metric.FormatValue(v, unit)
	case "count":
		return quantity.ThreeDigits(v)
	}
	return strings.TrimSpace(quantity.ThreeDigits(v) + " " + unit)
}

// FormatDuration formats nanoseconds to three significant digits.
func FormatDuration(ns int64) string { return quantity.Time(ns) }

func printHistory(b *printer, r run.Result) {
	b.printHeading("History", "")
	d := r.Durability
	if !hasOnlyWorkloadChecks(r) {
		c := r.Consistency
		c.Verdict = shownVerdict(r, run.LinearizableCheck, c.Verdict)
		if unclaimed := r.DescribeUnclaimed(run.LinearizableCheck); unclaimed != "" {
			c.FollowerReads = nil
			c.Why = joinNonEmpty("; ", c.Why, unclaimed)
		}
		printConsistency(b, c)

		details := joinNonEmpty("; ", describeDurability(d), r.DescribeUnclaimed(run.DurableCheck))
		b.printBullet(b.formatCheck("durable", shownVerdict(r, run.DurableCheck, d.Verdict)), details)
	}

	if len(d.Lost) > 0 {
		b.printDetails(joinNonEmpty(": ", DescribeLostWriteCount(d), strings.Join(DescribeLostWriteGroups(d), "; ")))
	}
	for i, l := range d.Lost {
		if i == maxListedViolations {
			b.printDetails(fmt.Sprintf("and %d more", len(d.Lost)+d.Unlisted-maxListedViolations))
			break
		}
		b.printDetails("lost: " + l.Text)
	}
	b.printChecks(otherChecks(r))
}

func (b *printer) printChecks(all []checkResult) {
	for _, c := range all {
		b.printBullet(b.formatCheck(c.name, c.verdict), c.why)
		b.printQuoted(c.output)
	}
}

// hasOnlyWorkloadChecks reports whether the workload's own checks replace the checks of linearizability and durability.
func hasOnlyWorkloadChecks(r run.Result) bool {
	return r.Checks != nil && r.Consistency.Engine == "" && r.Load.Keyed()
}

// A checkResult is the verdict of one check, with its reason and the output of its command.
type checkResult struct {
	name, verdict, why string
	output             []string
}

// otherChecks returns the checks other than linearizability and durability. These are the workload's own checks, and
// the checks of the replicas and of progress if they have something to report.
func otherChecks(r run.Result) []checkResult {
	replicas := checkResult{name: replicasCheckName}
	replicas.verdict, replicas.why = DescribeReplicas(r)
	all := []checkResult{
		replicas,
		progressCheck(r),
		majorityCheck(r),
	}
	all = slices.DeleteFunc(all, func(c checkResult) bool { return c.why == "" })
	for _, c := range r.Checks {
		why := c.Why
		if c.Strongest != "" {
			why = joinNonEmpty("; ", why, strongestLevelNote(c))
		} else if c.Verdict == run.Pass {
			why += c.Evidence.Note()
		}
		all = append(all, checkResult{c.Name, string(c.Verdict), cmp.Or(c.Brief, why), c.Output})
	}
	return all
}

// progressCheck returns a stall or a hang, and otherwise the failed requests that no fault explains.
func progressCheck(r run.Result) checkResult {
	check := checkResult{name: run.ProgressCheck, verdict: r.Progress.Verdict, why: r.Progress.Why}
	switch unclaimed := r.DescribeUnclaimed(check.name); {
	case unclaimed == "":
	case check.verdict == "ok" || check.verdict == run.NotChecked:
		check.verdict = verdictUnclaimed
		check.why = unclaimed
	case check.verdict == "stalled":
		check.why += "; " + unclaimed
	}
	return check
}

// majorityCheck returns the first partition in which a connected majority was not seen to make progress. It returns
// the zero value if there is none, or if an expectation says so already.
func majorityCheck(r run.Result) checkResult {
	open := slices.DeleteFunc(slices.Clone(r.Partitions), func(p run.Partition) bool {
		isExpected := slices.ContainsFunc(r.Expectations, func(e run.Expectation) bool { return e.Why == p.Why })
		return isExpected || (p.Outcome != run.ProgressUnknown && p.Outcome != run.MajorityStalled)
	})
	if len(open) == 0 {
		return checkResult{}
	}

	check := checkResult{name: "majority", verdict: "unknown"}
	if open[0].Outcome == run.MajorityStalled {
		check.verdict = "stalled"
	}
	check.why = "during " + strings.Join(open[0].Faults, ", ")
	if len(open) > 1 {
		check.why += fmt.Sprintf(" and %d more", len(open)-1)
	}
	check.why += ", " + open[0].Why
	return check
}

// formatCheckDetails joins a check's statistics and its reason. For a check that was skipped, it returns only the
// reason.
func formatCheckDetails(verdict, numbers, why string) string {
	switch {
	case verdict == run.NotChecked:
		return why
	case why == "":
		return numbers
	}
	return numbers + "; " + why
}

func describeDurability(d run.Durability) string {
	details := formatCheckDetails(d.Verdict, quantity.Plural(d.Acknowledged, "acknowledged write"), d.Why)
	return joinNonEmpty("; ", details, d.Attempts.Describe())
}

// maxListedViolations is the maximum number of conflicts, and of lost writes, that terminal output lists.
const maxListedViolations = 5

func printConsistency(b *printer, c run.Consistency) {
	numbers := quantity.Plural(c.Ops, "operation") + ", " + quantity.Plural(c.Keys, "key") + c.CheckedBy.Note()
	numbers += c.FollowerReads.Suffix()
	if b.Details {
		numbers += fmt.Sprintf(", model %s, %s CPU time", c.Model, FormatDuration(c.CPU))
	}
	if c.Verdict == "ok" {
		numbers += c.Evidence.Note()
	}
	b.printBullet(b.formatCheck("linearizable", c.Verdict), formatCheckDetails(c.Verdict, numbers, c.Why))

	if n := c.Counts; n.Unknown+n.Reads+n.Writes > 0 {
		b.printDetails(fmt.Sprintf("%s, %s, %d with unknown outcome (%.2g %%)",
			quantity.Plural(n.Reads, "read"), quantity.Plural(n.Writes, "acknowledged write"), n.Unknown,
			n.UnknownShare*100))
	}
	if c.InitialValue != "" {
		b.printDetails("assumed initial value: " + c.InitialValue + " (--init sets it)")
	}
	if c.NilReads > 0 {
		b.printDetails("ignored: " + quantity.Plural(c.NilReads, "read") + " of nil")
	}
	if c.OldReads > 0 {
		b.printDetails("ignored: " + quantity.Plural(c.OldReads, "read") + " of old revisions")
	}

	listed := c.Violations[:min(len(c.Violations), maxListedViolations)]
	if !b.Details && !b.isMarkdown {
		listed = listed[:min(len(listed), 1)]
	}
	for _, v := range listed {
		b.printDetails(v.Title() + ": " + v.Text)
	}
	if all := max(c.Conflicts, len(c.Violations)); all > len(listed) {
		b.printDetails(fmt.Sprintf("(%d of %d conflicts shown)", len(listed), all))
	}

	for _, l := range c.Levels {
		b.printDetails(describeReadMode(l))
	}
}

// describeReadMode returns the number of stale reads of a read mode, and its session guarantees.
func describeReadMode(l run.Level) string {
	text := fmt.Sprintf("%d reads (%s): %d stale", l.Reads, l.Mode, l.Stale)
	if l.Stale > 0 {
		text += fmt.Sprintf(", by up to %s and %d versions", FormatDuration(l.StaleMax), l.VersionsMax)
	}

	names := []string{"read your writes", "monotonic reads", "monotonic writes", "writes follow reads"}
	for i, g := range []run.Guarantee{l.ReadYourWrites, l.MonotonicReads, l.MonotonicWrites, l.WritesFollowReads} {
		if g.Verdict == "unknown" && g.Checked == 0 {
			g.Verdict = run.NotChecked
		}
		text += fmt.Sprintf("; %s %s %s", names[i], VerdictSymbol(g.Verdict), VerdictLabel(g.Verdict))
		if g.Broken > 0 {
			text += fmt.Sprintf(" (%d of %d)", g.Broken, g.Checked)
		}
	}
	return text
}

// printFailedNodes prints each node that failed, with the end of its log.
func printFailedNodes(b *printer, r run.Result) {
	for _, n := range r.FailedNodes {
		b.printHeading("Node "+n.Node, n.State)
		for _, line := range []string{withLabel("first error: ", n.FirstError), withLabel("log: ", n.Log)} {
			if line != "" {
				b.printBullet("", line)
			}
		}
		b.printQuoted(n.LogTail)
	}
}

// formatWithAtPrefix formats a time since the start of the run, with the prefix "at ".
func formatWithAtPrefix(ns int64) string { return "at " + quantity.TimeOffset(ns) }

// maxShardRows is the maximum number of shards that get a row in the latency table. result.json has all shards.
const maxShardRows = 8

// phaseRows returns the latency rows of a phase: one for each kind of operation, one for all operations, and one for
// each of the first maxShardRows shards.
func phaseRows(p run.Phase) (rows []intervalRow) {
	for _, k := range slices.Sorted(maps.Keys(p.Ops)) {
		if k != "all" && k != string(hist.ToolRequest) && k != string(hist.IntervalMean) {
			rows = append(rows, intervalRow{name: k, Ops: p.Ops[k]})
		}
	}
	if o, ok := p.Ops["all"]; ok {
		rows = append(rows, intervalRow{name: "all", Ops: o})
	}
	for i, o := range p.Shards[:min(len(p.Shards), maxShardRows)] {
		rows = append(rows, intervalRow{name: fmt.Sprint("shard ", i), Ops: o})
	}
	return rows
}

// printLatencyDetails prints the latency of each phase by operation and shard, and that during each timeline entry.
func printLatencyDetails(b *printer, r run.Result) {
	if !HasOperations(r) {
		return
	}

	var rows []intervalRow
	for _, p := range r.Phases {
		for _, row := range phaseRows(p) {
			if row.Response.N > 0 || row.name == "all" {
				rows = append(rows, intervalRow{name: fmt.Sprintf("%-8s %s", p.Name, row.name), Ops: row.Ops})
			}
		}
	}
	for _, p := range r.Periods {
		rows = append(rows, intervalRow{name: fmt.Sprintf("%-8s all", entryLabel(r, p.ID)), Ops: p.Ops})
	}

	if b.isMarkdown && hasReadsAndWrites(r) {
		b.printNumbers(tabulate("Reads and writes", latencyColumns(r), latencyRows(r, true)))
		if isRateAdjusted(r) {
			b.printBullet("", adjustedRateNote+"; rate/s below is not")
		}
	}
	b.printNumbers(tabulate("Latency", detailedColumns(r, b.isMarkdown), rows))

	source := cmp.Or(withLabel("source: ", r.Load.Origin()), "latency counts from when an operation was due")
	for _, note := range append(LatencyTableNotes(r), source) {
		b.printBullet("", note)
	}
	for _, errors := range DescribeClientErrors(r) {
		b.printBullet("", "client errors: "+errors)
	}
}

// detailedColumns returns the columns of the long latency table. A wide one has two more percentiles.
func detailedColumns(r run.Result, isWide bool) []latencyColumn {
	if !r.Load.PerRequest() {
		return latencyColumns(r)
	}

	count := func(heading string, of func(run.Ops) int64) latencyColumn { return countColumn(heading, 0, of) }
	columns := []latencyColumn{
		{heading: "rate/s", cell: func(row intervalRow) string { return FormatRate(row.Ops) }},
		percentileColumn("p50", func(q run.Quantiles) int64 { return q.P50 }),
		percentileColumn("p90", func(q run.Quantiles) int64 { return q.P90 }),
		percentileColumn("p99", func(q run.Quantiles) int64 { return q.P99 }),
		percentileColumn("p99.9", func(q run.Quantiles) int64 { return q.P999 }),
		percentileColumn("max", func(q run.Quantiles) int64 { return q.Max }),
		count("ops", run.Ops.All),
		count("fail", func(o run.Ops) int64 { return o.Fail }),
		count("unknown", func(o run.Ops) int64 { return o.Unknown }),
		count("late", func(o run.Ops) int64 { return o.Late }),
	}
	if hasTransactions(r) {
		columns = append(columns, count("aborts", func(o run.Ops) int64 { return o.Aborts }))
	}
	return slices.DeleteFunc(columns, func(c latencyColumn) bool {
		return !isWide && (c.heading == "p90" || c.heading == "p99.9")
	})
}

// entryLabel returns the id of a timeline entry, followed by its name if it is a fault or an action that has one.
func entryLabel(r run.Result, id string) string {
	for _, f := range r.Faults {
		if f.ID == id {
			return f.Label()
		}
	}
	for _, a := range r.Actions {
		if a.ID == id {
			return a.Label()
		}
	}
	return id
}

// shorten collapses the white space in s, truncates it to maxRunes characters, and appends "..." if it was longer.
func shorten(s string, maxRunes int) string {
	s = strings.Join(strings.Fields(s), " ")
	if r := []rune(s); len(r) > maxRunes {
		return string(r[:maxRunes]) + "..."
	}
	return s
}

func describeLoad(l run.Load) string {
	if l.Tool != nil {
		return DescribeLoadTool(*l.Tool)
	}
	words := fmt.Sprintf("send lag p50 %s, p99 %s; %d never sent",
		FormatDuration(l.Lateness.P50), FormatDuration(l.Lateness.P99), l.Dropped)
	if l.OfferedPerS > 0 {
		words += fmt.Sprintf("; offered %.0f/s", l.OfferedPerS)
	}
	if l.MaxPerS > 0 {
		words += " of a maximum of " + describeCapacity(l)
	}
	if bound := describePoolBound(l); bound != "" {
		words += "; " + bound
	}
	if l.Retries+l.RetriesDenied > 0 {
		words += fmt.Sprintf("; %d retries, %d denied by the retry budget", l.Retries, l.RetriesDenied)
	}
	return joinNonEmpty("; ", words, l.Extra.Describe())
}

// describeCapacity returns the measured capacity, as a lower bound if the throughput had not flattened.
func describeCapacity(l run.Load) string {
	words := fmt.Sprintf("%.0f/s", l.MaxPerS)
	if l.CapacityClients > 0 {
		words += " with " + quantity.Plural(l.CapacityClients, "client")
	}
	if l.CapacityBound != "" {
		words = "at least " + words + ", limited by " + l.CapacityBound.Describe()
	}
	return words
}

// describePoolBound returns what stopped a growing client pool, or "".
func describePoolBound(l run.Load) string {
	if l.PoolBound == "" || l.PoolBound == run.LimitFixedPool {
		return ""
	}
	return fmt.Sprintf("requests waited for one of %d clients, limited by %s", l.PoolClients, l.PoolBound.Describe())
}

func describeHost(h run.Noise) string {
	words := fmt.Sprintf("other programs used up to %.0f %% CPU", h.ForeignCPU*100)
	if h.TestbedCPU > 0 {
		words += fmt.Sprintf(", brownout %.0f %%", h.TestbedCPU*100)
	}
	if h.FsyncP50 > 0 {
		words += ", fsync p50 " + FormatDuration(h.FsyncP50)
	}
	if h.StolenCPU >= 0.01 {
		words += fmt.Sprintf(", %.0f %% CPU steal", h.StolenCPU*100)
	}
	if h.DiskStalled > 0 {
		words += fmt.Sprintf(", disk stalled %.1f %% of the time (up to %s)", h.DiskStalled*100,
			FormatDuration(h.FsyncMax))
	}
	return words
}

// printTestbed prints the health of the load generator, the host and the link emulator.
func printTestbed(b *printer, r run.Result) {
	b.printHeading("Testbed", "")
	load, host := r.Load, r.Host
	b.printChecks([]checkResult{
		{"load", load.Verdict, formatCheckDetails(load.Verdict, describeLoad(load), load.Why), load.Output},
		{"host", host.Noise, formatCheckDetails(host.Noise, describeHost(host), host.Why), nil},
	})

	if r.Wire.LatenessMax > lateDeliveryThreshold.Nanoseconds() || r.Wire.Lost > 0 {
		b.printBullet("", "! link emulator (wire): "+describeLinkEmulator(r.Wire))
	} else if r.Wire.Frames > 0 {
		b.printBullet("", "link emulator (wire): "+describeLinkEmulator(r.Wire))
	}
	if disk := DescribeDiskPath(r.Target.Disk); disk != "" {
		b.printBullet("", "disk "+disk)
	}
	if o := r.Overhead; o != nil {
		b.printBullet("", "overhead: "+DescribeOverhead(*o))
		b.printDetails(DescribeOverheadParts(*o))
	}
	if r.Downstream != nil {
		b.printBullet("", "cache: "+describeDownstream(*r.Downstream))
	}
	if HasOperations(r) {
		b.printBullet("", fmt.Sprint("leader changes: ", r.LeaderChanges))
	}
	for _, residue := range r.Cleanup.Residue {
		b.printBullet("", "cleanup not confirmed: "+residue)
	}
}

// lateDeliveryThreshold is the delivery lag of a single packet above which a report flags the link emulator.
const lateDeliveryThreshold = 5 * time.Millisecond

// describeDownstream summarizes the write-throughs to the downstream cache: their number, wait times and failures.
func describeDownstream(d run.Downstream) string {
	return fmt.Sprintf("%d write-throughs, wait mean %s, max %s; %d failed (%d on a full queue); %d "+
		"timeouts, %d retries",
		d.Writes, FormatDuration(d.WaitMean), FormatDuration(d.WaitMax), d.Failed, d.Dropped, d.Late, d.Retried)
}

// describeLinkEmulator summarizes the link emulator's accuracy: its delivery lag and the packets that it dropped.
func describeLinkEmulator(w run.Wire) string {
	s := fmt.Sprintf("%d packets delayed, delivery lag p99 %s", w.Frames, FormatDuration(w.LatenessP99))
	if w.LatenessMax > 0 {
		s += fmt.Sprintf(", max %s", FormatDuration(w.LatenessMax))
	}
	if w.LatenessMax > lateDeliveryThreshold.Nanoseconds() {
		s += fmt.Sprintf(" (above %s)", FormatDuration(lateDeliveryThreshold.Nanoseconds()))
	}
	if w.Lost > 0 {
		s += fmt.Sprintf("; overloaded, dropped %d", w.Lost)
	}
	return s
}
