package judge

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// readStoreAndNodeFailures records in rec whether the store failed to start or recover, and which nodes exited
// unexpectedly.
func readStoreAndNodeFailures(rec *record.Record, fsys fs.FS) {
	var exits, tracedExits []run.Event
	for _, e := range rec.Events {
		switch {
		case e.Type == run.NodeExited && record.IsTracedCrash(e):
			tracedExits = append(tracedExits, e)
		case e.Type == run.NodeExited && record.IsUnexpectedExit(e):
			exits = append(exits, e)
		case e.Type == run.TestbedFailed && e.Kind == run.LegacyUnsettledKind:
			rec.Testbed.StoreFailure = convertLegacyFailure(rec, fsys, e)
		}
	}

	for _, e := range slices.Concat(exits, tracedExits) { // the verdict names the first node
		if isFailedNode(rec, e.Node) {
			continue
		}
		d, _ := run.Unpack[run.ExitData](e) // the data was validated above
		node := nodelog.NewLog(fsys, e.Node).DescribeExitedNode(e.Node, "exited unexpectedly: "+d.Cause, d.LogError)
		node.Exited = e.T
		node.Traced = d.Traced
		rec.FailedNodes = append(rec.FailedNodes, node)
	}
	addNodeOfTracedCrash(rec, fsys)
}

// confirmStoreFailure adds the nodes of the recorded store failure to rec.FailedNodes. A store that refuses writes at a
// limit of the scenario has not failed, and [judgement.observeSizeLimit] shows its refusals.
func confirmStoreFailure(rec *record.Record) {
	f := rec.Testbed.StoreFailure
	if f == nil || (f.Stage == run.StageWrites && progress.ReachedLimit(rec, f.RequestError) != "") {
		rec.Testbed.StoreFailure = nil
		return
	}
	isClientsFailure := history.ClientFailureOf(f.RequestError).Certain()
	for _, n := range f.Nodes {
		if !isFailedNode(rec, n.Node) && !isClientsFailure {
			rec.FailedNodes = append(rec.FailedNodes, n)
		}
	}
}

func isFailedNode(rec *record.Record, node string) bool {
	return slices.ContainsFunc(rec.FailedNodes, func(n run.FailedNode) bool { return n.Node == node })
}

// convertLegacyFailure converts the event that older runs record for a store that did not recover. Those runs did not
// measure the host during the wait, so the measurements from the end of the load are used instead.
func convertLegacyFailure(rec *record.Record, fsys fs.FS, e run.Event) *run.FailureData {
	d := &run.FailureData{Span: run.Span{Start: rec.LoadEnd(), End: e.T}, Stage: run.StageReady}
	d.CPUWait = maxCPUWaitShare(fsys, rec.LoadEnd()-int64(progress.HangThreshold))
	if hosts := rec.Testbed.HostPhases; len(hosts) > 0 {
		h := hosts[len(hosts)-1]
		d.ForeignCPU = record.ValueOrZero(h.ForeignCPU)
		d.StolenCPU = record.ValueOrZero(h.StolenCPU)
		d.DiskStalled = record.ValueOrZero(h.DiskStalled)
	}
	if e.Node != "" {
		d.Nodes = []run.FailedNode{nodelog.NewLog(fsys, e.Node).Failed(e.Node, e.Text, nil)}
	}
	return d
}

// maxCPUWaitShare returns the largest fraction of the time since from that any node's threads spent waiting for a CPU.
// It returns nil if the telemetry lacks this data.
func maxCPUWaitShare(fsys fs.FS, from int64) (maxShare *float64) {
	first := map[string]run.Sample{}
	shares := map[string]float64{}
	for sample, err := range run.Samples(fsys) {
		if err != nil {
			return nil
		}
		wait, ok := sample.Values[run.SchedRunQueueWait]
		if !ok || sample.Source != run.SchedSource || sample.T < from {
			continue
		}
		if earlier, ok := first[sample.Node]; !ok {
			first[sample.Node] = sample
		} else if sample.T > earlier.T {
			shares[sample.Node] = (wait - earlier.Values[run.SchedRunQueueWait]) / float64(sample.T-earlier.T)
		}
	}
	for _, share := range shares {
		maxShare = new(max(record.ValueOrZero(maxShare), share))
	}
	return maxShare
}

