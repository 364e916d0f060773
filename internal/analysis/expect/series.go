package expect

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/internal/history"
	"brownout/internal/nearest"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Telemetry is the check of a statistic of a telemetry series.
const Telemetry Check = "telemetry"

// Statistics of a series, beside percentiles, max and [Mean].
const (
	Min      = "min"
	Last     = "last"
	RateOf   = "rate"
	Increase = "increase"
	CatchUp  = "time_to_catch_up"
)

// Fsync names the latencies of the nodes' fsyncs, which telemetry has as a histogram.
const Fsync = "fsync"

// Forms of a limit that only a series has.
const (
	Size     Form = "size"      // 1GiB
	ByteRate Form = "byte rate" // 10MiB/s
	Number   Form = "number"    // 0.5
)

var statistics = []string{Min, Last, RateOf, Increase}

// A Series is a statistic of a telemetry series.
type Series struct {
	Stat   string // a percentile, max, mean, min, last, rate, increase or time_to_catch_up
	Text   string // the series as written
	Source string // as in [run.Sample]
	Name   string // in the samples; a scraped series may have labels
	Nodes  string // selector; "" for all nodes
	After  string // fault kind, id or name, for time_to_catch_up; "" for all

	Unit    run.Unit
	Scale   float64 // converts a value in the samples to Unit
	Counter bool    // known to be cumulative
}

func (s Series) String() string {
	switch {
	case s.Stat == CatchUp && s.Nodes == "":
		return s.Stat + "(" + s.After + ")"
	case s.Stat == CatchUp && s.After != "":
		return s.Stat + "(" + s.Nodes + ") after " + s.After
	case s.Stat == CatchUp:
		return s.Stat + "(" + s.Nodes + ")"
	case s.Nodes != "":
		return s.Stat + "(" + s.Text + ") of " + s.Nodes
	}
	return s.Stat + "(" + s.Text + ")"
}

// Quantile returns the statistic's quantile, from 0 to 1; ok is false unless it is a percentile, max or min.
func (s Series) Quantile() (q float64, ok bool) {
	if s.Stat == Min {
		return 0, true
	}
	return Metric{Name: s.Stat}.Quantile()
}

// SeriesNames returns the names of brownout's own series.
func SeriesNames() []string { return slices.Clone(seriesNames()) }

