package diagnose

import (
	"slices"
	"strings"

	"brownout/internal/analysis/trace"
	"brownout/internal/run"
)

// stageCulprits are the culprits that make a stage of a request longer, by a part of the
// stage's name, the likeliest first. The first row that fits counts. Stages that are not here
// wait for others and say nothing of their own.
var stageCulprits = []struct {
	stage    string
	culprits []string
}{
	{"quota", []string{run.CulpritThrottling}},
	{"stopped for garbage", []string{run.CulpritGC}},
	{"stopped", []string{run.CulpritPause, run.CulpritThrottling}},
	{"Go's scheduler", []string{run.CulpritGC, run.CulpritSerialization, run.CulpritCPU, run.CulpritThrottling, run.CulpritPause, run.CulpritMemory}},
	{"waits for a CPU", []string{run.CulpritCPU, run.CulpritThrottling, run.CulpritMemory, run.CulpritSerialization, run.CulpritGC, run.CulpritPause}},
	{"fsync", []string{run.CulpritDisk, run.CulpritMemory, run.CulpritCPU, run.CulpritSerialization}},
	{"write", []string{run.CulpritDisk, run.CulpritMemory, run.CulpritCPU, run.CulpritSerialization}},
	{"index", []string{run.CulpritDisk, run.CulpritMemory, run.CulpritCPU}},
	{"encode and send", []string{run.CulpritNetwork}},
	{"encode", []string{run.CulpritSerialization}},
	{"decode", []string{run.CulpritSerialization, run.CulpritNetwork}}, // also of what arrives in parts
	{"lock wait", []string{run.CulpritLocks}},
	{"apply queue", nil},
	{"apply", []string{run.CulpritLocks}},
	{"confirm leadership", []string{run.CulpritNetwork, run.CulpritPause, run.CulpritThrottling, run.CulpritCPU}},
	{"network", []string{run.CulpritNetwork}},
	{"downstream", []string{run.CulpritDownstream}},
}

func culpritsOf(stage string) []string {
	for _, row := range stageCulprits {
		if strings.Contains(stage, row.stage) {
			return row.culprits
		}
	}
	return nil
}

// A stageGrowth is how much longer a stage took, and for how much of that its node was late by itself: what the
// stage waited for had come.
type stageGrowth struct {
	trace.NodeGrowth
	late float64
	at   string // the node that was late
	from string // the node that sent what a follower works on
}

// A contrast is a slow time beside a calm one: what tells whether stages got longer by what they wait for.
type contrast struct {
	o          *Observed
	calm, slow span
	was, is    map[pair]float64 // by how much packets took longer than usual
	leads      string
}

func (o *Observed) contrast(calm, slow span) *contrast {
	c := &contrast{o: o, calm: calm, slow: slow, was: o.addedDelays(calm, 0.5), is: o.addedDelays(slow, 0.5)}
	for _, n := range o.names() {
		if o.role(n, slow) == leader {
			c.leads = n
		}
	}
	return c
}

// late compares by how much a stage got longer with what it waits for: the disk, by the time of an fsync as
// the disk took it, or the link, by packets that pass the nodes' programs by.
func (c *contrast) late(st trace.NodeGrowth) stageGrowth {
	out := stageGrowth{NodeGrowth: st, at: st.Node}
	if strings.HasPrefix(st.Stage, "follower: ") {
		out.from = c.leads
	}
	link := func(a, b string) float64 { return c.is[pairOf(a, b)] - c.was[pairOf(a, b)] }
	itself := 0.0
	switch {
	case strings.Contains(st.Stage, "fsync"):
		itself = longSeen * (c.fsync(st.Node, c.slow) - c.fsync(st.Node, c.calm))
	case strings.HasSuffix(st.Stage, "the client"):
		itself = link("client", st.Node)
	case st.Stage == "follower: network there":
		itself = link(c.leads, st.Node)
	case st.Stage == "follower: network back":
		out.at = c.leads
		itself = link(c.leads, st.Node)
	}
	out.late = st.NS - min(max(itself, 0), st.NS)
	return out
}

// longSeen is how many times longer than the average an fsync can be that requests wait for: most of them come while
// a long one goes on.
const longSeen = 2

