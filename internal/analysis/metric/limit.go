package metric

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// LimitForm is the kind of quantity in which a limit is written, such as a duration or a percentage.
type LimitForm string

// Forms of a limit.
const (
	Time    LimitForm = "duration" // such as 20ms
	Ratio   LimitForm = "ratio"    // such as 3x baseline
	Percent LimitForm = "percent"  // such as 1%
	Count   LimitForm = "count"    // such as 0
	Rate    LimitForm = "rate"     // such as 500/s
)

// A Limit is the threshold that a [Condition] compares a metric with.
type Limit struct {
	Form  LimitForm
	Value float64        // the limit, unless Form is [Time] or [Ratio]
	Time  time.Duration  // the limit if Form is [Time]
	Ratio quantity.Ratio // the limit if Form is [Ratio]
	Of    string         // reference phase of a Ratio: "fault", or "" for the baseline
}

func (l Limit) String() string {
	switch l.Form {
	case Time:
		return quantity.Duration(l.Time)
	case Ratio:
		if l.Of != "" {
			return strings.TrimSuffix(l.Ratio.String(), "baseline") + l.Of
		}
		return l.Ratio.String()
	case Percent:
		return quantity.Percent(l.Value)
	case Rate:
		return quantity.PerSecond(l.Value)
	case Size:
		return quantity.Size(int64(l.Value))
	case ByteRate:
		return quantity.ByteRate(int64(l.Value))
	case Count, Number:
		return strconv.FormatFloat(l.Value, 'f', -1, 64)
	}
	return ""
}

// Forms of a limit that apply only to telemetry series.
const (
	Size     LimitForm = "size"      // such as 1GiB
	ByteRate LimitForm = "byte rate" // such as 10MiB/s
	Number   LimitForm = "number"    // such as 0.5
)

// limitForms returns the forms in which the metric's limit may be written.
func (m Metric) limitForms() []LimitForm {
	switch m.Name {
	case Throughput:
		return []LimitForm{Ratio, Rate}
	case Errors, Unknown, Fails, Aborts, Redeliveries:
		return []LimitForm{Count, Percent}
	case LeaderChanges:
		return []LimitForm{Count}
	case TimeToRecover, Downtime:
		return []LimitForm{Time}
	}
	return []LimitForm{Time, Ratio}
}

// parseMetricLimit parses the remaining text as a limit in one of the metric's forms.
func (p *Parser) parseMetricLimit(m Metric) (Limit, error) {
	from := p.Peek()
	if from.Text == "" {
		return Limit{}, p.UnexpectedWordError(from, limitExample(m))
	}
	last := from
	var words []string
	for w := p.Peek(); w.Text != ""; w = p.Peek() {
		words = append(words, w.Text)
		last = p.Take()
	}
	text := strings.Join(strings.Fields(p.textFrom(from)), " ")
	wrong := func(msg string) (Limit, error) { return Limit{}, p.InvalidWordsError(from, last, msg) }
	for _, f := range m.limitForms() {
		l, err := parseLimit(f, text)
		if err == nil {
			return l, nil
		}
		if e, ok := errors.AsType[*quantity.UnitError](err); ok && m.Name == TimeToRecover {
			e.AdjustChoicesForTypical(5 * time.Second)
		}
		if len(m.limitForms()) == 1 {
			return wrong(fmt.Sprintf("%v; expected %s", err, limitExample(m)))
		}
	}
	switch {
	case strings.HasSuffix(last.Text, "baseline"):
		if _, err := quantity.ParseRatio(text); err != nil {
			return wrong(err.Error())
		}
		return wrong(fmt.Sprintf("%s is not compared with the baseline; expected %s", m.Name, limitExample(m)))
	case len(words) == 1 && (strings.HasSuffix(text, "%") || strings.HasSuffix(text, "x")):
		if slices.Contains(m.limitForms(), Ratio) {
			return wrong(fmt.Sprintf("%s has no reference; write %s", text, withBaselineSuffix(text)))
		}
	}
	if slices.Contains(m.limitForms(), Time) {
		if _, err := quantity.ParseDuration(text); err != nil {
			return wrong(err.Error() + "; expected " + limitExample(m))
		}
	}
	return wrong(fmt.Sprintf("%q is not a valid limit for %s; expected %s", text, m.Name, limitExample(m)))
}