// doubtStoreFailure returns the doubts that concern only a store that did not start or recover.
func (j *judgement) doubtStoreFailure() doubts {
	f := j.rec.Testbed.StoreFailure
	if f == nil {
		return nil
	}

	if broken := history.ClientFailureOf(f.RequestError); broken.Certain() {
		crash, _ := progress.FindClientCrash(j.rec)
		cause := cmp.Or(crash, findings.Finding{Reason: progress.ReasonForClientFailure(broken), Why: f.RequestError})
		return doubts{{Finding: cause, explains: noRecovery, span: record.AllTime, forbidsPass: true}}
	}

	var host findings.Finding
	host.Reason, host.Why = interference.ExplainFailure(f, wereRefusedPromptly(j.rec.History.SetAside.Probes))
	cause := cmp.Or(j.findDamagedFiles(f), host, j.findUnhealedFault(), findNodesLeftDown(j.rec))
	if f.StillCatchingUp {
		cause = cmp.Or(cause, findings.Finding{Reason: run.TooLittleData, Why: "it was still catching up"})
	}
	ofHost := doubt{Finding: cause, explains: noRecovery, span: record.AllTime}
	return doubts{ofHost, j.doubtRoomForKeys(f), doubtMembership(f)}
}

// doubtRoomForKeys returns a doubt if the store refuses only new keys, and the canaries may have taken their room.
func (j *judgement) doubtRoomForKeys(f *run.FailureData) doubt {
	if !f.OnlyNewKeys || record.ValueOrZero(j.rec.ExtraRequests()).Writes == 0 {
		return doubt{}
	}

	const why = "it refuses only new keys, and brownout's canaries may have filled it; set workload.canaries: false"
	cause := findings.Finding{Reason: run.Undecided, Why: why}
	return doubt{Finding: cause, explains: noRecovery | hang, span: record.AllTime}
}

// doubtMembership returns a doubt if brownout's own unconfirmed change of the membership may have broken the quorum.
func doubtMembership(f *run.FailureData) doubt {
	if len(f.UnknownMembers) == 0 {
		return doubt{}
	}

	why := fmt.Sprintf("an action left the membership of %s unknown; run it while no fault is active",
		strings.Join(f.UnknownMembers, ", "))
	cause := findings.Finding{Reason: run.Undecided, Why: why}
	return doubt{Finding: cause, explains: noRecovery, span: record.AllTime}
}

// maxPromptReply is less than the election timeout of any usual store.
const maxPromptReply = int64(100 * time.Millisecond)

// wereRefusedPromptly reports whether the store turned away three in four of the probes that failed without a delay.
func wereRefusedPromptly(probes []history.Op) bool {
	var failed, prompt int
	for _, probe := range probes {
		if probe.Served() {
			continue
		}
		failed++
		if probe.FirstAnswer()-probe.Call <= maxPromptReply {
			prompt++
		}
	}
	return failed > 0 && 4*prompt >= 3*failed
}

// describeFailure returns the finding for a store that did not start or recover. The message names the failed nodes and
// quotes the first error in the log of the first one.
func (j *judgement) describeFailure(f *run.FailureData) findings.Finding {
	out := findings.Finding{Reason: run.NeverReady, Why: "the store did not start"}
	if last := lastFault(j.res.Faults, nil); f.Stage != run.StageStart && last != nil {
		out = findings.Finding{
			Reason: run.NotRecovered,
			Why: fmt.Sprintf("the store did not recover within %s after %s %s was healed",
				quantity.Time(max(f.End-last.End, f.End-f.Start)), last.ID, last.Kind),
		}
	} else if f.Stage != run.StageStart {
		out = findings.Finding{Reason: run.NotRecovered, Why: fmt.Sprintf("the store did not recover within %s after "+
			"the load ended, although no fault was injected", quantity.Time(f.End-f.Start))}
	}
	if len(f.Nodes) == 0 {
		return out
	}
	if rivals := run.CompetingLeaders(f.Nodes); rivals != nil {
		claims := run.DescribeCompetingLeaders(rivals)
		if f.MultipleLeadersSince > 0 {
			claims += ", since " + quantity.TimeOffset(f.MultipleLeadersSince)
		}
		return findings.Finding{Reason: out.Reason, Why: claims + "; " + out.Why}
	}
	first := f.Nodes[0]
	out.Why += ": " + first.Node + " " + first.State
	if len(f.Nodes) > 1 {
		var others []string
		for _, n := range f.Nodes[1:] {
			others = append(others, n.Node)
		}
		out.Why += " (also failed: " + quantity.List(others, "and") + ")"
	}
	if first.FirstError != "" {
		out.Why += "; first error in " + first.Log + ": " + first.FirstError
	} else if first.Log != "" {
		out.Why += "; no error found in " + first.Log
	}
	return out
}

