package metric

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"brownout/internal/nearest"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Fsync is the name of the series of the nodes' fsync latencies, which telemetry records as a histogram.
const Fsync = "fsync"

// A Series is the part of a query that selects telemetry: a statistic, a time series and nodes, as in "max(lag) of n1".
type Series struct {
	Stat   string // a percentile, max, mean, min, last, rate, increase or time_to_catch_up
	Text   string // the series as written
	Source string // the telemetry source, as in [run.Sample]
	Name   string // name of the series in the samples; a Prometheus series may include labels
	Nodes  string // node selector; "" for all nodes
	After  string // for time_to_catch_up, the kind, id or name of the fault; "" for all faults

	Unit    run.Unit
	Scale   float64 // factor that converts a sampled value to Unit
	Counter bool    // whether the series is known to be cumulative
}

func (s Series) String() string {
	switch {
	case s.Stat == TimeToCatchUp && s.Nodes == "":
		return s.Stat + "(" + s.After + ")"
	case s.Stat == TimeToCatchUp && s.After != "":
		return s.Stat + "(" + s.Nodes + ") after " + s.After
	case s.Stat == TimeToCatchUp:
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

// SeriesNames returns the names of the built-in telemetry series.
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

// findBuiltinSeries returns the built-in series that a word can refer to. The word may omit the source prefix and the
// unit suffix.
func findBuiltinSeries(word string) (found []run.Metric) {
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
			if m, ok := run.LookupMetric(source, name+suffix); ok && !strings.Contains(name, "#") {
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

var prometheusNamePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z_:][a-zA-Z0-9_:]*$`) })

// isTelemetryQuery reports whether the text is a query on telemetry rather than on operations. If an operation of the
// load and a series have the same name, the name means the operation, and the series needs its source prefix, as in
// replication.lag.
func (p *Parser) isTelemetryQuery() bool {
	stat := canonicalName(p.Peek().Text)
	if stat == TimeToCatchUp || slices.Contains(seriesOnlyStatistics, stat) {
		return true
	}
	if !(Metric{Name: stat}).IsLatency() || stat == TrimmedMean || len(p.words) < 3 || p.words[1].Text != "(" {
		return false
	}
	name := p.words[2].Text
	if p.lookupOpName(name) != "" {
		return false
	}
	// If the name resembles that of an operation, treat it as a series only if it is a valid series name. For example,
	// the error for "write" should suggest put, not write_bytes.
	if nearest.BestMatch(name, slices.Concat(p.ops, builtinOps())) != "" {
		lookahead := *p
		lookahead.next = 2
		return lookahead.parseSeriesName(&Series{Stat: stat}) == nil
	}
	return strings.ContainsAny(name, "_:.{") || findBuiltinSeries(name) != nil || name == SeriesRate ||
		nearest.BestMatch(name, append(SeriesNames(), "memory")) != ""
}

// parseTelemetry parses a statistic of a series:
//
//	telemetry = stat "(" series [nodes] ")" [nodes]
//	          | "time_to_catch_up" "(" ( selector | fault ) ")" [ "after" fault ].
//	nodes     = ( "of" | "on" ) selector.
func (p *Parser) parseTelemetry() (s Series, err error) {
	s = Series{Stat: canonicalName(p.Take().Text), Scale: 1}
	if w := p.Peek(); !p.Accept("(") {
		return s, p.UnexpectedWordError(w, "( and a series, as in max(lag), or a node, as in time_to_catch_up(n3)")
	}
	if s.Stat == TimeToCatchUp {
		err = p.parseCatchUp(&s)
	} else {
		err = p.parseSeriesArgument(&s)
	}
	return s, err
}

func (p *Parser) parseCatchUp(s *Series) (err error) {
	s.Source = run.ReplicationSource
	s.Unit = run.Nanoseconds
	if w := p.Peek().Text; isEntryID(w) || slices.Contains(faultAndActionKinds(), w) {
		s.After = p.Take().Text
	} else if s.Nodes, err = p.parseSelector(); err != nil {
		return err
	}
	if w := p.Peek(); !p.Accept(")") {
		return p.UnexpectedWordError(w, ")")
	}
	if s.After == "" && p.Accept("after") {
		s.After, err = p.parseFault()
	}
	if w := p.Peek(); err == nil && p.Accept("during", "in") {
		return p.InvalidWordsError(w, w, "time_to_catch_up counts from the heal; it takes no period, only after f1")
	}
	return err
}

func (p *Parser) parseSeriesArgument(s *Series) (err error) {
	if err = p.parseSeriesName(s); err != nil {
		return err
	}
	if p.Accept("of", "on") {
		if s.Nodes, err = p.parseSelector(); err != nil {
			return err
		}
	}
	if w := p.Peek(); !p.Accept(")") {
		return p.UnexpectedWordError(w, ")")
	}
	if s.Nodes == "" && p.Accept("of", "on") {
		s.Nodes, err = p.parseSelector()
	}
	return err
}

// parseSelector parses a node selector, which consists of words and commas. [Query.Check] validates it later, when the
// nodes are known.
func (p *Parser) parseSelector() (string, error) {
	var words []string
	ends := []string{"after", "in", "during"}
	for w := p.Peek().Text; w == "," || (isEntryName(w) && !slices.Contains(ends, w)); w = p.Peek().Text {
		words = append(words, p.Take().Text)
	}
	if words == nil {
		return "", p.UnexpectedWordError(p.Peek(), "nodes, as in n3, leader or followers")
	}
	return strings.ReplaceAll(strings.Join(words, " "), " , ", ","), nil
}

func (p *Parser) parseSeriesName(s *Series) error {
	w := p.Take()
	s.Text = w.Text
	_, percentile := s.Quantile()
	extreme := s.Stat == Max || s.Stat == Min
	needsGauge := (percentile && !extreme) || s.Stat == Mean
	change := s.Stat == SeriesRate || s.Stat == Increase
	switch builtin := findBuiltinSeries(w.Text); {
	case w.Text == Fsync && (change || s.Stat == Last):
		return p.InvalidWordsError(w, w,
			"fsync is a latency; for the number of fsyncs, write "+s.Stat+"(device.fsync_count)")
	case w.Text == Fsync:
		s.Source = run.DeviceSource
		s.Name = Fsync
		s.Unit = run.Nanoseconds
	case w.Text == SeriesRate:
		return p.InvalidWordsError(w, w, "statistics cannot be nested; write rate(SERIES) with a period")
	case builtin == nil && p.lookupOpName(w.Text) != "":
		return p.InvalidWordsError(w, w,
			fmt.Sprintf("%s applies to telemetry; for an operation, write throughput(%s) or a "+
				"percentile such as p50(%[2]s)", s.Stat, w.Text))
	case len(builtin) > 1:
		var names []string
		for _, m := range builtin {
			name := m.Source + "." + m.Name
			if m.Kind == run.Counter && needsGauge {
				name = "rate(" + name + ")"
			}
			names = append(names, name)
		}
		return p.InvalidWordsError(w, w,
			fmt.Sprintf("several sources have %s; write %s", w.Text, quantity.List(names, "or")))
	case len(builtin) == 1:
		s.Source = builtin[0].Source
		s.Name = builtin[0].Name
		s.Unit = builtin[0].Unit
		s.Counter = builtin[0].Kind == run.Counter
		if s.Counter && needsGauge {
			return p.InvalidWordsError(w, w,
				fmt.Sprintf("%s is a counter; write rate(%[1]s) or increase(%[1]s)", w.Text))
		}
	default:
		return p.parsePrometheusName(s, w)
	}
	return nil
}

// parsePrometheusName parses the name of a Prometheus series. By convention, the name's suffix gives the unit.
func (p *Parser) parsePrometheusName(s *Series, w Word) error {
	if w.Text != "" {
		s.Text = string([]rune(p.text)[w.start:w.end]) // preserve the original letter case
	}
	name, qualified := strings.CutPrefix(s.Text, run.PrometheusSource+".")
	metric, _, ok := run.ParseSeries(name)
	if !prometheusNamePattern().MatchString(metric) || (!qualified && !strings.ContainsAny(name, "_:{")) {
		return p.UnexpectedWordError(w, "a telemetry series, such as fsync, lag or memory_bytes",
			append(SeriesNames(), "memory")...)
	}
	if !ok {
		return p.InvalidWordsError(w, w, `invalid labels; write them as {code="200",method!="GET"}`)
	}
	s.Source = run.PrometheusSource
	s.Name = name
	s.Unit = run.Count
	s.Counter = s.Stat == SeriesRate || s.Stat == Increase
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

// scaleAndUnit returns the factor that converts a [SeriesValue] to the unit of the series' limit, and the name of that
// unit in a result.
func (s Series) scaleAndUnit() (scale float64, unit string) {
	switch form, _ := s.limitForm(); {
	case form == Percent && s.Unit == run.Nanoseconds:
		return 1e-7, "%"
	case form == Percent:
		return 100, "%"
	default:
		units := map[LimitForm]string{
			Time: "ns", Size: "bytes", ByteRate: "bytes_per_s", Rate: "per_s",
			Number: "count",
		}
		return 1, units[form]
	}
}

// IsOfDisk reports whether the series describes a node's file operations, which only slowfs measures for every store.
func (s Series) IsOfDisk() bool { return s.Source == run.DiskSource || s.Source == run.DeviceSource }