// fsync is how long one took on a node, as its disk has it; 0 if that is not known.
func (c *contrast) fsync(node string, s span) float64 {
	if v, ok := (window{o: c.o, node: node, n: c.o.nodes[node], from: s.from, to: s.to}).each("device.fsync_ns",
		"device.fsync_count"); ok {
		return v
	}
	return 0
}

// shares are the parts of a growth that suspects explain, in their order. What several can
// have caused counts for the one that costs most.
func (g *growth) shares(suspects []*suspect) []float64 {
	if g == nil || g.own == 0 {
		return nil
	}
	out := make([]float64, len(suspects))
	for _, st := range g.stages {
		for _, part := range []struct {
			ns     float64
			causes func(*suspect, stageGrowth) bool
		}{{st.NS - st.late, causes}, {st.late, delays}} {
			best := -1
			for i, s := range suspects {
				if part.causes(s, st) && (best < 0 || s.cost > suspects[best].cost) {
					best = i
				}
			}
			if best >= 0 {
				out[best] += part.ns / g.own
			}
		}
	}
	return out
}

// noted reports whether the stages that got longer are enough of what requests lost to tell shares.
func (g *growth) noted() bool { return g != nil && g.own >= g.ns/4 }

// held are the culprits that keep a node's program from its work, or give it more to do.
var held = []string{run.CulpritPause, run.CulpritThrottling, run.CulpritMemory, run.CulpritGC, run.CulpritCPU, run.CulpritSerialization}

// marks reports whether a longer stage speaks for a suspect. A host has one disk and a link two ends; what is encoded
// on one node is decoded on all.
func marks(s *suspect, st stageGrowth) bool {
	far := []string{run.CulpritNetwork, run.CulpritMemory, run.CulpritCPU, run.CulpritSerialization}
	return slices.Contains(culpritsOf(st.Stage), s.culprit) && (st.Node == s.node || slices.Contains(far, s.culprit))
}

// causes reports whether a suspect can have made a stage longer by what the stage waits for. What a leader was kept
// from sending, its followers get at once, and without a node the others have its part to do.
func causes(s *suspect, st stageGrowth) bool {
	return marks(s, st) || s.culprit == run.CulpritDown || st.from == s.node && slices.Contains(held, s.culprit)
}

// delays reports whether a suspect can have made a node late in a stage. Nodes share the host's CPUs.
func delays(s *suspect, st stageGrowth) bool {
	return causes(s, st) || s.culprit == run.CulpritCPU || st.at == s.node && slices.Contains(held, s.culprit)
}

// apart are the parts of what requests lost that suspects have by what clients measured while only one of them was
// at work, in their order. One that never was has what they lost beyond that while it was; of two such, nil.
func (o *Observed) apart(g *group, calm []span) []float64 {
	if len(g.left) < 2 {
		return nil
	}
	c := nearestCalm(calm, g.span)
	usual, now := o.medians(c), o.medians(g.span)
	class := btoi(!(now[0]-usual[0] > now[1]-usual[1])) // NaN is not more
	lost, unknown, sum := make([]float64, len(g.left)), -1, 0.0
	for i, s := range g.left {
		var others []span
		for _, x := range g.left {
			if x != s {
				others = append(others, x.main(o))
			}
		}
		parts := complement(s.main(o), others)
		longest := span{}
		for _, p := range parts {
			if p.length() > longest.length() {
				longest = p
			}
		}
		if longest.length() < aloneLeast {
			if unknown >= 0 {
				return nil
			}
			unknown = i
			continue
		}
		lost[i] = max(o.medians(longest)[class]-usual[class], 0)
		sum += lost[i]
	}
	if unknown >= 0 {
		lost[unknown] = max(o.medians(g.left[unknown].main(o))[class]-usual[class]-sum, 0)
		sum += lost[unknown]
	}
	if !(sum > 0) { // also if it is NaN: there were too few operations
		return nil
	}
	for i := range lost {
		lost[i] /= sum
	}
	return lost
}

// aloneLeast is the least time for which a suspect has to be at work alone to tell what clients lose by it.
const aloneLeast = int64(8e8)
