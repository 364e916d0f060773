package hunt

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// A FileOp is a kind of file operation at which a hunt can aim a trigger or a disk fault.
type FileOp struct {
	Op   string `json:"op"`
	File string `json:"file"` // glob pattern; "" matches any file
	// Action is the kind of operator action during which the operation was seen. It is "" for a frequent operation.
	Action string `json:"action,omitempty"`
}

// applyTo limits a fault or a trigger to the operation.
func (o FileOp) applyTo(p *search.Params) {
	p.Set("op", o.Op)
	if o.File != "" {
		p.SetAfter("op", "file", strconv.Quote(o.File))
	}
}

// defaultFileOps holds the operations that any store performs. A hunt can target them before its first run has ended.
var defaultFileOps = []FileOp{{Op: "fsync"}, {Op: "write"}}

const (
	triggerWait = 2 * time.Second
	// minFrequentCalls is the minimum number of calls during one process lifetime for a kind of file operation to be
	// frequent enough for a trigger.
	minFrequentCalls = 10
	maxFileOps       = 200
)

// UseTriggers makes the generator inject about a third of its main faults at a file operation, and limit some disk
// faults to one file or to a share of the calls. These choices use a separate random stream, as actions do.
func (d *Generator) UseTriggers() {
	on := "on: " + d.replicas[0]
	d.useTriggers = d.supports(search.Fault{
		For: minFaultLength, Kind: "process.pause", Params: search.Params(on + ", length: {for}"),
		When: on + ", op: fsync", Wait: triggerWait,
	})
}

// withTrigger returns the plan p, after randomly limiting its main fault to certain calls or giving that fault a
// trigger.
func (d *Generator) withTrigger(r sampler, p Plan) Plan {
	if !d.useTriggers {
		return p
	}
	ops := slices.DeleteFunc(slices.Concat(defaultFileOps, d.FileOps), func(op FileOp) bool { return op.Action != "" })
	p.Faults = slices.Clone(p.Faults)
	main := &p.Faults[p.Main]
	change := func(modify func(*search.Fault)) {
		f := *main
		modify(&f)
		if d.supports(f) {
			*main = f
		}
	}
	if search.CanFilterCalls(main.Kind) && r.IntN(2) == 0 {
		change(func(f *search.Fault) { ops[r.IntN(len(ops))].applyTo(&f.Params) })
	}
	if search.CanFilterCalls(main.Kind) && r.IntN(3) == 0 {
		change(func(f *search.Fault) { f.Params.Set("percent", r.randomInRange("5", "50")+"%") })
	}
	if r.IntN(3) == 0 {
		change(func(f *search.Fault) {
			f.When = r.triggerAt(cmp.Or(f.Params.Get("on"), "all"), ops[r.IntN(len(ops))])
			f.Wait = triggerWait
		})
	}
	return p
}

// triggerAt returns the fields of a trigger that holds a file operation of some nodes, before or after its effect.
func (s sampler) triggerAt(nodes string, op FileOp) string {
	var when search.Params
	when.Set("on", nodes)
	op.applyTo(&when)
	when.Set("hold", string(s.fillPlaceholders("{before|after}", "")))
	return string(when)
}

// mergeFileOps returns the known operations together with those of a run that were frequent or part of a maintenance
// action, sorted.
func mergeFileOps(known []FileOp, seen []run.FileOp, events []run.Event) []FileOp {
	found := opsInMaintenance(seen, events)
	for _, s := range seen {
		if s.Count >= minFrequentCalls {
			found = append(found, FileOp{Op: s.Op, File: s.File})
		}
	}

	known = slices.Clone(known)
	for _, op := range found {
		if len(known) < maxFileOps && !slices.Contains(known, op) {
			known = append(known, op)
		}
	}
	slices.SortFunc(known, func(a, b FileOp) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Op, b.Op), cmp.Compare(a.Action, b.Action))
	})
	return known
}
