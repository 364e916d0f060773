package text

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// ResourceName returns the name of a resource limit or link delay, and the nodes or links to which it applies.
func ResourceName(r run.Resource) string { return r.Name + " on " + abbreviateNodes(r.Nodes) }

// abbreviateNodes lists the first 12 nodes or links, followed by the number of the rest.
func abbreviateNodes(nodes []string) string {
	const maxNodes = 12
	if len(nodes) > maxNodes {
		return fmt.Sprintf("%s and %d more", strings.Join(nodes[:maxNodes], ", "), len(nodes)-maxNodes)
	}
	return strings.Join(nodes, ", ")
}

// mergeVerifiedResources merges the verified resource limits that have the same name and requested values. A merged
// limit keeps the measurement of the first of them.
func mergeVerifiedResources(all []run.Resource) (out []run.Resource) {
	for _, x := range all {
		i := slices.IndexFunc(out, func(o run.Resource) bool {
			return o.Verified == run.EffectVerified && o.Name == x.Name &&
				FormatParams(o.Requested) == FormatParams(x.Requested)
		})
		if i < 0 || x.Verified != run.EffectVerified {
			out = append(out, x)
			continue
		}
		out[i].Nodes = slices.Concat(out[i].Nodes, x.Nodes)
	}
	return out
}

// printPlanResources prints the regions, link delays and resources of a plan.
func printPlanResources(b *printer, p *plan.Plan) {
	b.printList("Links", describePlannedLinks(p))
	b.printList("Resources", describePlannedResources(p))
}

// describePlannedLinks returns a line for each region and each link delay of a plan.
func describePlannedLinks(p *plan.Plan) (lines []string) {
	if top := p.Network.Topology; top != nil {
		for _, name := range slices.Sorted(maps.Keys(top.Regions)) {
			lines = append(lines, "region "+name+": "+strings.Join(top.Regions[name], ", "))
		}
		for _, d := range top.Delays {
			ends := strings.Join(d.From, ", ") + " → " + strings.Join(d.To, ", ")
			if len(d.Between) == 1 {
				ends = "within " + d.Between[0]
			} else if d.Between != nil {
				ends = strings.Join(d.Between, " ↔ ")
			}
			lines = append(lines, joinNonEmpty(", ", ends+": "+quantity.Duration(d.Delay)+" one way",
				labelIfNonZero("jitter ", d.Jitter, quantity.Duration)))
		}
	}
	return lines
}

// describePlannedResources returns a line for each set of resource limits in a plan.
func describePlannedResources(p *plan.Plan) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(p.Target.Resources)) {
		r := p.Target.Resources[name]
		cpu := ""
		if r.CPU > 0 {
			cpu = fmt.Sprintf("cpu %.4g", r.CPU/100)
		}
		lines = append(lines, name+": "+joinNonEmpty(", ", cpu, labelIfNonZero("memory ", r.MemoryBytes, quantity.Size),
			labelIfNonZero("disk latency ", r.Latency, quantity.Duration), labelIfNonZero("IOPS ", r.IOPS,
				quantity.Count),
			labelIfNonZero("bandwidth ", r.Bandwidth, quantity.ByteRate), labelIfNonZero("open files ", r.Files,
				quantity.Count)))
	}
	if p.Target.Placement == plan.PlacementOff {
		lines = append(lines, "CPU placement off")
	}
	return lines
}
