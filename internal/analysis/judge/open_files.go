package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// ampleOpenFileLimit is the limit on open files that servers usually request. A store that reaches so high a limit is
// assumed to leak file descriptors.
const ampleOpenFileLimit = 65535

// doubtOpenFileLimit returns when a process ran out of open files under a low limit that it inherited from brownout's
// caller. A limit that the scenario sets is part of the test.
func (j *judgement) doubtOpenFileLimit() doubts {
	limit := j.rec.Manifest.Host.FileLimit
	if limit == 0 || limit >= ampleOpenFileLimit {
		return nil
	}

	why := fmt.Sprintf("a process ran out of open files under the host's limit of %d", limit)
	all := j.doubtErrors(findings.Finding{Reason: run.FileLimit, Why: why}, mentionsEMFILE)
	return slices.DeleteFunc(all, func(d doubt) bool {
		return slices.ContainsFunc(j.rec.Nodes, func(n plan.Node) bool {
			return slices.Contains(d.nodes, n.Name) && setsOpenFileLimit(j.rec.Plan.Target, n)
		})
	})
}

func setsOpenFileLimit(t plan.Target, n plan.Node) bool {
	hasUlimit := slices.ContainsFunc(t.Groups, func(g plan.Group) bool {
		isContainer := g.Program != nil && g.Program.Container != nil
		return g.Name == n.Group && isContainer && g.Program.Container.Ulimits["nofile"][0] > 0
	})
	return hasUlimit || t.Resources.Of(n.Name, n.Group).Files > 0
}

// mentionsEMFILE knows the messages of glibc and of musl.
func mentionsEMFILE(text string) bool {
	text = strings.ToLower(text)
	return strings.Contains(text, "too many open files") || strings.Contains(text, "no file descriptors available")
}
