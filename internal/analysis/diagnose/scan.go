package diagnose

import (
	"math"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// Lengths of the stretches in which signals are looked at, in ns, and how far they are apart.
const (
	lookFor   = int64(500e6)
	lookEvery = int64(250e6)
)

// A track is a signal on one node over the run.
type track struct {
	*signal
	node string
	read []float64    // by look; NaN if it was not known
	skip map[int]bool // looks that do not count for what is usual
	calm []float64    // the usual number, by look
	cost []float64    // by look
}

// nearCalm is how many calm looks tell what is usual: those nearest in time, since a host
// gets faster and slower by itself.
const nearCalm = 80

// tracks looks at all signals on all nodes.
func (o *Observed) tracks(blackbox bool) []*track {
	var out []*track
	for _, node := range o.names() {
		for i := range signals {
			if c := &signals[i]; !c.selfReported || !blackbox {
				out = append(out, &track{signal: c, node: node, skip: map[int]bool{}})
			}
		}
	}
	known := make([]bool, len(out))
	for at := o.start; at+lookFor <= o.end; at += lookEvery { // all nodes in turn, which share the links' delays
		for i, t := range out {
			l := window{o, t.node, o.nodes[t.node], at, at + lookFor}
			v, ok := t.signal.read(l)
			if ok && t.usualFrom != nil && !t.usualFrom(l) {
				t.skip[len(t.read)] = true
			}
			if !ok || math.IsInf(v, 0) {
				v = math.NaN()
			}
			known[i] = known[i] || ok
			t.read = append(t.read, v)
		}
	}
	var seen []*track
	for i, t := range out {
		if known[i] {
			seen = append(seen, t)
		}
	}
	return seen
}

// settle finds what is usual, from the looks that busy does not rule out, and from it what
// each look costs.
func (t *track) settle(o *Observed, busy []bool) {
	t.calm = t.usual(busy)
	t.cost = make([]float64, len(t.read))
	for i, x := range t.read {
		if math.IsNaN(x) || math.IsNaN(t.calm[i]) {
			continue
		}
		from := o.start + int64(i)*lookEvery
		t.cost[i] = max(0, t.costs(window{o, t.node, o.nodes[t.node], from, from + lookFor}, t.calm[i], x))
	}
}

// usual returns what is usual at each look.
func (t *track) usual(busy []bool) []float64 {
	out := make([]float64, len(t.read))
	var at []int // of calm looks
	var v []float64
	for i, x := range t.read {
		if !math.IsNaN(x) && !t.skip[i] && (busy == nil || !busy[i]) {
			at, v = append(at, i), append(v, x)
		}
	}
	if busy == nil || len(v) <= nearCalm {
		q := 0.5
		if busy == nil {
			q = 0.35 // the culprit may be at work for most of the run
		}
		all := stats.UpperQuantile(v, q)
		for i := range out {
			out[i] = all
		}
		return out
	}
	from, near := 0, slices.Sorted(slices.Values(v[:nearCalm]))
	for i := range out {
		for ; from+nearCalm < len(at) && at[from+nearCalm]-i < i-at[from]; from++ {
			old, _ := slices.BinarySearch(near, v[from])
			near = slices.Delete(near, old, old+1)
			place, _ := slices.BinarySearch(near, v[from+nearCalm])
			near = slices.Insert(near, place, v[from+nearCalm])
		}
		out[i] = near[nearCalm/2]
	}
	return out
}

// before is the usual number at a time.
func (t *track) before(o *Observed, at int64) float64 {
	return t.calm[min(max(int((at-o.start)/lookEvery), 0), len(t.calm)-1)]
}

// spread is how far calm looks usually go above what is usual.
func (t *track) spread(busy []bool) float64 {
	var v []float64
	for i, c := range t.cost {
		if !busy[i] {
			v = append(v, c)
		}
	}
	if len(v) == 0 {
		return 0
	}
	return stats.UpperQuantile(v, 0.95)
}

// settleAll says what each signal costs, with what belongs to the host taken out.
func (o *Observed) settleAll(tracks []*track, busy []bool) {
	for _, t := range tracks {
		t.settle(o, busy)
	}
	o.withoutRivals(tracks)
	disk := o.setApart(tracks, run.CulpritDisk)
	cpu := o.setApart(tracks, run.CulpritCPU)
	waitForQuota(tracks)
	var last *track
	for i := range disk {
		last = o.blameHost(tracks, i, disk[i], cpu[i], last)
	}
}

// leastThrottled is the share of the time from which on a quota explains that threads wait for a CPU.
const leastThrottled = 0.03

// waitForQuota puts waits for a CPU down to a node's quota where that is used up: the kernel counts
// the time until the next period among them.
func waitForQuota(tracks []*track) {
	for _, quota := range tracks {
		if quota.culprit != run.CulpritThrottling {
			continue
		}
		for _, t := range tracks {
			for i := range t.cost {
				if t.culprit == run.CulpritCPU && t.node == quota.node && quota.read[i] >= leastThrottled {
					quota.cost[i] += t.cost[i]
					t.cost[i] = 0
				}
			}
		}
	}
}

// leastRival is how many more CPUs other processes of the host have to use than usual for a
// node's waits to be their doing.
const leastRival = 0.2

// withoutRivals takes back what waits for a CPU cost where no other process uses more CPU time
// than usual, and the node may use as many CPUs as ever: then its own work made it wait.
func (o *Observed) withoutRivals(tracks []*track) {
	var used []float64 // by all that is no node, by look
	for at := o.start; at+lookFor <= o.end; at += lookEvery {
		busy, ok := o.nodes["host"]["host.busy_ns"].rate(at-rareLook/2, at+lookFor+rareLook/2)
		if !ok {
			busy = math.NaN()
		}
		for _, n := range append(o.names(), cache) {
			if own, ok := o.nodes[n]["cgroup.cpu_ns"].rate(at-rareLook/2, at+lookFor+rareLook/2); ok {
				busy -= own
			}
		}
		used = append(used, busy)
	}
	usual := stats.UpperQuantile(slices.DeleteFunc(slices.Clone(used), math.IsNaN), 0.35)
	for _, t := range tracks {
		if t.culprit != run.CulpritCPU {
			continue
		}
		for i := range t.cost {
			from := o.start + int64(i)*lookEvery
			if used[i]-usual < leastRival && !o.squeezed(t.node, span{from, from + lookFor}) {
				t.cost[i] = 0
			}
		}
	}
}

// setApart takes from the signals to a culprit what all nodes have in common, and returns that:
// one node's disk or share of the CPUs is never slow on all of them at once.
func (o *Observed) setApart(tracks []*track, culprit string) []float64 {
	var shared []float64
	for c := range signals {
		var of []*track
		for _, t := range tracks {
			if t.signal == &signals[c] && t.alone && t.culprit == culprit {
				of = append(of, t)
			}
		}
		for i := 0; len(of) > 1 && i < len(of[0].cost); i++ {
			common := math.Inf(1)
			for _, t := range of {
				if !o.still(tracks, t.node, i) { // a node that stands still asks for nothing
					common = min(common, t.cost[i])
				}
			}
			if math.IsInf(common, 0) {
				common = 0
			}
			for _, t := range of {
				t.cost[i] = max(0, t.cost[i]-1.5*common)
			}
			if shared == nil {
				shared = make([]float64, len(of[0].cost))
			}
			shared[i] = max(shared[i], common)
		}
	}
	if shared == nil && len(tracks) > 0 {
		shared = make([]float64, len(tracks[0].cost))
	}
	return shared
}

// still reports whether a node was stopped or throttled in a look.
func (o *Observed) still(tracks []*track, node string, i int) bool {
	return slices.ContainsFunc(tracks, func(t *track) bool {
		return t.node == node && (t.culprit == run.CulpritThrottling || t.culprit == run.CulpritPause) && t.cost[i] > leastCost
	})
}

// blameHost puts what all nodes suffer from in a look down to the node that brings it about.
// The host's disk is slow for all while one node runs out of memory or is short of CPU time,
// since the kernel's own threads then wait, too. And where other processes want all CPUs,
// the node that may use fewer than before gets least; else it is the leader that clients feel.
// It returns what it blamed; last is that of the look before, which goes on as long as the disk is slow.
func (o *Observed) blameHost(tracks []*track, i int, disk, cpu float64, last *track) *track {
	if disk < leastCost && cpu < leastCost {
		return nil
	}
	from := o.start + int64(i)*lookEvery
	at := span{from, from + lookFor}
	var cpus, memory *track // to blame
	squeezed := false
	for _, t := range tracks {
		switch {
		case t.culprit == run.CulpritMemory && t.read[i] > leastStall && (memory == nil || t.read[i] > memory.read[i]):
			memory = t
		case t.culprit == run.CulpritCPU && o.squeezed(t.node, at):
			squeezed, cpus = true, t
		case t.culprit == run.CulpritCPU && !squeezed && t.cost[i] > max(leastCost, cpu) && (cpus == nil || t.cost[i] > cpus.cost[i]):
			cpus = t
		}
	}
	switch {
	case memory != nil:
		memory.cost[i] += disk
		return memory
	case cpus == nil && cpu > leastCost:
		for _, t := range tracks {
			if t.culprit == run.CulpritCPU && o.serves(t.node, at) {
				cpus = t
			}
		}
	}
	if cpus == nil {
		cpus = last
	}
	if cpus != nil {
		cpus.cost[i] += cpu + disk
	} else if disk > 2*muchCost && o.hostDiskLate(at) < disk/3 {
		for _, t := range tracks { // the disks of all nodes are slow, and that of the host is not
			if t.culprit == run.CulpritDisk && !t.wide && o.serves(t.node, at) {
				t.cost[i] += disk
			}
		}
	}
	return cpus
}

// hostDiskLate is how long the fsyncs of a probe beside the nodes took around a time; infinite if
// that is not known.
func (o *Observed) hostDiskLate(at span) float64 {
	v := o.nodes["host"]["host.fsync_ns"].within(at.from-lookFor, at.to+2*lookFor)
	if len(v) == 0 {
		return math.Inf(1)
	}
	return stats.UpperQuantile(v, 0.5)
}

// leastStall is the share of the time that processes have to wait for memory to count as short of it.
const leastStall = 0.003

// squeezed reports whether a node may use fewer CPUs than usual.
func (o *Observed) squeezed(node string, at span) bool {
	s := o.nodes[node]["sched.cpus"]
	v := s.within(at.from, at.to)
	if len(v) == 0 {
		return false
	}
	if o.cpus == nil {
		o.cpus = map[string]float64{}
	}
	usual, known := o.cpus[node]
	if !known {
		usual = stats.UpperQuantile(s.v, 0.65)
		o.cpus[node] = usual
	}
	return stats.UpperQuantile(v, 0.5) < usual
}
