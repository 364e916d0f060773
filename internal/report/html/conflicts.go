package html

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Conflict is a consistency violation as text and as a timeline of its operations.
type Conflict struct {
	Label string // the key and the checker's label
	Text  string // the checker's explanation
	Steps []Bar
	From  string // start of the timeline; To is its end
	To    string
	Bands []Shade // active faults
	Rest  []string
	Again string
}

// A Shade is a band behind a timeline, in percent of its width.
type Shade struct {
	From, Wide float64
	Text       string
}

// shownConflicts is how many are drawn; result.json has all.
const shownConflicts = 3

// conflicts draws what the checker found.
func conflicts(r run.Result) (out []Conflict, err error) {
	for _, v := range r.Consistency.Violations[:min(len(r.Consistency.Violations), shownConflicts)] {
		c := Conflict{Label: strings.TrimPrefix("key "+v.Key+": "+v.Label, "key : "), Text: v.Text, Rest: slices.Concat(v.Arrows, v.Context), Again: v.Again}
		var ops []history.Op
		for _, raw := range v.Core {
			op, bad := history.DecodeCore(raw)
			if bad != nil {
				err = fmt.Errorf("%s: an operation of the violation on %s: %w", run.ResultFile, v.Key, bad)
				continue
			}
			ops = append(ops, op)
		}
		c.draw(v, ops, r.Faults)
		out = append(out, c)
	}
	return out, err
}

// draw makes a row of each operation, in the order of their calls.
func (c *Conflict) draw(v run.Conflict, ops []history.Op, faults []run.Fault) {
	if len(ops) == 0 {
		return
	}
	from, to := v.At, v.At
	for i := range ops {
		if o := &ops[i]; o.Client >= 0 {
			from = min(from, o.Call)
			if o.Outcome == history.OK {
				to = max(to, o.Return)
			}
		}
	}
	whole := max(to-from, 1)
	c.From, c.To = quantity.At(from), quantity.At(to)
	slices.SortStableFunc(ops, func(a, b history.Op) int { return int(a.Call - b.Call) })
	for i := range ops {
		o := &ops[i]
		end := o.Return
		if o.Outcome == history.Unknown {
			end = to // or later
		}
		b := Bar{Text: told(o), Note: quantity.Time(end - o.Call), From: percent(max(o.Call-from, 0), whole), Class: "other"}
		b.Wide = max(min(percent(end-max(o.Call, from), whole), 100-b.From), 0.6)
		b.From = min(b.From, 100-b.Wide)
		if slices.Contains(v.Ops, o.ID) {
			b.Class = "conflict"
		}
		switch o.Outcome {
		case history.Unknown:
			b.Note = "no response"
		case history.Fail:
			b.Note = "failed"
		}
		c.Steps = append(c.Steps, b)
	}
	for _, f := range faults {
		if f.End > f.Start && f.Start <= to && f.End >= from {
			at := percent(max(f.Start-from, 0), whole)
			c.Bands = append(c.Bands, Shade{at, percent(min(f.End, to)-max(f.Start, from), whole), faultLabel(f)})
		}
	}
}

// told says what an operation did, as its client would.
func told(o *history.Op) string {
	if o.Client < 0 {
		return "initial value: " + shown(o.Value)
	}
	who := fmt.Sprintf("client %d", o.Client)
	var did string
	switch o.Kind {
	case history.Get:
		did = "read " + shown(o.Result)
	case history.Put:
		did = "wrote " + shown(o.Value)
	case history.Append:
		did = "appended " + shown(o.Value)
	case history.Delete:
		did = "deleted the key"
	case history.CAS:
		did = fmt.Sprintf("changed %s to %s", shown(o.Expect), shown(o.Value))
		if o.Outcome == history.OK && !o.Swapped {
			did = fmt.Sprintf("did not change %s to %s because it found %s",
				shown(o.Expect), shown(o.Value), shown(o.Result))
		}
	}
	switch o.Outcome {
	case history.Unknown:
		did += " (outcome unknown)"
	case history.Fail:
		did += " (reported as failed)"
	}
	if o.Node != "" {
		did += ", on " + o.Node
	}
	return who + " " + did
}

// shown quotes a value, shortened in its middle.
func shown(v *string) string {
	if v == nil {
		return "nothing"
	}
	if r := []rune(*v); len(r) > 40 {
		return fmt.Sprintf("“%s…%s”", string(r[:18]), string(r[len(r)-18:]))
	}
	return "“" + *v + "”"
}
