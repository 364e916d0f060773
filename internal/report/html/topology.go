package html

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Limits and sizes of the topology diagrams. Lengths are in SVG units.
const (
	maxDiagrams   = 12  // maximum number of diagrams that show a single fault
	maxTotalLinks = 900 // maximum number of links in all single-fault diagrams together
	maxDrawnNodes = 40  // maximum number of nodes in a diagram
	maxNameLength = 12  // maximum length of a node's label, in characters
	charWidth     = 7.4 // character width of the diagrams' monospace font, rounded up
	boxHeight     = 34
	tagHeight     = 15
	clientNode    = "client"
)

// A topologyDiagram shows the nodes in a ring, the links between them, and the faults on both.
type topologyDiagram struct {
	Title, Note   string
	Width, Height float64
	Mesh          string // SVG path of all links
	HasLeader     bool   // whether a box is marked as a leader
	Links         []faultyLink
	Boxes         []nodeBox
	Tags          []labelBox // labels with fault ids, placed on the links
}

// A labelBox is a rectangular label, given by its centre and its size.
type labelBox struct {
	X, Y, W, H float64
	Text       string
}

// A nodeBox is the box of one node in a topology diagram, with the ids of the node's faults.
type nodeBox struct {
	labelBox
	Name, Faults, Class string
}

// A faultyLink is a link with faults in one or both directions.
type faultyLink struct {
	Path string
	// Both is true if the link has faults in both directions.
	Both     bool
	from, to int
	ids      []string
}

// Left returns the x of the box's left edge.
func (b labelBox) Left() float64 { return roundToTenth(b.X - b.W/2) }

// Top returns the y of the box's top edge.
func (b labelBox) Top() float64 { return roundToTenth(b.Y - b.H/2) }

func (b labelBox) overlaps(o labelBox, gap float64) bool {
	return math.Abs(b.X-o.X) < (b.W+o.W)/2+gap && math.Abs(b.Y-o.Y) < (b.H+o.H)/2+gap
}

// edgeToward returns the point just outside the box on the line from its centre to the centre of o.
func (b labelBox) edgeToward(o labelBox) (x, y float64) {
	dx := o.X - b.X
	dy := o.Y - b.Y
	share := min((b.W/2+2)/math.Abs(dx), (b.H/2+2)/math.Abs(dy))
	return b.X + share*dx, b.Y + share*dy
}

func roundToTenth(v float64) float64 { return math.Round(10*v) / 10 }

func textWidth(s string) float64 { return charWidth*float64(utf8.RuneCountInString(s)) + 6 }

// nodeNames returns the names of the run's nodes in natural order.
func (r *runData) nodeNames() (names []string) {
	for _, e := range r.events {
		if e.Type == run.NodeStarted && fs.ValidPath(e.Node) {
			names = append(names, e.Node)
		}
	}
	dirs, _ := fs.ReadDir(r.fsys, run.NodesDir) // Ignore the error: the directories may be missing from a copied run.
	for _, d := range dirs {
		if d.IsDir() {
			names = append(names, d.Name())
		}
	}
	if len(names) == 0 {
		names = plan.Target{Nodes: min(r.result.Target.Nodes, maxDrawnNodes)}.Layout().Names()
	}
	slices.SortFunc(names, compareNatural)
	return slices.Compact(names)
}

