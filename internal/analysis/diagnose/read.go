package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Observed holds the inputs of a diagnosis.
type Observed struct {
	ops       []history.Op // by the time they were due
	nodes     map[string]numbers
	places    map[place]*series          // how much threads were in functions
	leaders   []run.Event                // that say which node leads from then on
	stood     map[string][]run.StoodData // times in which a node was stopped, frozen or cut off
	auxiliary map[string]string          // the group of each non-replica
	missing   []string
	unsampled bool  // there are no stacks, or not all
	fsys      fs.FS // what may be read, for the nodes' notes; nil: none

	start, end int64 // of the load
	calm       linkDelays
	blackbox   bool
	usual      float64            // see typical
	slices     float64            // see wakes
	cpus       map[string]float64 // that nodes may usually use
}

// numbers are the series of one node by "source.name".
type numbers map[string]*series

// add takes in a number, unless it is of the testbed's own account.
func (o *Observed) add(v run.Value, cache map[run.Value]*series) {
	key := run.Value{Node: v.Node, Source: v.Source, Name: v.Name}
	line, known := cache[key]
	if !known {
		if m, ok := run.MetricNamed(v.Source, v.Name); ok && m.Origin != run.FromTestbed {
			line = &series{counter: m.Kind == run.Counter}
			if v.Source == run.LinkSource {
				_, line.way = wayTo(v.Source + "." + v.Name)
			}
			if o.nodes[v.Node] == nil {
				o.nodes[v.Node] = numbers{}
			}
			o.nodes[v.Node][v.Source+"."+v.Name] = line
		}
		cache[key] = line
	}
	if line != nil {
		line.add(v.T, v.V)
	}
}

// Read reads the inputs of a diagnosis from a run directory. Only a missing or damaged history is an error; other gaps
// are listed in the diagnosis. ops is the history if the caller has already read it, or nil.
func Read(fsys fs.FS, ops []history.Op) (*Observed, error) {
	fsys = View(fsys)
	o := &Observed{nodes: map[string]numbers{}, fsys: fsys}
	if ops == nil {
		var err error
		if ops, _, err = history.ReadFiles(fsys, run.HistoryFile, run.SpoolFile); err != nil {
			return nil, err
		}
	}
	byDue := func(a, b history.Op) int { return cmp.Compare(a.Due, b.Due) }
	o.ops = slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Phase != "" })
	if !slices.IsSortedFunc(o.ops, byDue) {
		slices.SortStableFunc(o.ops, byDue)
	}
	if len(o.ops) > 0 {
		o.start, o.end = o.ops[0].Due, o.ops[len(o.ops)-1].Due
		if o.end-o.start > 8*begins {
			o.start += begins
		}
	}
	cache := map[run.Value]*series{}
	if err := run.EachValue(fsys, func(v run.Value) { o.add(v, cache) }); err != nil {
		o.miss("telemetry", err)
	}
	o.readStacks(fsys)
	if err := o.readEvents(fsys); err != nil {
		o.miss("events", err)
	}
	return o, nil
}

// readEvents reads when nodes stood still, and which one led.
func (o *Observed) readEvents(fsys fs.FS) error {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return err
	}
	o.stood = map[string][]run.StoodData{}
	o.auxiliary = map[string]string{}
	for _, e := range events {
		if e.Type == run.NonReplica {
			o.auxiliary[e.Node] = e.Group
		}
		if e.Type == run.LeaderChanged && e.Node != "" { // one that does not answer for a moment still leads
			o.leaders = append(o.leaders, e)
		}
		if e.Type != run.NodeStood {
			continue
		}
		d, err := run.Unpack[run.StoodData](e)
		if err != nil {
			return err
		}
		o.stood[e.Node] = append(o.stood[e.Node], d)
	}
	return nil
}

// stoodFor is the share of a look in which a node was in one of some ways.
func (l window) stoodFor(how ...run.Standstill) float64 {
	sum := int64(0)
	for _, d := range l.o.stood[l.node] {
		if slices.Contains(how, d.How) {
			sum += span{d.Start, d.End}.common(span{l.from, l.to})
		}
	}
	return float64(sum) / float64(l.to-l.from)
}

// begins is how long the first requests of a load take longer for being the first, in ns.
const begins = int64(1e9)

// miss remembers that something could not be read, or not to its end.
func (o *Observed) miss(what string, err error) {
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("not recorded in this run")
	}
	o.missing = append(o.missing, fmt.Sprintf("%s: %v", what, err))
}

// cache is the name of the system behind the store, if there is one.
const cache = "cache"

// names returns the nodes of the store, in order.
func (o *Observed) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o.nodes)), func(n string) bool { return n == "host" || n == "client" || n == cache })
}
