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
	return fmt.Sprintf("stopped %s, %s after operation %d revealed the violation",
		formatWithAtPrefix(st.Returned+st.StoppedIn), FormatDuration(st.StoppedIn), st.Op)
}

func describeTarget(r run.Result) string {
	return fmt.Sprintf("%s, seed %d", DescribeCluster(r.Target), r.Seed)
}

// launcherPattern matches the names of shells, interpreters and wrappers. Such a program name does not identify the
// store that the program starts.
var launcherPattern = regexp.MustCompile(
	`^(exec|(a|ba|da|k|z)?sh|busybox|env|nice|taskset|tini|dumb-init|java|node|ruby|perl|python[\d.]*|.*\.sh)$`)

// DescribeCluster describes a target, as in "3 nodes of etcd 3.7.4".
func DescribeCluster(t run.Target) string {
	name := t.Kind
	if name == "exec" || name == "compose" {
		name = t.Program
	}
	if launcherPattern.MatchString(name) {
		name = ""
	}
	return quantity.Plural(t.Nodes, "node") + withLabel(" of ", joinNonEmpty(" ", name, t.Version)) +
		withLabel(" ", t.Disk.String())
}

func printExpectations(b *printer, r run.Result) {
	if len(r.Expectations) == 0 {
		return
	}
	met := 0
	textWidth := 0
	for _, e := range r.Expectations {
		textWidth = max(textWidth, min(len(e.Text), 48))
		if e.Verdict == run.Pass {
			met++
		}
	}
	b.printf("\nExpectations  %d of %d met\n", met, len(r.Expectations))
	for _, e := range r.Expectations {
		observed := FormatObserved(e)
		if e.Verdict == run.Pass {
			observed = fmt.Sprintf("%-24s %s", observed, ExpectationPosition(e))
		}
		line := strings.TrimRight(fmt.Sprintf("%-*s  %s", textWidth, e.Text, observed), " ")
		b.printf("  %s %s\n", b.colourByVerdict(string(e.Verdict), VerdictSymbol(string(e.Verdict))), line)
		if e.Verdict != run.Pass {
			b.printf("      %s%s%s\n",
				b.colourByVerdict(string(e.Verdict), string(e.Verdict)), withLabel(" at ", ExpectationPosition(e)),
				withLabel(": ", e.Why))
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
	b.WriteString("\nHistory\n")
	d := r.Durability
	if !hasOnlyWorkloadChecks(r) {
		printConsistency(b, r.Consistency)
		b.printf("  %s  %s\n", b.formatCheck("durable", d.Verdict), describeDurability(d))
	}
	if len(d.Lost) > 0 {
		b.printf("      %s\n", joinNonEmpty(": ", DescribeLostWriteCount(d),
			strings.Join(DescribeLostWriteGroups(d), "; ")))
	}
	for i, l := range d.Lost {
		if i == maxListedViolations {
			b.printf("      and %d more\n", len(d.Lost)+d.Unlisted-maxListedViolations)
			break
		}
		b.printf("      lost: %s\n", l.Text)
	}
	b.printChecks(otherChecks(r))
}

func (b *printer) printChecks(all []checkResult) {
	for _, c := range all {
		b.printf("  %s  %s\n", b.formatCheck(c.name, c.verdict), c.why)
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
		{name: "progress", verdict: r.Progress.Verdict, why: r.Progress.Why},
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
	b.printf("  %s  %s\n", b.formatCheck("linearizable", c.Verdict), formatCheckDetails(c.Verdict, numbers, c.Why))
	if n := c.Counts; n.Unknown+n.Reads+n.Writes > 0 {
		b.printf("      %s, %s, %d with unknown outcome (%.2g %%)\n",
			quantity.Plural(n.Reads, "read"), quantity.Plural(n.Writes, "acknowledged write"), n.Unknown,
			n.UnknownShare*100)
	}
	if c.InitialValue != "" {
		b.printf("      assumed initial value: %s (--init sets it)\n", c.InitialValue)
	}
	if c.NilReads > 0 {
		b.printf("      ignored: %s of nil\n", quantity.Plural(c.NilReads, "read"))
	}
	if c.OldReads > 0 {
		b.printf("      ignored: %s of old revisions\n", quantity.Plural(c.OldReads, "read"))
	}
	listed := c.Violations[:min(len(c.Violations), maxListedViolations)]
	if !b.Details {
		listed = listed[:min(len(listed), 1)]
	}
	printed := map[string]bool{}
	for _, v := range listed {
		b.printf("      %s: %s\n", v.Title(), v.Text)
		for _, line := range v.Context {
			if !printed[line] {
				b.printf("        %s\n", line)
			}
			printed[line] = true
		}
	}
	if all := max(c.Conflicts, len(c.Violations)); all > len(listed) {
		b.printf("      (%d of %d conflicts shown)\n", len(listed), all)
	}
	printReadModes(b, c.Levels)
}

// printReadModes prints the number of stale reads and the session guarantees, such as monotonic reads, of each read
// mode.
func printReadModes(b *printer, all []run.Level) {
	for _, l := range all {
		b.printf("      %d reads (%s): %d stale", l.Reads, l.Mode, l.Stale)
		if l.Stale > 0 {
			b.printf(", by up to %s and %d versions", FormatDuration(l.StaleMax), l.VersionsMax)
		}
		for _, g := range []struct {
			name string
			run.Guarantee
		}{{"read your writes", l.ReadYourWrites}, {"monotonic reads", l.MonotonicReads}, {
			"monotonic writes",
			l.MonotonicWrites,
		}, {"writes follow reads", l.WritesFollowReads}} {
			if g.Verdict == "unknown" && g.Checked == 0 {
				g.Verdict = run.NotChecked
			}
			b.printf("; %s %s %s", g.name, VerdictSymbol(g.Verdict), VerdictLabel(g.Verdict))
			if g.Broken > 0 {
				b.printf(" (%d of %d)", g.Broken, g.Checked)
			}
		}
		b.WriteByte('\n')
	}
}

// printFailedNodes prints each node that failed, and the end of the first failed node's log.
func printFailedNodes(b *printer, nodes []run.FailedNode) {
	for i, n := range nodes {
		b.printf("\nNode %s  %s\n", n.Node, n.State)
		if n.FirstError != "" {
			b.printf("  first error: %s\n", n.FirstError)
		}
		if n.Log != "" {
			b.printf("  log: %s\n", n.Log)
		}
		if i == 0 {
			for _, line := range n.LogTail[max(len(n.LogTail)-maxLogLines, 0):] {
				b.printf("  | %s\n", line)
			}
		}
	}
}

// maxLogLines is the maximum number of lines of a node's log that terminal output shows.
const maxLogLines = 10

// formatWithAtPrefix formats a time since the start of the run, with the prefix "at ".
func formatWithAtPrefix(ns int64) string { return "at " + quantity.TimeOffset(ns) }

// A latencyRow is one named row of a latency table.
type latencyRow struct {
	name string
	run.Ops
}

// maxShardRows is the maximum number of shards that get a row in the latency table. result.json has all shards.
const maxShardRows = 8

// phaseRows returns the latency rows of a phase: one for each kind of operation, one for all operations, and one for
// each of the first maxShardRows shards.
func phaseRows(p run.Phase) (rows []latencyRow) {
	for _, k := range slices.Sorted(maps.Keys(p.Ops)) {
		if k != "all" && k != string(hist.ToolRequest) && k != string(hist.IntervalMean) {
			rows = append(rows, latencyRow{k, p.Ops[k]})
		}
	}
	if o, ok := p.Ops["all"]; ok {
		rows = append(rows, latencyRow{"all", o})
	}
	for i, o := range p.Shards[:min(len(p.Shards), maxShardRows)] {
		rows = append(rows, latencyRow{fmt.Sprint("shard ", i), o})
	}
	return rows
}

// printPhases prints the latency of each phase by operation and shard, and the latency during each fault, action or
// load change.
func printPhases(b *printer, r run.Result) {
	if !HasOperations(r) {
		return
	}
	if origin := r.Load.Origin(); origin != "" {
		defer b.printf("  source: %s\n", origin)
	}
	for _, note := range LatencyTableNotes(r) {
		defer b.printf("  %s\n", note)
	}
	if !r.Load.PerRequest() {
		printMeanLatencies(b, r.Phases)
		return
	}
	var rows []latencyRow
	for _, p := range r.Phases {
		for _, phaseRow := range phaseRows(p) {
			if phaseRow.Response.N > 0 || phaseRow.name == "all" {
				rows = append(rows, latencyRow{fmt.Sprintf("  %-8s %s", p.Name, phaseRow.name), phaseRow.Ops})
			}
		}
	}
	for _, p := range r.Periods {
		rows = append(rows, latencyRow{fmt.Sprintf("  %-8s all", entryLabel(r, p.ID)), p.Ops})
	}
	nameWidth := 19
	for _, row := range rows {
		nameWidth = max(nameWidth, visibleWidth(row.name))
	}
	const format = "%-*s %7v %8s %8s %8s %8v %6v %7v\n"
	b.printf("\n"+format, nameWidth, "Latency", "rate/s", "p50", "p99", "max", "ops", "fail", "unknown")
	for _, row := range rows {
		q := row.Response
		o := row.Ops
		b.printf(format, nameWidth, row.name, FormatIfMeasured(o, o.Rate),
			FormatPercentile(o, q.P50), FormatPercentile(o, q.P99), FormatPercentile(o, q.Max),
			FormatIfMeasured(o, o.All()), FormatIfMeasured(o, o.Fail), FormatIfMeasured(o, o.Unknown))
	}
	for _, p := range r.Phases {
		if n := p.Ops["all"].Late; n > 0 {
			b.printf("  late in %s: %s succeeded after the timeout, which counts as an error\n", p.Name,
				quantity.Plural(int(n), "operation"))
		}
	}
	if r.Load.Tool == nil {
		b.WriteString("  (from when an operation was due; includes failed and unknown operations)\n")
	}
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

// printClientErrors prints the most frequent client errors.
func printClientErrors(b *printer, all []run.ClientError) {
	for _, e := range all {
		b.printf("  client error, %s: %s (%s)\n", quantity.Plural(int(e.Count), "time"),
			shorten(e.Text, 200), e.Outcome)
	}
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
	return words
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
	b.WriteString("\nTestbed\n")
	line := func(what, verdict, numbers, why string) {
		if verdict != run.NotChecked && why != "" {
			b.printf("  %s  %s\n      %s\n", b.formatCheck(what, verdict), numbers, why)
		} else {
			b.printf("  %s  %s\n", b.formatCheck(what, verdict), formatCheckDetails(verdict, numbers, why))
		}
	}
	line("load", r.Load.Verdict, describeLoad(r.Load), r.Load.Why)
	b.printQuoted(r.Load.Output)
	line("host", r.Host.Noise, describeHost(r.Host), r.Host.Why)
	if r.Wire.LatenessMax > lateDeliveryThreshold.Nanoseconds() || r.Wire.Lost > 0 {
		b.printf("  ! link emulator (wire): %s\n", describeLinkEmulator(r.Wire))
	} else if r.Wire.Frames > 0 {
		b.printf("    link emulator (wire): %s\n", describeLinkEmulator(r.Wire))
	}
	if o := r.Overhead; o != nil {
		b.printf("    overhead: %s\n      %s\n", DescribeOverhead(*o), DescribeOverheadParts(*o))
	}
	if r.Downstream != nil {
		b.printf("    cache: %s\n", describeDownstream(*r.Downstream))
	}
	if HasOperations(r) {
		b.printf("    leader changes: %d\n", r.LeaderChanges)
	}
	for _, residue := range r.Cleanup.Residue {
		b.printf("    cleanup not confirmed: %s\n", residue)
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