// compareNatural orders names by their prefix and then by their number: n2 before n10.
func compareNatural(a, b string) int {
	prefix := func(s string) string { return strings.TrimRight(s, "0123456789") }
	return cmp.Or(strings.Compare(prefix(a), prefix(b)), cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// diagrams returns an overview of all faults and, if there are several faults, a diagram for each. omitted is the
// number of faults that got no diagram because of the size limits.
func (r *runData) diagrams() (out []topologyDiagram, omitted int) {
	names := r.nodeNames()
	if len(names) == 0 {
		return nil, 0
	}
	names = append([]string{clientNode}, names...)
	// moved maps a fault's id to the nodes to which the fault moved when it followed a role such as the leader.
	moved := map[string][]string{}
	for _, e := range r.events {
		if e.Type == run.FaultChanged {
			moved[e.Fault] = append(moved[e.Fault], e.Nodes...)
		}
	}
	// faults holds only the first repetition of each fault. allRepetitions holds every repetition, under the id of the
	// first.
	var faults, allRepetitions []run.Fault
	for _, f := range r.result.Faults {
		if f.End <= f.Start {
			continue
		}
		f.Nodes = slices.Concat(f.Nodes, moved[f.ID])
		for _, name := range f.Site().Endpoints() {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if plan.EntryID(f.ID) == f.ID {
			faults = append(faults, f)
		}
		allRepetitions = append(allRepetitions, run.Fault{ID: plan.EntryID(f.ID), Nodes: f.Nodes})
	}
	backends := r.backends(names[1:])
	all := layOutTopology(names[:min(len(names), maxDrawnNodes)], backends, allRepetitions, r.leadersAt(0))
	all.Title = "All faults"
	if len(allRepetitions) == 0 {
		all.Title = "No fault was injected"
	}
	if len(names) > maxDrawnNodes {
		all.Note = fmt.Sprintf("%d more nodes are left out", len(names)-maxDrawnNodes)
		names = names[:maxDrawnNodes]
	}
	for _, f := range faults[:min(len(faults), maxDiagrams, max(2*maxTotalLinks/(len(names)*len(names)), 1))] {
		d := layOutTopology(names, backends, []run.Fault{f}, r.leadersAt(f.Start))
		d.Title = faultLabel(f)
		d.Note = quantity.TimeOffset(f.Start) + " to " + quantity.TimeOffset(f.End)
		out = append(out, d)
	}
	if len(allRepetitions) == 1 && len(faults) == 1 && all.Note == "" {
		return out, 0
	}
	return append([]topologyDiagram{all}, out...), len(faults) - len(out)
}

// backends returns those of the named nodes that no client calls. Clients call the nodes that the call graph or the
// load's endpoints name. They can also call any replica, unless the call graph shows that they reach none directly.
func (r *runData) backends(names []string) []string {
	graph := r.result.Diagnosis.Graph
	if graph == nil && r.result.Load.Tool != nil { // A load tool can call any node.
		return nil
	}
	nonReplicaGroups := map[string]string{}
	for _, e := range r.events {
		if e.Type == run.NonReplica {
			nonReplicaGroups[e.Node] = e.Group
		}
	}
	called := map[string]bool{}
	var p plan.Plan
	if run.ReadJSON(r.fsys, run.PlanFile, &p) == nil && p.Load.Endpoints != "" {
		called[p.Load.Endpoints] = true
	}
	callsReplicas := graph == nil
	for _, e := range cmp.Or(graph, &run.CallGraph{}).Edges {
		if e.From == clientNode {
			_, isNonReplica := nonReplicaGroups[e.To]
			called[e.To] = true
			callsReplicas = callsReplicas || !isNonReplica
		}
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		group, isNonReplica := nonReplicaGroups[name]
		return called[name] || called[group] || (callsReplicas && !isNonReplica)
	})
}

// leadersAt returns the leader of each shard at a time.
func (r *runData) leadersAt(t int64) map[int]string {
	leaders := map[int]string{}
	for _, e := range run.LeadershipOf(r.events).LeadersAt(t) {
		leaders[e.Shard] = e.Node
	}
	return leaders
}

// layOutTopology returns a diagram of the named nodes that marks the given faults and leaders. The nodes in backends
// get no link to the clients.
func layOutTopology(names, backends []string, faults []run.Fault, leaders map[int]string) topologyDiagram {
	var d topologyDiagram
	onNode := make([][]string, len(names))
	for _, f := range faults {
		site := f.Site()
		for _, node := range site.Nodes {
			if i := slices.Index(names, node); i >= 0 && !slices.Contains(onNode[i], f.ID) {
				onNode[i] = append(onNode[i], f.ID)
			}
		}
		for _, l := range site.Links {
			if i, j := slices.Index(names, l.From), slices.Index(names, l.To); i >= 0 && j >= 0 && i != j {
				d.addLink(i, j, f.ID)
			}
		}
	}
	for i, name := range names {
		b := nodeBox{Name: name, Faults: idsLabel(onNode[i]), Class: "node"}
		b.Text = name
		// Abbreviate the middle of the name, because the number at its end distinguishes the nodes.
		if utf8.RuneCountInString(name) > maxNameLength {
			runes := []rune(name)
			b.Text = string(runes[:maxNameLength-4]) + "…" + string(runes[len(runes)-3:])
		}
		for _, leader := range leaders {
			if leader == name {
				b.Text = "★" + b.Text
				d.HasLeader = true
				break
			}
		}
		if name == clientNode {
			b.Class = "client"
		}
		if b.Faults != "" {
			b.Class += " faulty"
		}
		b.W, b.H = math.Ceil(max(textWidth(b.Text)+4, textWidth(b.Faults), boxHeight)), boxHeight
		d.Boxes = append(d.Boxes, b)
	}
	d.arrangeInRing()
	d.drawLinks(backends)
	return d
}

func (d *topologyDiagram) addLink(from, to int, id string) {
	i := slices.IndexFunc(d.Links, func(l faultyLink) bool {
		return (l.from == from && l.to == to) || (l.from == to && l.to == from)
	})
	if i < 0 {
		i = len(d.Links)
		d.Links = append(d.Links, faultyLink{from: from, to: to})
	}
	l := &d.Links[i]
	l.Both = l.Both || l.from != from
	if !slices.Contains(l.ids, id) {
		l.ids = append(l.ids, id)
	}
}

// idsLabel lists up to two fault ids, or else the first and the number of the others.
func idsLabel(ids []string) string {
	if len(ids) > 2 {
		return fmt.Sprintf("%s +%d", ids[0], len(ids)-1)
	}
	return strings.Join(ids, " ")
}

// arrangeInRing puts the boxes on the smallest ring on which none overlap, with the first box on the left.
func (d *topologyDiagram) arrangeInRing() {
	for radius, crowded := 78.0, true; crowded; radius *= 1.03 {
		crowded = false
		for i := range d.Boxes {
			sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(len(d.Boxes)))
			b := &d.Boxes[i]
			b.X, b.Y = math.Round(-radius*cos), math.Round(-radius*sin)
			crowded = crowded || slices.ContainsFunc(d.Boxes[:i],
				func(o nodeBox) bool { return b.overlaps(o.labelBox, 4) })
		}
	}
	left := 0.0
	top := 0.0
	for _, b := range d.Boxes {
		left, top = min(left, b.Left()-2), min(top, b.Top()-2)
	}
	for i := range d.Boxes {
		b := &d.Boxes[i]
		b.X, b.Y = math.Ceil(b.X-left), math.Ceil(b.Y-top)
		d.Width, d.Height = max(d.Width, math.Ceil(b.X+b.W/2+2)), max(d.Height, math.Ceil(b.Y+b.H/2+2))
	}
}

// drawLinks draws the links, and labels each faulty link at a position where its label overlaps no other.
func (d *topologyDiagram) drawLinks(backends []string) {
	var mesh strings.Builder
	var taken []labelBox
	for i, a := range d.Boxes {
		taken = append(taken, a.labelBox)
		for _, b := range d.Boxes[:i] {
			if b.Name != clientNode || !slices.Contains(backends, a.Name) {
				fmt.Fprintf(&mesh, "M%g %gL%g %g", a.X, a.Y, b.X, b.Y)
			}
		}
	}
	d.Mesh = mesh.String()
	labelled := map[string]int{}
	for i := range d.Links {
		l := &d.Links[i]
		from, to := d.Boxes[l.from].labelBox, d.Boxes[l.to].labelBox
		x1, y1 := from.edgeToward(to)
		x2, y2 := to.edgeToward(from)
		l.Path = fmt.Sprintf("M%.0f %.0fL%.0f %.0f", x1, y1, x2, y2)
		text := idsLabel(l.ids)
		for _, along := range []float64{0.5, 0.32, 0.68} {
			x, y := math.Round(x1+along*(x2-x1)), math.Round(y1+along*(y2-y1))
			tag := labelBox{x, y, math.Ceil(textWidth(text)), tagHeight, text}
			if labelled[text] < 6 && !slices.ContainsFunc(taken, func(o labelBox) bool { return tag.overlaps(o, 1) }) {
				taken = append(taken, tag)
				d.Tags = append(d.Tags, tag)
				labelled[text]++
				break
			}
		}
	}
}
