package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/readback"
	"brownout/internal/run"
)

// httpWarnings returns what the checks of an HTTP client have noticed, or could not see.
func (j *judgement) httpWarnings() []string {
	warnings := []string{j.rec.History.UnfamiliarReplies.Warning()}
	if c, ok := j.rec.Checker.(*readback.Checker); ok && j.res.Durability.Verdict == findings.OK {
		warnings = append(warnings, indirectReadWarning(j.rec, c.WasReadFrom))
	}
	return slices.DeleteFunc(warnings, func(text string) bool { return text == "" })
}

// indirectReadWarning warns if the read-backs reached a group of replicas only through other nodes. Those may answer from
// memory after a replica has crashed, and they show only one replica's count.
func indirectReadWarning(rec *record.Record, wasReadFrom func(node string) bool) string {
	var readers, survivors []string
	isRead := map[string]bool{} // by group
	for _, n := range rec.Nodes {
		if !wasReadFrom(n.Name) {
			continue
		}
		isRead[n.Group] = true
		readers = append(readers, n.Name)
		if !exitedUnderLoad(rec, n.Name) {
			survivors = append(survivors, n.Name)
		}
	}

	warning := ""
	sizes := map[string]int{}
	for _, n := range rec.Nodes.Replicas() {
		if isRead[n.Group] {
			continue
		}
		if survivors != nil && exitedUnderLoad(rec, n.Name) {
			return fmt.Sprintf("the read-backs went only through %s, which outlived the crash of %s and may hide a "+
				"loss; set verify.on: %s if that serves HTTP, or restart %[1]s too",
				strings.Join(survivors, " and "), n.Name, n.Group)
		}

		sizes[n.Group]++
		if sizes[n.Group] > 1 && rec.Plan.Load.HTTP.CountsEffects() {
			warning = fmt.Sprintf("duplicates were counted through %s, not on each replica of %s; set verify.on: %[2]s "+
				"if those serve HTTP", strings.Join(readers, " and "), n.Group)
		}
	}
	return warning
}

func exitedUnderLoad(rec *record.Record, node string) bool {
	load := run.Span{End: rec.LoadEnd()}
	return slices.ContainsFunc(rec.Events, func(e run.Event) bool {
		return e.Type == run.NodeExited && e.Node == node && e.T > 0 && load.Contains(e.T)
	})
}
