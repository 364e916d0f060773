package experiment

import (
	"io/fs"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// FindRareWork returns the rare work that the store was seen to do. It needs the phases and the actions of res.
func FindRareWork(rec *record.Record, res *run.Result) run.RareWork {
	changedMembers := func(a run.Action) bool {
		return a.Verified == run.EffectVerified && (a.Kind == plan.MemberAdd || a.Kind == plan.MemberRemove)
	}
	work := run.RareWork{
		Snapshot:     findLoggedSnapshot(rec.Fsys),
		MemberChange: run.SightingOf(slices.ContainsFunc(res.Actions, changedMembers)),
	}

	load := rec.Plan.Load
	if isKeyValue := load.Kind == ""; isKeyValue && load.Source().Keyed {
		hasDelete := func(p run.Phase) bool { return p.Ops[string(history.Delete)].OK > 0 }
		work.Delete = run.SightingOf(slices.ContainsFunc(res.Phases, hasDelete))
	}
	return work
}

// findLoggedSnapshot searches the logs, because no interface reports a snapshot of any program. Without readable logs,
// it cannot tell.
func findLoggedSnapshot(runDir fs.FS) (found run.Sighting) {
	files, _ := fs.Glob(runDir, run.NodesDir+"/*/std*.log") // The pattern is valid.
	for _, file := range files {
		isSeen := false
		err := nodelog.Scan(runDir, file, func(line nodelog.Entry) {
			if !isSeen && strings.Contains(line.Text, "napshot") {
				topic, _ := line.Topic()
				isSeen = topic == nodelog.TopicSnapshot || topic == nodelog.TopicRestore
			}
		})

		if isSeen {
			return run.Seen
		}
		if err != nil {
			return ""
		}
		found = run.NotSeen
	}
	return found
}
