package checker

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"brownout/internal/escape"
	"brownout/internal/history"
)

// A Mark is an event, such as a fault, to draw alongside the operations.
type Mark struct {
	Row        string // marks with the same Row are drawn on one line
	Start, End int64
	Text       string
}

// maxDrawnOps limits the operations in a visualization, because a browser takes seconds to lay out a thousand.
const maxDrawnOps = 2000

// Visualize writes porcupine's HTML visualization of the operations on one key, with one row for each client. It shows a
// linearization, or the longest valid partial orders that a brief search finds. Of a long history it shows the part that
// has the first violation, or else the start.
func Visualize(ops []history.Op, marks []Mark, to io.Writer) error {
	return Draw(ops, marks, Labels{
		Client:    clientLabel,
		Operation: func(o *Operation) string { return operationLabel(&op{o, o.Return}) },
		State:     quoteValue,
	}, to)
}

// Labels supply the text of a visualization. They return plain text, never HTML.
type Labels struct {
	Client    func(client int) string
	Operation func(*Operation) string
	State     func(value *string) string
}

// Draw is [Visualize] with custom labels.
func Draw(ops []history.Op, marks []Mark, label Labels, to io.Writer) error {
	k := &keyHistory{}
	for i := range ops {
		k.key = ops[i].Key
		if o := &ops[i]; o.Outcome == history.OK || (o.Outcome == history.Unknown && o.Kind != history.Get) {
			k.add(o)
		}
	}
	c := newCrossCheck(context.Background(), Options{}.withDefaults(), backToBackClients{allClients: true})
	whole := c.askPorcupine(k)
	p, span := partToDraw(k, whole.illegal)

	runs := runsWithin(k.ops, findBackToBackRuns(k, c.backToBack), p.ops)
	limits := searchMonitor{budget: c.checkBudget, deadline: c.deadline, maxWork: maxQuickSearchWork}
	d := drawing{search: newSearch(p, newClientOrder(p.ops, runs), limits), label: label}
	isOutside := func(o history.Op) bool { return o.Call < span.Start || o.Call > span.End }
	d.layOut(slices.DeleteFunc(slices.Clone(ops), isOutside), marks)

	page, isComplete, err := d.render()
	if err != nil {
		return fmt.Errorf("draw: %w", err)
	}

	caption := fmt.Sprintf("%d operations on key %q: %s.", len(ops), k.key, verdictCaptions[whole.verdict])
	if d.numOps < len(ops) {
		caption += fmt.Sprintf(" The page shows %d consecutive ones.", d.numOps)
	}
	if !isComplete {
		caption += " The search for this picture exceeded its budget, so an invalid point in it proves nothing."
	}
	if _, err := to.Write(withCaption(withRowNames(page, d.rowNames), caption)); err != nil {
		return fmt.Errorf("draw: %w", err)
	}
	return nil
}

var verdictCaptions = map[Verdict]string{
	OK:      "porcupine found a linearization",
	Illegal: "porcupine found that they are not linearizable",
	Unknown: "porcupine could not decide them within its budget",
}

// partToDraw returns at most about maxDrawnOps operations of a key, and the span of their call times. illegal is the
// key's first segment without a linearization, or empty.
func partToDraw(k *keyHistory, illegal segment) (part segment, calls Span) {
	calls = Span{math.MinInt64, timeNever}
	for p := range segmentsWithRuns(k, nil) {
		start := p.ops[0].Call
		if len(part.ops) > 0 && len(part.ops)+len(p.ops) > maxDrawnOps {
			if precedesViolation := illegal.ops != nil && start <= illegal.ops[0].Call; !precedesViolation {
				calls.End = start - 1
				break
			}
			part = segment{initialState: p.initialState}
			calls.Start = start
		}
		part.ops = append(part.ops, p.ops...)
	}

	if len(part.ops) > maxDrawnOps { // a single segment
		calls.End = part.ops[maxDrawnOps].Call
		part.ops = historyPrefixAt(part.ops, calls.End)
	}
	return part, calls
}

// A drawing is a search, together with what porcupine's page shows besides the operations of that search.
type drawing struct {
	*search
	label    Labels
	rowNames []string
	notes    []porcupine.Annotation
	numOps   int
}

