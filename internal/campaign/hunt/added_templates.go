package hunt

import (
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/seed"
)

// extraTemplates lists the faults that a hunt injects in addition to [baseTemplates]. They get their own fault plans,
// so their families must differ from those of [baseTemplates]. A correct store survives each of these faults.
var extraTemplates = []faultTemplate{
	{"packet filter", "net.mtu", "{from|to}: {who}, size: {576..1200}B", minFaultLength},
	{"packet filter", "net.halfopen", "from: {who}, plane: both, idle: {200ms..800ms}", maxFaultLength / 2},
	{"packet filter", "net.reset", "from: {who}, plane: both, idle: {200ms..800ms}", maxFaultLength / 2},
	{"packet filter", "net.partition", "from: {who}, protocol: tcp", minFaultLength},
	{"bandwidth", "net.rate", `from: {who}, trace: "0s {200..9000}kbit/s, {300ms..800ms} 0bit/s"`, maxFaultLength / 2},
	{"wall clock", "clock.skew", "on: {who}, add: {100ms..10s}, direction: {forward|back}", minFaultLength},
	{"zeros", "power.loss", "on: {who}, tail: zeros, restart: {for}", minFaultLength},
	{"zeros", "disk.torn", "on: {who}, prefix: {1..90}%, tail: zeros, restart: {for}", minFaultLength},
}

// extraPlansPerRun is the number of fault plans in each run that are generated from extraTemplates.
const extraPlansPerRun = 2

// UseExtraFaults enables the faults in extraTemplates.
func (d *Generator) UseExtraFaults() {
	d.extraTemplates = d.supportedTemplates(slices.Concat(extraTemplates, d.dnsAndAddressTemplates))
}

// supportedTemplates removes the templates of faults that the hunt may not inject.
func (d *Generator) supportedTemplates(templates []faultTemplate) []faultTemplate {
	example := sampler{seed.Stream(d.Seed, "hunt added examples")}
	return slices.DeleteFunc(templates, func(w faultTemplate) bool {
		if len(d.replicas) == 1 && strings.HasPrefix(w.kind, "net.") {
			return true
		}

		params := example.fillPlaceholders(w.params, d.replicas[0])
		return !d.supports(search.Fault{For: maxFaultLength, Kind: w.kind, Params: params})
	})
}

// extraCells returns the combinations of fault family and node role that the extra fault templates can cover. They omit
// roleAll, and use only the steady state of the cluster.
func (d *Generator) extraCells() (out []Cell) {
	for _, family := range familiesOf(d.extraTemplates) {
		for _, role := range d.roles[:len(d.roles)-1] {
			out = append(out, Cell{family, role, clusterStates[0].name})
		}
	}
	return out
}

// withExtraPlans inserts fault plans from extraTemplates before the last two plans. The store need not be available
// during the inserted plans.
func (d *Generator) withExtraPlans(r sampler, plans []Plan, coverage Coverage) []Plan {
	cells := d.extraCells()
	weights := make([]float64, len(cells))
	for i, c := range cells {
		weights[i] = cellWeight(coverage[c])
	}
	for range min(extraPlansPerRun, len(cells)) {
		i := r.weightedIndex(weights)
		weights[i] *= cellWeight(1)
		f := d.randomFault(r, d.extraTemplates, cells[i].Family, cells[i].Role, 0)
		faults := d.withForcedLookups(r, f, cells[i].Role)
		plans = slices.Insert(plans, max(len(plans)-2, 0), Plan{Cell: cells[i], Faults: faults})
	}
	return plans
}

// onlyExtraPlans returns the n plans of a run in which none of [baseTemplates] is possible.
func (d *Generator) onlyExtraPlans(r sampler, n int, coverage Coverage) (plans []Plan) {
	for range n {
		plans = d.withExtraPlans(r, plans, coverage)
	}
	return plans[:min(n, len(plans))]
}