// limitExample describes the valid limits of a metric, for error messages.
func limitExample(m Metric) string {
	switch m.Name {
	case Throughput:
		return "a rate, or a share of the baseline or the fault phase, as in 500/s, 80% of baseline or 200% of fault"
	case Errors, Unknown, Fails, Aborts, Redeliveries:
		return "a count or a share, as in 0 or 1%"
	case LeaderChanges:
		return "a count, as in 0"
	case TimeToRecover, Downtime:
		return "a duration, as in 5s"
	}
	return "a duration, or a multiple of the baseline or the fault phase, as in 20ms, 3x baseline or 0.5x fault"
}

func parseLimit(f LimitForm, text string) (l Limit, err error) {
	l.Form = f
	switch f {
	case Time:
		l.Time, err = quantity.ParseDuration(text)
	case Ratio:
		if head, ok := strings.CutSuffix(strings.ToLower(text), " fault"); ok {
			l.Of = "fault"
			text = head + " baseline"
		}
		l.Ratio, err = quantity.ParseRatio(text)
	case Size, ByteRate:
		parse := map[LimitForm]func(string) (int64, error){Size: quantity.ParseSize, ByteRate: quantity.ParseByteRate}[f]
		var n int64
		n, err = parse(text)
		l.Value = float64(n)
	case Number:
		l.Value, err = parseNumber(text)
	case Percent:
		l.Value, err = quantity.ParsePercent(text)
	case Count:
		var n int64
		n, err = quantity.ParseCount(text)
		l.Value = float64(n)
		if err == nil && n > 1<<53 {
			err = fmt.Errorf("%s is too large", text)
		}
	case Rate:
		var r quantity.Rate
		r, err = quantity.ParseRate(text)
		l.Value = r.PerS
		if err == nil && r.OfMax != 0 {
			err = fmt.Errorf("%s: a share of max cannot be a limit", text)
		}
	}
	return l, err
}

// withBaselineSuffix turns "3x" into "3x baseline" and "80%" into "80% of baseline".
func withBaselineSuffix(text string) string {
	if strings.HasSuffix(text, "x") {
		return text + " baseline"
	}
	return text + " of baseline"
}

// limitForm returns the form of the statistic's limit, and an example for error messages.
func (s Series) limitForm() (LimitForm, string) {
	switch rate := s.Stat == SeriesRate; {
	case s.Unit == run.Nanoseconds && rate:
		return Percent, "a share of the time, as in 50%"
	case s.Unit == run.Nanoseconds:
		return Time, "a duration, as in 10ms"
	case s.Unit == run.Bytes && rate:
		return ByteRate, "a rate of bytes, as in 10MiB/s"
	case s.Unit == run.Bytes:
		return Size, "a size, as in 512MiB"
	case rate:
		return Rate, "a rate, as in 100/s"
	case s.Unit == run.Share:
		return Percent, "a share, as in 10%"
	}
	return Number, "a number, as in 100"
}

// parseSeriesLimit parses the remaining text as the limit of a series. For a Prometheus series, a bare number is in the
// series' own unit.
func (p *Parser) parseSeriesLimit(s Series) (Limit, error) {
	form, example := s.limitForm()
	from := p.Peek()
	if from.Text == "" {
		return Limit{}, p.UnexpectedWordError(from, example)
	}
	last := p.words[len(p.words)-1]
	p.next = len(p.words)
	text := strings.Join(strings.Fields(p.textFrom(from)), " ")
	forms := []LimitForm{form}
	if s.Stat != TimeToCatchUp {
		forms = append(forms, Ratio)
		example = example + ", or a multiple of the baseline"
	}
	if s.Source == run.PrometheusSource {
		forms = append(forms, Number)
	}
	for _, f := range forms {
		if l, err := parseLimit(f, text); err == nil {
			return l, nil
		}
	}
	return Limit{}, p.InvalidWordsError(from, last, fmt.Sprintf("%q is not a valid limit for %s; expected %s", text,
		s, example))
}

func parseNumber(text string) (float64, error) {
	if v, err := strconv.ParseFloat(text, 64); err == nil && !math.IsInf(v, 0) && !math.IsNaN(v) {
		return v, nil
	}
	n, err := quantity.ParseCount(text)
	return float64(n), err
}
