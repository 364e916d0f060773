package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// maxListedIgnoredKeys is the maximum number of ignored Docker Compose keys that a verdict's message lists.
const maxListedIgnoredKeys = 4

// withIgnoredComposeKeys extends the finding for a failed start with a possible cause: the keys in the Docker Compose
// file that brownout ignored. The keys of the failed services are listed first.
func withIgnoredComposeKeys(rec *record.Record, found findings.Finding) findings.Finding {
	if !slices.Contains([]run.Reason{run.NeverReady, run.SetupFailed, run.NodeEnded, run.RequestFailing},
		found.Reason) &&
		(rec.Testbed.StoreFailure == nil || rec.Testbed.StoreFailure.Stage != run.StageStart) {
		return found
	}
	failed := failedGroups(rec)
	var ofFailed, others []string
	for _, g := range rec.Plan.Target.Groups {
		if g.Program == nil || g.Program.Container == nil {
			continue
		}
		for _, key := range g.Program.Container.Ignored {
			key += " of " + g.Program.Container.Service
			if failed[g.Name] {
				ofFailed = append(ofFailed, key)
			} else {
				others = append(others, key)
			}
		}
	}
	keys := append(ofFailed, others...)
	if len(keys) > maxListedIgnoredKeys {
		keys = append(keys[:maxListedIgnoredKeys], fmt.Sprintf("%d more", len(keys)-maxListedIgnoredKeys))
	}
	if len(keys) > 0 {
		found.Why = findings.JoinReasons(found.Why, "possible cause: brownout ignores "+strings.Join(keys, ", "))
	}
	return found
}

// failedGroups returns the names of the node groups in which a node or a setup step failed.
func failedGroups(rec *record.Record) map[string]bool {
	step, _ := rec.LastEvent(run.StepFailed)
	groups := map[string]bool{}
	for _, n := range rec.Nodes {
		if n.Name == step.Node || isFailedNode(rec, n.Name) {
			groups[n.Group] = true
		}
	}
	return groups
}
