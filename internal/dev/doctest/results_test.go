package doctest

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
)

// inconclusiveCauses describes the cause behind each reason for an inconclusive run. The manual's table adds the remedy
// that a result prints.
var inconclusiveCauses = map[run.Reason]string{
	run.WasInterrupted:         "Ctrl-C or a signal",
	run.ChangedByHand:          "the run was changed from the live view",
	run.TestbedBroken:          "a component of brownout failed",
	run.FileLimit:              "a process ran out of open files",
	run.DiskFull:               "the host's disk filled up",
	run.DelayExceeded:          "delayed operations also queued for a file's lock",
	run.FunctionTooHot:         "a breakpoint slowed calls more than requested",
	run.FsyncInterrupted:       "a node failed after an fsync error that brownout's fsync filter may have caused",
	run.HostPolicy:             "AppArmor, SELinux or permissions denied an access",
	run.NodeEnded:              "another program, the host's lack of memory, `memory.stall` or brownout's tracer may have ended a node",
	run.EndedEarly:             "the run stopped early, or calibration failed",
	run.TestbedLate:            "brownout itself lacked CPU time",
	run.HostBusy:               "other work took the host's CPUs or disk",
	run.HostNoiseUnmeasured:    "host noise was not recorded",
	run.NodesWereStalled:       "something other than a fault stalled nodes",
	run.RequestsUnanswered:     "a latency is known only as a lower bound",
	run.LoadNotSent:            "requests were not sent on schedule",
	run.FaultNotFired:          "a fault was never injected, as when no node had its role or its trigger expired",
	run.FaultHadNoEffect:       "a fault did not have the requested effect",
	run.FaultUnmeasured:        "a fault could not be measured, as when it was too short or another hid it",
	run.FaultOverlappedNoOps:   "no operation overlapped a fault",
	run.FaultNotHealed:         "a fault's removal was not verified, or it left a node down or damaged",
	run.FixUnverified:          "a fix was not verified",
	run.ActionUnverified:       "an action had no effect, timed out or was never triggered",
	run.ActionRejected:         "the store refused an action",
	run.ResourceUnverified:     "a resource limit or link delay was not verified",
	run.BaselineUnstable:       "the baseline varied or drifted",
	run.Undecided:              "a check lacked time, memory or final reads",
	run.NothingObserved:        "a check had no evidence",
	run.TooLittleData:          "too few operations, or recovery was still under way",
	run.TimeoutUnrequested:     "a limit on downtime depends on a timeout that brownout shortened",
	run.NoFailover:             "no outage of the leader ended in a failover",
	run.NoCluster:              "the replicas formed no cluster before any fault",
	run.NoProgress:             "the writes had stopped for good before a fault began",
	run.SetupFailed:            "an `init` or `setup` step failed, or a node that is not a replica did",
	run.ToolBroken:             "the load tool never worked or did not resume",
	run.ClientBroken:           "the client program exited or broke its protocol",
	run.ReplyUnreadable:        "a reply was malformed, or beyond a limit of the built-in client",
	run.CheckMissed:            "a check that was listed before the load could not be made at the end",
	run.CheckNotRun:            "a check command did not start or timed out",
	run.LoadUnmeasured:         "the load tool's link has HTTP/2 or unreadable replies, or packets were missed",
	run.NoPercentiles:          "the load tool's summaries lack the metric",
	run.ExpectationUnsupported: "an expectation is from another version",
	run.LoginRefused:           "a login or a certificate was refused",
	run.RequestFailing:         "an HTTP request never succeeded, or not at the end",
}

func TestGeneratedDocsExplainEveryReasonForAVerdict(t *testing.T) {
	verdicts := readFile(t, docsDir+"reference/results.md")
	table := TableHeader("reason", "cause", "remedy")
	for _, r := range slices.Sorted(slices.Values(run.Reasons())) {
		name := CodeSpans(string(r))
		if cause := inconclusiveCauses[r]; cause != "" {
			table += TableRow(name, cause, text.NextStepAdvice(run.Result{Verdict: run.Inconclusive, Reason: r}))
		} else if !strings.Contains(verdicts, name) {
			t.Errorf("neither docs/reference/results.md nor the table inconclusive explains %s", r)
		}
	}
	CheckGenerated(t, docsDir+"reference/results.md", "reasons", table)
}

func TestGeneratedDocsListTheFilesOfARunDirectory(t *testing.T) {
	table := TableHeader("file", "content")
	for _, f := range [][2]string{
		{run.ResultFile, "all verdicts and metrics"},
		{"report.html", "the [report](../start/results.md#the-report)"},
		{run.SummaryFile, "the result in Markdown"},
		{run.JUnitFile, "the result for CI; an inconclusive check appears as an error, and one that is `not checked` " +
			"as a skipped test"},
		{run.ManifestFile, "host, versions, command line, effective settings and providers"},
		{run.ScenarioFile, "the scenario, with `--set`, `extends` and environment variables applied"},
		{run.PlanFile, "the plan: the scenario with all defaults and random choices filled in"},
		{run.HistoryFile, "one [client operation](histories.md#brownout) per line"},
		{run.SpoolFile, "the same operations in a compact binary format"},
		{run.AcknowledgedFile, "the acknowledged requests of an HTTP load, for the scenario's [checks](targets.md#checks)"},
		{run.EventsFile, "phases, faults, leader changes, exits and host noise"},
		{run.TelemetryFile, "samples of the [metrics](metrics.md)"},
		{run.StacksFile, "the stacks in which each node's threads ran or waited, for each second; " +
			"with `run --statements`, also its SQL statements"},
		{run.RequestsFile, "for each node and each 250 ms, where its requests spent their time, and the calls " +
			"that it made"},
		{run.LogMarksFile, "the sizes of the nodes' logs over time, which date the lines that have no timestamp"},
		{run.FileOpsFile, "the kinds of file operation that the nodes performed, if brownout watched them, as it " +
			"does for `crashtest` or for a fault that waits for one"},
		{run.WhatIfFile, "the ranking of a `whatif` experiment"},
		{run.LoadLogFile, "output of the load tool, or of the load generator and its client programs"},
		{run.TimelineFile, "the faults and actions of a steered run, as a scenario"},
		{text.ReproduceFile, "the command that repeats the run, if a Go test started it"},
		{gocover.Dir + "/", "the coverage of nodes built with `-cover`; `missing.txt` names those that wrote none"},
		{run.ViolationsDir + "/", "the operations, a diagram and porcupine's visualization of each of the first ten " +
			"violations, and the history of a key on which the checkers disagree"},
		{run.NodesDir + "/", "each node's logs and traces; also its data, with `--keep` or if the run did not " +
			"pass"},
		{run.CleanupFile, "what the run created on the host, and whether it was removed, in JSON lines"},
		{run.CrashFile, "brownout's own stack trace, if it crashed"},
	} {
		table += TableRow(CodeSpans(f[0]), f[1])
	}
	CheckGenerated(t, docsDir+"reference/files.md", "files", table)
}