// layOut gives each of ops a row. Those that are not part of the search, such as failed ones, become annotations.
func (d *drawing) layOut(ops []history.Op, marks []Mark) {
	d.numOps = len(ops)
	if len(ops) == 0 {
		return
	}

	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	start, end := ops[0].Call, ops[0].Return
	for _, o := range ops {
		end = max(end, o.Return)
	}
	for _, m := range marks {
		end = max(end, m.Start)
	}

	searched := map[int64]*porcupine.Operation{}
	for i := range d.ops {
		searched[d.ops[i].Input.(*modelOp).source.ID] = &d.ops[i]
		d.ops[i].Return = min(d.ops[i].Return, end+(end-start)/10+1) // an unknown outcome has no return time
	}

	rowOf, lastReturn := map[int]int{}, map[int]int64{}
	for _, o := range ops {
		// porcupine would draw an operation on top of a previous one that returned at the time of its call.
		if last, hasRow := lastReturn[o.Client]; !hasRow || last >= o.Call {
			rowOf[o.Client] = len(d.rowNames)
			d.rowNames = append(d.rowNames, d.label.Client(o.Client))
		}
		lastReturn[o.Client] = o.Return

		if bar := searched[o.ID]; bar != nil {
			bar.ClientId = rowOf[o.Client]
			continue
		}
		d.notes = append(d.notes, porcupine.Annotation{
			ClientId:        rowOf[o.Client],
			Start:           o.Call,
			End:             o.Return,
			Description:     d.label.Operation(&o),
			BackgroundColor: "#dddddd",
		})
	}

	for _, m := range marks {
		d.notes = append(d.notes, porcupine.Annotation{
			Tag:             m.Row,
			Start:           m.Start,
			End:             min(m.End, end),
			Description:     m.Text,
			BackgroundColor: "#f3d9d9",
		})
	}
}

// render runs the search and returns porcupine's page. isComplete is false if the search exceeded its budget.
func (d *drawing) render() (page []byte, isComplete bool, err error) {
	model := d.model()
	model.DescribeOperation = func(input, _ any) string { return d.label.Operation(input.(*modelOp).source) }
	// The page inserts a state as HTML, and every other label as text, so only states are escaped.
	model.DescribeState = func(state any) string {
		if id := state.(modelState).value; id > 0 {
			return escape.HTML(d.label.State(&d.values.values[id]))
		}
		return escape.HTML(d.label.State(nil))
	}

	_, info := porcupine.CheckOperationsVerbose(model, d.ops, 0)
	info.AddAnnotations(d.notes)

	// porcupine replays the orders that it found, which the monitor must not stop.
	model.Step = func(state, input, _ any) (bool, any) {
		ok, value := d.values.apply(state.(modelState).value, input.(*modelOp))
		return ok, modelState{value: value}
	}
	var html bytes.Buffer
	err = porcupine.Visualize(model, info, &html)
	return html.Bytes(), d.stopReason == "", err
}

// withCaption adds a line of text below the legend of porcupine's page.
func withCaption(page []byte, caption string) []byte {
	const canvas = `<div id="canvas">`
	line := `<p style="margin: 45px 0 -35px">` + escape.HTML(caption) + "</p>"
	return bytes.Replace(page, []byte(canvas), []byte(line+canvas), 1)
}

// withRowNames patches porcupine's page to label its rows with names. porcupine itself only numbers them from 0.
func withRowNames(page []byte, names []string) []byte {
	list, err := json.Marshal(names) // Marshal escapes "<", so the list is safe inside a script element
	if err != nil {
		return page
	}
	for _, number := range []string{"i < realClients ? i.toString() :", "i < realClients ? i :"} {
		page = bytes.ReplaceAll(page, []byte(number), []byte("i < realClients ? clientNames[i] :"))
	}
	return bytes.Replace(page, []byte("<script>"),
		fmt.Appendf(nil, "<script>const clientNames = %s</script>\n<script>", list), 1)
}

func clientLabel(client int) string {
	if client < 0 {
		return "start"
	}
	return fmt.Sprint("client ", client)
}

// operationLabel returns the default label of an operation in a visualization.
func operationLabel(o *op) string {
	if o.Client < 0 {
		return "the key holds " + quoteValue(o.Value)
	}

	var b strings.Builder
	fmt.Fprintf(&b, "%d: %s", o.ID, o.Kind)
	if o.Node != "" {
		fmt.Fprintf(&b, "@%s", o.Node)
	}
	if o.Kind == history.CAS {
		fmt.Fprintf(&b, " %s→%s", quoteValue(o.Expect), quoteValue(o.Value))
	} else if o.Value != nil {
		fmt.Fprintf(&b, " %s", quoteValue(o.Value))
	}
	switch {
	case o.Outcome == history.Unknown:
		b.WriteString(" (unknown)")
	case o.Outcome == history.Fail:
		b.WriteString(" (failed)")
	case o.Blind:
		b.WriteString(" refused")
	case o.observesState():
		fmt.Fprintf(&b, " found %s", quoteValue(o.Result))
	}
	return b.String()
}
