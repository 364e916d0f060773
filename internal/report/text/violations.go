package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"brownout/internal/analysis/historyformat"
	"brownout/internal/escape"
	hist "brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// WriteViolationDiagrams writes four files into dir for each of a history's first conflicts: N.json (the conflicting
// operations), N.svg (their timeline, with nodes and active faults), N.html (a page with its diagram) and
// N.porcupine.html (porcupine's visualization). It removes the diagrams of an earlier call and leaves other files alone.
// It also writes the history of each key on which the checker's engines disagree.
func WriteViolationDiagrams(dir string, c run.Consistency, faults []run.Fault) error {
	return writeViolations(dir, run.Result{Consistency: c, Faults: faults})
}

// writeViolations is like [WriteViolationDiagrams] for all [AllViolations] of a result. Conflicts from a workload's
// checks get only N.json and N.html.
func writeViolations(dir string, r run.Result) error {
	c := r.Consistency
	all := AllViolations(r)
	if err := removeOldDiagrams(dir); err != nil {
		return err
	}
	if len(all)+len(c.Disagreements) == 0 {
		return nil
	}
	terms := historyformat.Terminology{Format: historyformat.Format(c.Format), Model: historyformat.Model(c.Model)}
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for i, v := range all[:min(len(all), run.MaxDrawnConflicts)] {
		ops, err := decodeConflictOps(&v)
		if err != nil {
			return err
		}
		var doc bytes.Buffer
		enc := json.NewEncoder(&doc)
		enc.SetIndent("", "  ")
		enc.SetEscapeHTML(false) // keep link names such as "n1>n2" readable
		if err := enc.Encode(v); err != nil {
			return err
		}
		diagram, _ := NewDiagram(v, r.Faults, terms) // cannot fail: the operations were decoded above
		page, err := diagram.renderPage(r.Run)
		if err != nil {
			return err
		}
		for _, f := range []struct { // N.json comes first, because removeOldDiagrams recognizes brownout's files by it
			ext  string
			text []byte
		}{{".json", doc.Bytes()}, {".svg", drawTimeline(&v, ops, r.Faults, terms)}, {".html", page}} {
			if f.ext == ".svg" && len(ops) == 0 {
				continue
			}
			if err := run.WriteFile(filepath.Join(dir, fmt.Sprint(i+1)+f.ext), f.text); err != nil {
				return err
			}
		}
		if err := writePorcupinePage(filepath.Join(dir, fmt.Sprint(i+1)+run.PorcupineSuffix), v); err != nil {
			return err
		}
	}
	return writeDisagreements(dir, c.Disagreements)
}

// removeOldDiagrams removes the files that an earlier call of writeViolations wrote into dir. It returns an error if a
// file has one of those names but was not written by brownout.
func removeOldDiagrams(dir string) error {
	for n := range run.MaxDrawnConflicts {
		base := filepath.Join(dir, fmt.Sprint(n+1))
		doc, err := fs.ReadFile(run.FS(dir), filepath.Base(base)+".json")
		var old run.Conflict
		writtenByBrownout := err == nil && json.Unmarshal(doc, &old) == nil && old.Label != "" &&
			len(old.Core)+len(old.Text) > 0
		// Remove N.json last, because it identifies the other files as brownout's.
		for _, ext := range []string{".svg", ".html", run.PorcupineSuffix, ".json"} {
			if _, err := os.Lstat(base + ext); errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return err
			}
			if !writtenByBrownout {
				return fmt.Errorf("%s%s exists and was not written by brownout: use another directory, "+
					"or move the file", base, ext)
			}
			if err := os.Remove(base + ext); err != nil {
				return err
			}
		}
	}
	return nil
}

// decodeConflictOps decodes the operations that prove a violation: the conflicting operations and the writes whose
// values they read.
func decodeConflictOps(v *run.Conflict) ([]hist.Op, error) {
	ops := make([]hist.Op, 0, len(v.Core))
	for _, raw := range v.Core {
		o, err := hist.DecodeEvidence(raw)
		if err != nil {
			return nil, fmt.Errorf("core of a conflict on %s: %w", v.Key, err)
		}
		ops = append(ops, o)
	}
	return ops, nil
}

// These are the dimensions of an SVG timeline, in pixels unless noted otherwise.
const (
	leftMargin   = 110 // space for the client names
	barsWidth    = 900
	rowHeight    = 26
	lineHeight   = 15
	maxLineChars = 122 // maximum length of a line of the explanation, in characters

	letterWidth = 7.3
)