var seriesNames = sync.OnceValue(func() []string {
	names := []string{Fsync}
	for _, m := range run.AllMetrics() {
		for _, name := range m.Names() {
			name = strings.ReplaceAll(name, "#", "1")
			names = append(names, name, m.Source+"."+name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
})

// ownSeries returns the series of brownout that a word can mean. The source and the unit may be left out.
func ownSeries(word string) (found []run.Metric) {
	source, name, qualified := strings.Cut(word, ".")
	if !qualified {
		name = word
	}
	var sources []string
	for _, m := range run.AllMetrics() {
		if !slices.Contains(sources, m.Source) && (!qualified || m.Source == source) {
			sources = append(sources, m.Source)
		}
	}
	for _, suffix := range []string{"", "_ns", "_bytes"} {
		for _, source := range sources {
			if m, ok := run.MetricNamed(source, name+suffix); ok && !strings.Contains(name, "#") {
				m.Name = name + suffix
				found = append(found, m)
			}
		}
		if found != nil {
			break
		}
	}
	return found
}

var scrapedName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z_:][a-zA-Z0-9_:]*$`) })

// aboutSeries reports whether the sentence ahead is about telemetry, and not about operations.
func (p *parser) aboutSeries() bool {
	stat := canonical(p.peek().text)
	if stat == CatchUp || slices.Contains(statistics, stat) {
		return true
	}
	if !(Metric{Name: stat}).isLatency() || len(p.words) < 3 || p.words[1].text != "(" {
		return false
	}
	name := p.words[2].text
	if slices.Contains(ops(), name) || name == string(history.ToolRequest) {
		return false
	}
	return name == Fsync || strings.ContainsAny(name, "_:.{") || ownSeries(name) != nil || name == RateOf ||
		nearest.Word(name, ops()) == "" && nearest.Word(name, append(SeriesNames(), "memory")) != ""
}

// telemetry = stat "(" series [nodes] ")" [nodes] [period] cmp limit
// | "time_to_catch_up" "(" ( selector | fault ) ")" [ "after" fault ] cmp limit.
// nodes = ( "of" | "on" ) selector.
func (p *parser) telemetry() (s Sentence, err error) {
	s = Sentence{Check: Telemetry, Series: Series{Stat: canonical(p.take().text), Scale: 1}}
	if w := p.peek(); !p.accept("(") {
		return s, p.wrong(w, "( and a series, as in max(lag), or a node, as in time_to_catch_up(n3)")
	}
	if s.Series.Stat == CatchUp {
		err = p.catchUp(&s.Series)
	} else if err = p.series(&s.Series); err == nil {
		s.Period, err = p.period(compares...)
	}
	if err != nil {
		return s, err
	}
	if s.Cmp, err = p.comparison(); err != nil {
		return s, err
	}
	s.Limit, err = p.seriesLimit(s.Series)
	return s, err
}

func (p *parser) catchUp(s *Series) (err error) {
	s.Source = run.ReplicationSource
	s.Unit = run.Nanoseconds
	if w := p.peek().text; isFault(w) || slices.Contains(kinds(), w) {
		s.After = p.take().text
	} else if s.Nodes, err = p.selector(); err != nil {
		return err
	}
	if w := p.peek(); !p.accept(")") {
		return p.wrong(w, ")")
	}
	if s.After == "" && p.accept("after") {
		s.After, err = p.fault()
	}
	if w := p.peek(); err == nil && p.accept("during", "in") {
		return p.invalid(w, w, "time_to_catch_up counts from the heal; it takes no period, only after f1")
	}
	return err
}

func (p *parser) series(s *Series) (err error) {
	if err = p.seriesName(s); err != nil {
		return err
	}
	if p.accept("of", "on") {
		if s.Nodes, err = p.selector(); err != nil {
			return err
		}
	}
	if w := p.peek(); !p.accept(")") {
		return p.wrong(w, ")")
	}
	if s.Nodes == "" && p.accept("of", "on") {
		s.Nodes, err = p.selector()
	}
	return err
}

// selector reads terms and commas. The scenario validates them, because it knows the nodes.
func (p *parser) selector() (string, error) {
	var words []string
	ends := []string{"after", "in", "during"}
	for w := p.peek().text; w == "," || isName(w) && !slices.Contains(ends, w); w = p.peek().text {
		words = append(words, p.take().text)
	}
	if words == nil {
		return "", p.wrong(p.peek(), "nodes, as in n3, leader or followers")
	}
	return strings.ReplaceAll(strings.Join(words, " "), " , ", ","), nil
}

func (p *parser) seriesName(s *Series) error {
	w := p.take()
	s.Text = w.text
	_, percentile := s.Quantile()
	extreme := s.Stat == "max" || s.Stat == Min
	change := s.Stat == RateOf || s.Stat == Increase
	switch own := ownSeries(w.text); {
	case w.text == Fsync && (change || s.Stat == Last):
		return p.invalid(w, w, "fsync is a latency; for the number of fsyncs, write "+s.Stat+"(device.fsync_count)")
	case w.text == Fsync:
		s.Source = run.DeviceSource
		s.Name = Fsync
		s.Unit = run.Nanoseconds
	case w.text == RateOf:
		return p.invalid(w, w, "statistics cannot be nested; write rate(SERIES) with a period")
	case len(own) > 1:
		var names []string
		for _, m := range own {
			names = append(names, m.Source+"."+m.Name)
		}
		return p.invalid(w, w, fmt.Sprintf("several sources have %s; write %s", w.text, oneOf(names)))
	case len(own) == 1:
		s.Source = own[0].Source
		s.Name = own[0].Name
		s.Unit = own[0].Unit
		s.Counter = own[0].Kind == run.Counter
		if s.Counter && (percentile && !extreme || s.Stat == Mean) {
			return p.invalid(w, w, fmt.Sprintf("%s is a counter; write rate(%[1]s) or increase(%[1]s)", w.text))
		}
	default:
		return p.scraped(s, w)
	}
	return nil
}

// scraped reads the name of a Prometheus series, whose suffix gives its unit by convention.
func (p *parser) scraped(s *Series, w word) error {
	if w.text != "" {
		s.Text = string([]rune(p.text)[w.start:w.end]) // in its own letter case
	}
	name, qualified := strings.CutPrefix(s.Text, run.PrometheusSource+".")
	metric, _, ok := run.ParseSeries(name)
	if !scrapedName().MatchString(metric) || !qualified && !strings.ContainsAny(name, "_:{") {
		return p.wrong(w, "a telemetry series, such as fsync, lag or memory_bytes", append(SeriesNames(), "memory")...)
	}
	if !ok {
		return p.invalid(w, w, `invalid labels; write them as {code="200",method!="GET"}`)
	}
	s.Source = run.PrometheusSource
	s.Name = name
	s.Unit = run.Count
	s.Counter = s.Stat == RateOf || s.Stat == Increase
	metric = strings.TrimSuffix(strings.TrimSuffix(metric, "_total"), "_sum")
	if !s.Counter {
		metric = strings.TrimSuffix(metric, "_bucket")
	}
	switch suffix := metric[strings.LastIndexByte(metric, '_')+1:]; suffix {
	case "bytes":
		s.Unit = run.Bytes
	case "ratio":
		s.Unit = run.Share
	default:
		scales := map[string]float64{
			"seconds": 1e9, "milliseconds": 1e6, "ms": 1e6, "microseconds": 1e3, "nanoseconds": 1,
		}
		if scale := scales[suffix]; scale > 0 {
			s.Unit = run.Nanoseconds
			s.Scale = scale
		}
	}
	return nil
}

// form returns how the statistic's limit is written, and an example.
func (s Series) form() (Form, string) {
	switch rate := s.Stat == RateOf; {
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

// seriesLimit reads the rest of the sentence. A bare number is in the unit of a scraped series.
func (p *parser) seriesLimit(s Series) (Limit, error) {
	form, example := s.form()
	from := p.peek()
	if from.text == "" {
		return Limit{}, p.wrong(from, example)
	}
	last := p.words[len(p.words)-1]
	p.next = len(p.words)
	text := strings.Join(strings.Fields(p.textFrom(from)), " ")
	forms := []Form{form}
	if s.Stat != CatchUp {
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
	return Limit{}, p.invalid(from, last, fmt.Sprintf("%q is not a valid limit for %s; expected %s", text, s, example))
}

func parseNumber(text string) (float64, error) {
	if v, err := strconv.ParseFloat(text, 64); err == nil && !math.IsInf(v, 0) && !math.IsNaN(v) {
		return v, nil
	}
	n, err := quantity.ParseCount(text)
	return float64(n), err
}

// labelsEnd returns the index after the labels that open at runes[i], or the end of runes.
func labelsEnd(runes []rune, i int) int {
	for quoted := false; i < len(runes); i++ {
		switch r := runes[i]; {
		case r == '\\' && quoted:
			i++
		case r == '"':
			quoted = !quoted
		case r == '}' && !quoted:
			return i + 1
		}
	}
	return len(runes)
}
