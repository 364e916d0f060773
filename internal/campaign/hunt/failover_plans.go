package hunt

import (
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/seed"
)

// Most bugs of a replicated store need a change of leader, and many need two. A failover plan is a chain of outages,
// each of which hits the current leader and lasts until another node leads.
//
// An outage usually begins as the previous one ends. The node that returns then lags, so the third node of a correct
// store must win the election. The leadership thus passes through all replicas, and clients see the data of each.

// failoverCell is the coverage cell of all failover plans. [FailoverCoverage] has their real coverage.
var failoverCell = Cell{"failover", roleLeader, election}

// leaderOutages are the ways in which a leader fails. A run uses each of them before it repeats one. The partition that
// spares the clients occurs twice, because only then does the old leader keep taking requests.
var leaderOutages = []faultTemplate{
	{kind: "net.partition", params: "isolate: {who}, plane: peer"},
	{kind: "net.partition", params: "isolate: {who}, plane: peer"},
	{kind: "net.partition", params: "to: {who}, one_way: true"},
	{kind: "net.partition", params: "from: {who}, one_way: true"},
	{kind: "process.pause", params: "on: {who}, length: {for}"},
	{kind: "gc.pause", params: "on: {who}, length: {for}"},
	{kind: "power.loss", params: "on: {who}, restart: {for}"},
	{kind: "process.kill", params: "on: {who}, restart: {for}"},
}

// slowBackgrounds widen the windows that last microseconds on a fast link and disk, such as the time between a
// follower's append and the leader's commit. Slow links and disks do that best, so they occur twice.
var slowBackgrounds = []faultTemplate{
	{kind: "net.delay", params: "from: all, add: {10ms..80ms}"},
	{kind: "net.delay", params: "from: all, add: {200ms..450ms}"}, // so slow that a store repeats its requests
	{kind: "net.delay", params: "from: all, add: {10ms..80ms}"},
	{kind: "disk.delay", params: "on: all, op: fsync, add: {5ms..60ms}"},
	{kind: "disk.delay", params: "on: all, op: fsync, add: {5ms..60ms}"},
	{kind: "net.rate", params: "from: all, limit: {500..5000}kbit/s"},
	{kind: "cpu.quota", params: "on: all, percent: {10..40}%"},
	{kind: "gc.pause", params: "on: all, length: {10ms..80ms}, every: 400ms"},
	{}, // none
}

// Faults at the start and the end of a chain.
var (
	isolation = faultTemplate{kind: "net.partition", params: "isolate: {who}, plane: peer"}
	kill      = faultTemplate{kind: "process.kill", params: "on: {who}, restart: {for}"}
	crashes   = []faultTemplate{
		{kind: "power.loss", params: "on: {who}, restart: {for}"},
		kill,
	}
)

const (
	maxOutagesPerPlan = 3
	// backgroundLeadTime is how long a slow fault is active before the first outage.
	backgroundLeadTime = 500 * time.Millisecond
	// A node that is cut off for shortLag misses a few log entries. After longLag it needs a snapshot, if the store
	// takes them often.
	shortLag = 500 * time.Millisecond
	longLag  = 8 * time.Second
)

// A failoverPlanner draws the failover plans of one run.
type failoverPlanner struct {
	*Generator
	sampler
	outageLength         time.Duration
	outages, backgrounds deck
	openings             int // counts the plans, from a start that differs between runs
}

// A deck deals fault templates in a random order, and each once before it repeats any.
type deck struct{ all, left []faultTemplate }

func (d *deck) deal(r sampler) faultTemplate {
	if len(d.left) == 0 {
		d.left = slices.Clone(d.all)
	}

	i := r.IntN(len(d.left))
	dealt := d.left[i]
	d.left = slices.Delete(d.left, i, i+1)
	return dealt
}

// supportedOn returns the templates whose faults the hunt may inject into the selected nodes.
func (d *Generator) supportedOn(nodes string, templates ...faultTemplate) []faultTemplate {
	example := sampler{seed.Stream(d.Seed, "hunt failover examples")}
	return slices.DeleteFunc(slices.Clone(templates), func(t faultTemplate) bool {
		return t.kind != "" && !d.supports(example.newFault(t, nodes, 0, maxFaultLength))
	})
}

