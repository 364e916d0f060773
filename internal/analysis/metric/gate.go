package metric

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// A Gate is a regression limit for a comparison of two targets. It consists of a query and, optionally, the change that
// is allowed between the targets, as in "p50(put) during f1 < +10%".
type Gate struct {
	Query
	Cmp string // < or >; "" if there is no limit
	// Limit is the allowed change in percent. For a count of outcomes, such as errors, it is in percentage points of
	// all operations.
	Limit float64

	// Amount is the text of the limit if the limit is an absolute difference, such as +500ms. Limit is then in the
	// query's unit.
	Amount string
}

// ParseGate parses a gate, which must include a limit. ops are the names of the load's operations, as for [Parse].
func ParseGate(text string, ops ...string) (g Gate, err error) {
	p, err := NewParser("gate", text, ops)
	if err != nil {
		return g, err
	}
	if g.Query, err = p.parseQuery("<", ">"); err != nil {
		return g, err
	}
	g.keepPercentileSpelling(text)
	w := p.Take()
	if w.Text != "<" && w.Text != ">" {
		return g, p.UnexpectedWordError(w, "< or >")
	}
	g.Cmp = w.Text
	w = p.Peek()
	if !g.setLimit(strings.Join(strings.Fields(p.Rest()), "")) {
		if w.Text != "" {
			w = Word{strings.TrimSpace(p.textFrom(w)), w.start, p.words[len(p.words)-1].end}
		}
		_, example := g.absoluteDifferenceForm()
		return g, p.UnexpectedWordError(w, "a change from a to b, as in +10% or "+example)
	}
	return g, nil
}

// absoluteDifferenceForm returns the form of an absolute difference in the query's unit, and an example of a limit. The
// form is "" if the query accepts only a percentage.
func (q Query) absoluteDifferenceForm() (LimitForm, string) {
	switch unit := q.Unit(); {
	case q.IsOutcome() || unit == "%":
		return "", "-5%"
	case unit == "ns":
		return Time, "+5ms"
	case unit == "per_s":
		return Rate, "-50/s"
	case unit == "bytes":
		return Size, "+10MiB"
	case unit == "bytes_per_s":
		return ByteRate, "+1MiB/s"
	}
	return Number, "+1"
}

// setLimit parses a signed percentage or amount into the gate, and reports whether text is valid.
func (g *Gate) setLimit(text string) bool {
	if len(text) < 2 || !strings.Contains("+-", text[:1]) || strings.Contains("+-", text[1:2]) {
		return false
	}
	if digits, ok := strings.CutSuffix(text, "%"); ok {
		v, err := strconv.ParseFloat(digits, 64)
		g.Limit = v
		return err == nil && v > -100 && v <= 1e6
	}
	form, _ := g.absoluteDifferenceForm()
	l, err := parseLimit(form, text[1:])
	if form == "" || err != nil {
		return false
	}
	g.Amount = text
	g.Limit = cmp.Or(l.Value, float64(l.Time))
	if text[0] == '-' {
		g.Limit = -g.Limit
	}
	return true
}

// keepPercentileSpelling restores the decimal point of p99.9, which the canonical name omits, if text has it. The
// results of a comparison then name the gate as the user wrote it.
func (g *Gate) keepPercentileSpelling(text string) {
	for _, name := range []*string{&g.Name, &g.Series.Stat} {
		if *name == "p999" && strings.Contains(Metric{Name: *name}.SpellingIn(text), ".") {
			*name = "p99.9"
		}
	}
}

// String formats the gate in the syntax that [ParseGate] accepts.
func (g Gate) String() string {
	if g.Cmp == "" {
		return g.Query.String()
	}
	return joinNonEmpty(g.Query.String(), g.Cmp, cmp.Or(g.Amount, fmt.Sprintf("%+g%%", g.Limit)))
}
