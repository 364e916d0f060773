package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// resourceResults returns the last verification result of each resource limit and link delay that applies to the whole
// run.
func resourceResults(rec *record.Record) (out []run.Resource) {
	for _, e := range rec.Events {
		if e.Type != run.ResourceMeasured {
			continue
		}
		r := run.Resource{
			Name: e.Kind, Nodes: e.Nodes, Requested: record.CloneOrEmpty(e.Requested),
			Measured: record.CloneOrEmpty(e.Measured),
			Verified: cmp.Or(e.Bit, run.EffectUnmeasured), Why: e.Text,
		}
		same := func(o run.Resource) bool { return o.Name == r.Name && slices.Equal(o.Nodes, r.Nodes) }
		if i := slices.IndexFunc(out, same); i >= 0 {
			out[i] = r
		} else {
			out = append(out, r)
		}
	}
	return out
}

// findUnverifiedResource returns a finding for the first of the plan's resource limits and link delays that no probe
// verified.
func findUnverifiedResource(rec *record.Record) findings.Finding {
	all := resourceResults(rec)
	top := rec.Plan.Network.Topology
	if all == nil && (len(rec.Plan.Target.Resources) > 0 || (top != nil && len(top.Delays) > 0)) {
		return findings.Finding{
			Reason: run.ResourceUnverified,
			Why:    "the scenario's resources and link delays were never measured",
		}
	}
	for _, r := range all {
		if r.Verified != run.EffectVerified {
			return findings.Finding{
				Reason: run.ResourceUnverified,
				Why: fmt.Sprintf("resource %s of %s was not verified: %s", r.Name,
					strings.Join(r.Nodes, ", "), r.Why),
			}
		}
	}
	return findings.Finding{}
}