func (s sampler) newFault(t faultTemplate, nodes string, at, length time.Duration) search.Fault {
	return search.Fault{At: at, For: length, Kind: t.kind, Params: s.fillPlaceholders(t.params, nodes)}
}

// newFailoverPlanner returns nil if the target has no leader that the hunt may take down.
func (d *Generator) newFailoverPlanner() *failoverPlanner {
	outages := d.supportedOn(roleLeader, leaderOutages...)
	if len(outages) == 0 || len(d.replicas) < 2 {
		return nil
	}
	return &failoverPlanner{
		Generator:   d,
		outages:     deck{all: withMoreDiskFaults(outages)},
		backgrounds: deck{all: withMoreDiskFaults(d.supportedOn(roleAll, slowBackgrounds...))},
	}
}

// draw returns the plans of a run. They depend only on the seed and the arguments.
func (p failoverPlanner) draw(run, count int, outageLength time.Duration) (plans []Plan) {
	if plain := p.withoutDiskFaults().newFailoverPlanner(); plain != nil && !hasDiskFaults(run) {
		p = *plain
	}
	p.sampler = sampler{seed.Stream(p.Seed, fmt.Sprint("hunt failovers ", run))}
	p.outageLength = outageLength
	p.openings = run

	for range count {
		plans = append(plans, p.nextPlan())
	}
	return plans
}

func (p *failoverPlanner) nextPlan() Plan {
	faults := p.opening()
	main := len(faults)
	at := max(search.LatestEnd(faults), backgroundLeadTime)

	// The others must serve while a follower is cut off, which a run can show only without a slow fault.
	var slowFrom time.Duration
	if main > 0 && faults[0].For >= longLag {
		slowFrom = faults[0].End() - backgroundLeadTime
	}

	for range 2 + p.IntN(maxOutagesPerPlan-1) {
		outage := p.newFault(p.outages.deal(p.sampler), roleLeader, at, p.outageLength)
		faults = append(faults, outage)
		at = outage.End() + p.pauseBetweenOutages()
	}

	// Only some runs can have a power loss, so all their plans end in one.
	if crash := p.crash(roleAll, at); p.IntN(2) == 0 || slices.ContainsFunc(crash, needsSlowFS) {
		faults = append(faults, crash...)
	}
	return Plan{Cell: failoverCell, Main: main, Faults: p.withBackground(faults, slowFrom)}
}

// opening returns the faults before the first outage. The plans take turns with a node that lags a little, one that
// lags far, one that also crashes while it catches up, and none.
func (p *failoverPlanner) opening() []search.Fault {
	p.openings++
	node := p.pickNode(p.replicas)
	if len(p.supportedOn(node, isolation)) == 0 {
		return nil
	}

	farBehind := p.newFault(isolation, node, 0, max(longLag, p.outageLength))
	switch p.openings % 4 {
	case 1:
		return []search.Fault{p.newFault(isolation, "one follower", backgroundLeadTime, shortLag)}
	case 2:
		return []search.Fault{farBehind}
	case 3:
		catchingUp := farBehind.End() + p.randomDuration(200*time.Millisecond, 1500*time.Millisecond)
		return append([]search.Fault{farBehind}, p.crash(node, catchingUp)...)
	}
	return nil
}

// pauseBetweenOutages is mostly 0. Otherwise the next fault meets a node that has begun to catch up.
func (p *failoverPlanner) pauseBetweenOutages() time.Duration {
	if p.IntN(3) > 0 {
		return 0
	}
	return p.randomDuration(100*time.Millisecond, time.Second)
}

// crash returns a brief crash, by a power loss if the host supports that. It returns none if the hunt may inject none.
func (p *failoverPlanner) crash(nodes string, at time.Duration) []search.Fault {
	supported := p.supportedOn(nodes, crashes...)
	if len(supported) == 0 {
		return nil
	}
	return []search.Fault{p.newFault(supported[0], nodes, at, minFaultLength)}
}

// withBackground adds a slow fault that lasts until the store has had time for an election after the last fault.
func (p *failoverPlanner) withBackground(faults []search.Fault, from time.Duration) []search.Fault {
	template := p.backgrounds.deal(p.sampler)
	if template.kind == "" {
		return faults
	}

	end := search.LatestEnd(faults)
	if faults[len(faults)-1].For < p.outageLength {
		end += p.outageLength
	}
	return append(faults, p.newFault(template, roleAll, from, end-from))
}
