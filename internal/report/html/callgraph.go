package html

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// Geometry of the call graph, in pixels. page.html draws each box 170 pixels wide and 40 high.
const (
	callBoxWidth    = 170
	callColumnWidth = 355
	callRowHeight   = 56
	callBendOffset  = 16 // distance from a caller's box to the vertical segment of its edges
)

const (
	maxCallRows    = 16
	maxCallLabel   = 23   // maximum number of characters in a box
	highlightShare = 0.25 // a node or link that added more than this share of the latency is highlighted
	// A node or link that added at most this share of the latency gets no latency label.
	minVisibleShare = 0.01
)

// A callDiagram is the left-to-right layout of a call graph. A node with several callers appears once for each caller,
// but its own callees appear only once. This keeps edges from crossing and cycles from repeating.
type callDiagram struct {
	*run.CallGraph
	Width, Height int
	Boxes         []calleeBox
	Omitted       int // number of edges that are not drawn
	// totalAdded is the latency that all nodes and links added together, in ns.
	totalAdded float64
}

// A calleeBox is a box of a [callDiagram], with the edge that leads to it.
type calleeBox struct {
	X, Y int // midpoint of the box's left side
	// Name is the node's name, and Text is that name shortened to fit the box. Added is the label for the latency that
	// the node added.
	Name, Text, Added string
	Class             string
	Path              string // SVG path of the incoming edge; empty for the clients' box
	// Calls and LinkAdded label the incoming edge: with its call rate and latency, and with the latency that the link
	// added.
	Calls, LinkAdded string
	SlowLink         bool
	PerRequest       string // the incoming edge's calls per request; empty if that number stayed near 1
}

// layOutCallGraph lays out a call graph. It returns nil if g is nil or has no edges.
func layOutCallGraph(g *run.CallGraph) *callDiagram {
	if g == nil || len(g.Nodes) == 0 || len(g.Edges) == 0 {
		return nil
	}
	t := &callDiagram{CallGraph: g}
	for _, n := range g.Nodes {
		t.totalAdded += n.Added
	}
	for _, e := range g.Edges {
		t.totalAdded += e.Added
	}
	t.placeBox(t.newBox(g.Nodes[0].Name, 1), true)
	t.Omitted = len(g.Edges) + 1 - len(t.Boxes)
	return t
}

// placeBox adds a box to the diagram and, if descend is set, also the boxes of its callees. The branch that added the
// most latency comes first.
func (d *callDiagram) placeBox(box calleeBox, descend bool) {
	d.Boxes = append(d.Boxes, box)
	d.Width = max(d.Width, box.X+callBoxWidth+1)
	edges := d.edgesFrom(box.Name)
	if !descend || len(edges) == 0 {
		d.Height += callRowHeight
		return
	}
	slices.SortStableFunc(edges,
		func(a, b run.CallEdge) int { return cmp.Compare(d.branchLatency(b), d.branchLatency(a)) })
	for _, e := range edges {
		if d.Height >= maxCallRows*callRowHeight {
			return
		}
		next := d.newBox(e.To, box.X+callColumnWidth)
		next.Path = fmt.Sprintf("M%d %dh%dV%dH%dm-7 -4l7 4l-7 4", box.X+callBoxWidth, box.Y, callBendOffset,
			next.Y, next.X)
		next.Calls = callLabel(e)
		next.PerRequest = text.DescribeCallsPerRequest(e)
		next.LinkAdded = d.addedLatencyLabel(linkTimeName(e), e.Added)
		next.SlowLink = e.Added > highlightShare*d.totalAdded
		d.placeBox(next, d.isTreeEdge(e))
	}
}

// newBox returns a node's box, positioned in the next free row.
func (d *callDiagram) newBox(name string, x int) calleeBox {
	n := d.node(name)
	box := calleeBox{X: x, Y: d.Height + callRowHeight/2, Name: name, Text: name}
	if letters := []rune(name); len(letters) > maxCallLabel {
		box.Text = "…" + string(letters[len(letters)-maxCallLabel+1:])
	}
	box.Added = d.addedLatencyLabel(cmp.Or(stateStyles[n.State].label, string(n.State)), n.Added)
	switch {
	case n.Added > highlightShare*d.totalAdded:
		box.Class = "faulty"
	case !n.Observed:
		box.Class = "client"
	}
	return box
}

func (d *callDiagram) node(name string) run.CallNode {
	if i := slices.IndexFunc(d.Nodes, func(n run.CallNode) bool { return n.Name == name }); i >= 0 {
		return d.Nodes[i]
	}
	return run.CallNode{}
}

func (d *callDiagram) edgesFrom(name string) []run.CallEdge {
	return slices.DeleteFunc(slices.Clone(d.Edges), func(e run.CallEdge) bool { return e.From != name })
}

// isTreeEdge reports whether e is the first edge to its callee. These edges form a tree whose root is the box of the
// clients.
func (d *callDiagram) isTreeEdge(e run.CallEdge) bool {
	first := slices.IndexFunc(d.Edges, func(x run.CallEdge) bool { return x.To == e.To })
	return d.Edges[first] == e && e.To != d.Nodes[0].Name
}

// branchLatency returns the latency that an edge and everything below it added.
func (d *callDiagram) branchLatency(e run.CallEdge) float64 {
	sum := e.Added + d.node(e.To).Added
	if d.isTreeEdge(e) {
		for _, next := range d.edgesFrom(e.To) {
			sum += d.branchLatency(next)
		}
	}
	return sum
}

// addedLatencyLabel formats the latency that a node or link added. It returns "" if that latency is negligible.
func (d *callDiagram) addedLatencyLabel(what string, ns float64) string {
	switch {
	case ns <= minVisibleShare*d.totalAdded:
		return ""
	case d.NoBaseline:
		return what + " " + quantity.Time(int64(ns))
	}
	return what + " +" + quantity.Time(int64(ns))
}

// linkTimeName names the latency that an edge added. If its calls became more numerous but no slower, the link is not
// at fault.
func linkTimeName(e run.CallEdge) string {
	const minRise = 1.25
	if e.PerRequestBefore > 0 && e.PerRequest >= minRise*e.PerRequestBefore && e.Latency < minRise*e.Before {
		return "extra calls"
	}
	return "link"
}

func callLabel(e run.CallEdge) string {
	if e.PerS == 0 {
		return "waits for"
	}
	latency := quantity.Time(int64(e.Latency))
	if e.Before > 0 {
		latency = quantity.Time(int64(e.Before)) + " → " + latency
	}
	return fmt.Sprintf("%s/s, %s", quantity.ThreeDigits(e.PerS), latency)
}