// findDamagedFiles returns a reason not to blame the store if a node is not ready after a fault damaged its files.
// Otherwise it returns the zero finding.
func (j *judgement) findDamagedFiles(failure *run.FailureData) findings.Finding {
	for _, f := range j.res.Faults {
		damagedAtRest := record.EffectsOf(f).All(plan.DamagesData | plan.EndsProcess)
		for _, n := range failure.Nodes {
			if damagedAtRest && slices.Contains(f.Site().Nodes, n.Node) && failure.Stage == run.StageReady {
				return findings.Finding{Reason: run.FaultNotHealed, Why: fmt.Sprintf(
					"%s damaged the files of %s, and a store may refuse to run on damaged data", f.ID, n.Node)}
			}
		}
	}
	return findings.Finding{}
}

// findUnhealedFault returns a finding for the first fault that may still be active.
func (j *judgement) findUnhealedFault() findings.Finding {
	for _, f := range j.res.Faults {
		if !faultFired(j.rec, f.ID) || f.Healed == run.HealedYes {
			continue
		}
		restarted := slices.ContainsFunc(j.rec.Events, func(e run.Event) bool {
			return e.Type == run.NodeStarted && e.T >= f.Start-record.FaultTimeSlackNanos &&
				slices.Contains(f.Site().Nodes, e.Node)
		})
		probed := j.rec.HasEvent(f.ID, run.FaultHealVerified)
		if !restarted || (probed && !restartProvesHeal(f)) {
			return findings.Finding{
				Reason: run.FaultNotHealed,
				Why:    fmt.Sprintf("fault %s %s was not verified as healed%s", f.ID, f.Kind, explanationSuffix(f)),
			}
		}
	}
	return findings.Finding{}
}

// restartProvesHeal reports whether the start of a new process proves that a fault was healed. If a fault ends, crashes
// or pauses a process, its probe waits for the node, and so cannot verify the heal while the node stays broken.
func restartProvesHeal(f run.Fault) bool {
	switch plan.SubsystemOf(f.Kind) {
	case plan.SubsystemMonotonicClock:
		return false // the injection starts a process too, with the wrong clock
	case plan.SubsystemProcess:
		return record.EffectsOf(f).Any(plan.EndsProcess | plan.StallsProcess)
	default:
		return record.EffectsOf(f).Any(plan.EndsProcess | plan.FailsFileOps)
	}
}

// lastFault returns the fault that ended last, or nil if there is none. If nodes is not empty, only faults on those
// nodes count.
func lastFault(faults []run.Fault, nodes []run.FailedNode) (last *run.Fault) {
	for i, f := range faults {
		site := f.Site()
		isTouched := func(n run.FailedNode) bool { return site.Touches(n.Node) }
		onNodes := len(nodes) == 0 || slices.ContainsFunc(nodes, isTouched)
		if onNodes && f.End > 0 && (last == nil || f.End >= last.End) {
			last = &faults[i]
		}
	}
	return last
}

// markNotRecovered marks the faults from which a failed node did not recover, and clears their recovery times. The
// measured times would mislead, because the other nodes may serve the clients well. It marks the last fault on a failed
// node, and every fault that was active after that fault started.
func markNotRecovered(rec *record.Record, faults []run.Fault) {
	if rec.Testbed.StoreFailure == nil && rec.FailedNodes == nil {
		return
	}
	last := cmp.Or(lastFault(faults, rec.FailedNodes), lastFault(faults, nil))
	if last == nil {
		return
	}
	from := last.Start
	if e := rec.Testbed.FirstFailure; e != nil && e.Type == run.NodeExited {
		from = min(from, e.T)
	}
	for i := range faults {
		if f := &faults[i]; f.End > 0 && f.End >= from {
			f.NotBack = true
			f.Recovery = -1
		}
	}
}

func faultFired(rec *record.Record, id string) bool { return rec.HasEvent(id, run.FaultFired) }
