package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/run"
)

// warnings returns what did not decide the verdict, but qualifies it. ranked has the decisive candidate first.
func (j *judgement) warnings(store storeFailures, ranked []candidate) []string {
	rec, res, chosen := j.rec, j.res, ranked[0]
	var all []string

	for _, c := range ranked[1:] {
		isSevere := c == store.dataRace || c == store.hiddenBy(ranked) || c.Finding == j.findDisagreement()
		if isSevere {
			all = append(all, c.Why)
		}
	}
	all = append(all, j.doubts.warnings(chosen)...)

	for _, f := range res.Faults {
		if j.isOnlyRestartedLate(f) {
			all = append(all, fmt.Sprintf("fault %s %s took effect, but the restart was late: %s", f.ID, f.Kind, f.Why))
		}
	}
	if c := res.Host.Cause; c != nil && c.Metric == run.BrownoutCPUQuota && !strings.Contains(chosen.Why, res.Host.Why) {
		all = append(all, res.Host.Why)
	}
	all = append(all, remoteDiskWarning(rec.Manifest.Host.Filesystem))
	if rec.Plan.Load.Source().Keyed {
		all = append(all, progress.RefusedWritesWarning(rec))
	}
	for _, e := range rec.Events {
		if e.Type == run.Note && e.Kind == run.WarningNote {
			all = append(all, e.Text)
		}
	}

	all = slices.Concat(all, j.httpWarnings(), j.splitWarnings(chosen), j.stallWarnings(), hotFunctionWarnings(res.Faults),
		j.steeringWarnings(), restartWarnings(rec), coverageWarnings(rec))
	switch chosen.verdict {
	case run.Violation:
		all = append(all, clientProgramWarning(rec))
	case run.Pass:
		all = append(all, unexercisedReplicaWarnings(rec, res.Faults)...)
	}

	for i := range all {
		all[i] = findings.OneLine(all[i])
	}
	return slices.DeleteFunc(all, func(text string) bool { return text == "" })
}

// networkFileSystems are values of [run.Host.Filesystem].
var networkFileSystems = []string{"nfs", "smb", "ceph", "9p", "lustre", "gpfs", "beegfs"}

// remoteDiskWarning returns "" unless the nodes' fsyncs may have gone to a file server.
func remoteDiskWarning(fileSystem string) string {
	const advice = "so the latencies include its server; give --out a directory on a local disk"

	switch {
	case slices.Contains(networkFileSystems, fileSystem):
		return fmt.Sprintf("the nodes' data lie on a network file system (%s), %s", fileSystem, advice)
	case fileSystem == "fuse":
		return "the nodes' data lie on a FUSE mount, which is often a network file system, " + advice
	}
	return ""
}
