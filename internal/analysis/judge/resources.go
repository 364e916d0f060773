package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/run"
)

// resourceResults returns the last verification result of each resource limit and link delay that applies to the whole
// run.
func (rec *record) resourceResults() (out []run.Resource) {
	for _, e := range rec.events {
		if e.Type != run.ResourceMeasured {
			continue
		}
		r := run.Resource{
			Name: e.Kind, Nodes: e.Nodes, Requested: cloneOrEmpty(e.Requested), Measured: cloneOrEmpty(e.Measured),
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
func (rec *record) findUnverifiedResource() finding {
	all := rec.resourceResults()
	top := rec.plan.Network.Topology
	if all == nil && (len(rec.plan.Target.Resources) > 0 || (top != nil && len(top.Delays) > 0)) {
		return finding{run.ResourceUnverified, "the scenario's resources and link delays were never measured"}
	}
	for _, r := range all {
		if r.Verified != run.EffectVerified {
			return finding{run.ResourceUnverified, fmt.Sprintf("resource %s of %s was not verified: %s", r.Name,
				strings.Join(r.Nodes, ", "), r.Why)}
		}
	}
	return finding{}
}