// An opBar is the position and label of one operation in an SVG timeline. The label is inside the bar, or to its right
// if it does not fit.
type opBar struct {
	left, right, y, textX float64
	text                  string
}

// drawTimeline returns an SVG image of a conflict. It draws the operations as bars over time, with the active faults
// behind them and the explanation below. The bar of an operation with an unknown outcome extends to the right edge.
func drawTimeline(v *run.Conflict, ops []hist.Op, faults []run.Fault, terms historyformat.Terminology) []byte {
	from, to := v.At, v.At
	firstCall := v.At // earliest call time of any client; this excludes the initial value, which has no real time
	for i := range ops {
		from = min(from, ops[i].Call)
		if ops[i].Client >= 0 {
			firstCall = min(firstCall, ops[i].Call)
		}
		if ops[i].Outcome == hist.OK {
			to = max(to, ops[i].Return)
		}
	}
	last := to
	pad := max((to-from)/20, 1)
	from, to = from-pad, to+pad
	x := func(t int64) float64 {
		return leftMargin + barsWidth*float64(min(max(t, from), to)-from)/float64(to-from)
	}
	explanation := explanationLines(v)
	var shown []run.Fault
	for _, f := range faults {
		if f.End != 0 && f.Start <= to && f.End >= from {
			shown = append(shown, f)
		}
	}
	axisY := rowHeight*(len(ops)+1) + 14*len(shown) + 24 // y coordinate of the time labels
	height := axisY + lineHeight*(len(explanation)+len(timelineLegend)) + 16
	top := rowHeight + 14*len(shown) + 6
	bars := make([]opBar, len(ops))
	width := leftMargin + barsWidth + 20.0
	for i := range ops {
		o := &ops[i]
		end := x(o.Return)
		if o.Outcome != hist.OK {
			end = x(to)
		}
		r := opBar{
			left: x(o.Call), right: max(end, x(o.Call)+2), y: float64(top + rowHeight*i + (rowHeight-8)/2),
			text: opLabel(terms, o),
		}
		r.textX = r.left + 4
		if size := letterWidth * float64(utf8.RuneCountInString(r.text)); r.textX+size > r.right {
			r.textX = r.right + 6
			width = max(width, r.textX+size+8)
		}
		bars[i] = r
	}
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" height="%d" font-family="monospace" font-size="12">`+"\n", width, height)
	for id, colour := range []string{orderStroke, readsFromStroke} { // define an arrowhead in each arrow colour
		fmt.Fprintf(&b, `<defs><marker id="head%d" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8" orient="auto"><path d="M0,0 L8,4 L0,8 z" fill="%s"/></marker></defs>`+"\n", id, colour)
	}
	fmt.Fprintf(&b, `<rect width="100%%" height="100%%" fill="#fff"/><text x="20" y="16" font-weight="bold">%s</text>`+
		"\n",
		escape.HTML(strings.TrimSuffix(v.Title()+" on "+v.Key, " on ")))
	y := rowHeight
	for _, f := range shown {
		fmt.Fprintf(&b, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="#fbe3e0"><title>%s</title></rect>`+"\n",
			x(f.Start), y, max(x(f.End)-x(f.Start), 1), axisY-16-y, escape.HTML(f.ID+" "+f.Kind))
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" fill="#a33">%s</text>`+"\n",
			x(f.Start)+3, y+14, escape.HTML(f.ID+" "+f.Kind+" on "+fmt.Sprint(f.Nodes)))
		y += 14
	}
	drawArrows(&b, ops, bars) // drawn first, so that the bars and their labels cover the arrows
	for i := range ops {
		o := &ops[i]
		r := bars[i]
		y := r.y - (rowHeight-8)/2
		style := ""
		if o.Outcome != hist.OK {
			style = ` stroke-dasharray="4 3"`
		}
		fill := otherFill
		if slices.Contains(v.Ops, o.ID) {
			fill = conflictFill
		}
		fmt.Fprintf(&b, `<text x="%d" y="%.0f" text-anchor="end" fill="#333">%s</text>`+"\n",
			leftMargin-8, y+13, escape.HTML(terms.Client(o.Client)))
		fmt.Fprintf(&b, `<rect x="%.1f" y="%.0f" width="%.1f" height="%d" rx="2" fill="%s" stroke="#333"%s><title>%s</title></rect>`+"\n",
			r.left, y, r.right-r.left, rowHeight-8, fill, style, escape.HTML(opTooltip(v, o, terms)))
		halo := ""
		if r.textX > r.right {
			halo = ` stroke="#fff" stroke-width="4" paint-order="stroke"`
		}
		fmt.Fprintf(&b, `<text x="%.1f" y="%.0f"%s>%s</text>`+"\n", r.textX, y+13, halo, escape.HTML(r.text))
	}
	fmt.Fprintf(&b, `<text x="%.1f" y="%d">%s</text><text x="%.1f" y="%d" text-anchor="end">%s</text>`+"\n", x(firstCall),
		axisY, formatConflictTime(v, firstCall), x(last), axisY, formatConflictTime(v, last))
	for i, l := range timelineLegend {
		at := axisY + lineHeight*(i+1)
		fmt.Fprintf(&b, l.sign+`<text x="66" y="%d" fill="#333">%s</text>`+"\n", at-4, at, l.text)
	}
	for i, line := range explanation {
		fmt.Fprintf(&b, `<text x="20" y="%d" fill="#333" xml:space="preserve">%s</text>`+"\n",
			axisY+lineHeight*(i+1+len(timelineLegend))+6, escape.HTML(line))
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// explanationLines returns the explanation of a conflict, wrapped to fit below its timeline.
func explanationLines(v *run.Conflict) (lines []string) {
	for _, text := range slices.Concat([]string{v.Text}, v.Arrows, v.Context) {
		line := ""
		sep := ""
		for word := range strings.FieldsSeq(text) {
			if line != "" && len(line)+1+len(word) > maxLineChars {
				lines = append(lines, line)
				line = "    "
				sep = ""
			}
			line = line + sep + word
			sep = " "
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	if v.Again != "" {
		lines = append(lines, v.Again) // not wrapped, so that it can be copied
	}
	return lines
}

// opTooltip returns the tooltip of an operation's bar: its id, client, times and outcome.
func opTooltip(v *run.Conflict, o *hist.Op, terms historyformat.Terminology) string {
	if o.Client < 0 {
		return "initial value"
	}
	return fmt.Sprintf("operation %d of %s, %s to %s, %s", o.ID, terms.Client(o.Client), formatConflictTime(v, o.Call),
		formatConflictTime(v, o.Return), o.Outcome)
}

// formatConflictTime formats a time in a conflict's history, as a line number if the history has no timestamps.
func formatConflictTime(v *run.Conflict, t int64) string {
	if v.Untimed {
		return fmt.Sprintf("line %d", t)
	}
	return fmt.Sprintf("%.9g s", float64(t)/1e9)
}

// formatValue formats a value and abbreviates a long one. whole is true if s is a key's entire value, and false if it
// is only an appended part.
func formatValue(terms historyformat.Terminology, s *string, whole bool) string {
	text := terms.Value(s, whole)
	switch {
	case text == "" && s == nil:
		return "absent"
	case text == "" && len(*s) > 24:
		return fmt.Sprintf("%.10q…%.10q", *s, (*s)[len(*s)-10:])
	case text == "":
		return fmt.Sprintf("%q", *s)
	case len(text) > 24:
		return strings.ToValidUTF8(text[:10], "") + "…" + strings.ToValidUTF8(text[len(text)-10:], "")
	}
	return text
}

// opLabel returns the label of an operation's bar in an SVG timeline.
func opLabel(terms historyformat.Terminology, o *hist.Op) string {
	if o.Client < 0 {
		return formatValue(terms, o.Value, true) // the row's name already marks this as the initial value
	}
	out := joinNonEmpty(" ", hist.ShortID(o.ID), terms.Kind(o))
	if o.Node != "" {
		out += "@" + o.Node
	}
	return out + opValuesAndOutcome(terms, o)
}

// opValuesAndOutcome returns the values and the outcome of an operation, each preceded by a space.
func opValuesAndOutcome(terms historyformat.Terminology, o *hist.Op) (out string) {
	lock := terms.Model == historyformat.Mutex // lock operations have no values worth printing
	switch {
	case lock:
	case o.Kind == hist.CAS:
		out += " " + formatValue(terms, o.Expect, true) + "→" + formatValue(terms, o.Value, true)
	case o.Value != nil:
		out += " " + formatValue(terms, o.Value, o.Kind != hist.Append)
	}
	switch {
	case o.Outcome != hist.OK:
		out += " " + string(o.Outcome)
	case !lock && o.Blind:
		out += " rejected"
	case !lock && (o.Kind == hist.Get || o.Kind == hist.CAS):
		out += " found " + formatValue(terms, o.Result, true)
	}
	return out
}
