package hunt

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// A FileOp is a frequent kind of file operation, at which a hunt can aim a trigger or a disk fault.
type FileOp struct {
	Op   string `json:"op"`
	File string `json:"file"` // glob pattern; "" matches any file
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
	ops := slices.Concat(defaultFileOps, d.FileOps)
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
			var when search.Params
			when.Set("on", cmp.Or(f.Params.Get("on"), "all"))
			ops[r.IntN(len(ops))].applyTo(&when)
			when.Set("hold", string(r.fillPlaceholders("{before|after}", "")))
			f.When = string(when)
			f.Wait = triggerWait
		})
	}
	return p
}

// mergeFrequentOps returns the known operations together with the frequent operations among seen, sorted.
func mergeFrequentOps(known []FileOp, seen []run.FileOp) []FileOp {
	known = slices.Clone(known)
	for _, s := range seen {
		if op := (FileOp{s.Op, s.File}); s.Count >= minFrequentCalls && len(known) < maxFileOps &&
			!slices.Contains(known, op) {
			known = append(known, op)
		}
	}
	slices.SortFunc(known, func(a, b FileOp) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Op, b.Op)) })
	return known
}
