package html

import (
	"fmt"
	"html/template"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A view is the data of the page template.
type view struct {
	Policy         string
	Style, Program template.HTML
	Data           string
	Gaps           []Gap

	run.Result
	Manifest run.Manifest
	Started  string
	Headline string
	Notes    []string
	Cause    string
	Next     string
	Expected []expected
	Met      int
	Broken   []faultView

	Charted   bool // the history has operations to draw
	Measured  bool // the result has their numbers
	Worst     *run.SlowTime
	Others    []run.SlowTime
	Conflicts []Conflict
	Outages   []Outage
	Spreads   []string // of the charts that there are
	Rows      []Row
	Quiet     []string
	Unknown   []string
	Leaders   []string
	Stages    []string
	Legend    []category
	Journeys  []Journey
	Trust     []Fact
	Limits    []string
	File      string // the scenario's
	Repaired  []Fact
}

// funcs are the template's functions.
var funcs = template.FuncMap{
	"mark":     mark,
	"word":     text.Word,
	"injected": text.Injected,
	"where":    text.Where,
	"time":     quantity.Time,
	"at":       quantity.At,
	"join":     func(s []string) string { return strings.Join(s, ", ") },
	"upper":    func(v run.Verdict) string { return strings.ToUpper(string(v)) },
	"length":   func(f run.Fault) string { return quantity.Time(f.End - f.Start) },
	"value":    func(v *float64, unit string) string { return text.Quantity(*v, unit) },
	"quantity": signalWords,
	"percent":  func(v float64) string { return quantity.Digits(100*v) + " %" },
}

// signalWords prints a number of the diagnosis.
func signalWords(v float64, unit string) string {
	if unit == "share" {
		return quantity.Digits(100*v) + " %"
	}
	return text.Quantity(v, unit)
}

// mark is the sign beside a word, so that nothing is said by colour alone.
func mark(word any) string { return text.Mark(fmt.Sprint(word)) }

// A part of the page is made beside others. What it reads may be damaged in ways that nobody
// thought of: then the page lacks this part, and not more.
type part struct {
	lacks string
	make  func() error
	err   error
}

func (p *part) run() {
	defer func() {
		if what := recover(); what != nil {
			p.err = fmt.Errorf("unexpected data in the run's files: %v", what)
		}
	}()
	p.err = p.make()
}

func (r *record) together(parts ...*part) {
	var all sync.WaitGroup
	for _, p := range parts {
		all.Go(p.run)
	}
	all.Wait()
	for _, p := range parts {
		r.gaps.add(p.lacks, p.err)
	}
}

// clients is what the history says, counted in one pass.
type clients struct {
	line          *timeline
	distribution  *distribution
	reads, writes availability
}

func (c *clients) add(op *history.Op) {
	c.line.add(op)
	c.distribution.add(op)
	if op.Kind == history.Get {
		c.reads.add(op)
	} else {
		c.writes.add(op)
	}
}

// view reads the rest of the run and says all there is to say.
func (r *record) view() (*view, Charts) {
	res := text.Checked(r.result)
	res.FailedNodes = r.failedNodes()
	v := &view{
		Result: res, Manifest: r.manifest, Started: started(r.manifest), Headline: headline(res), Cause: cause(res.Verdict, res.Diagnosis), Next: text.Next(res),
		Repaired: repaired(res), Trust: trust(res), Limits: limits(r.manifest, res), Leaders: r.terms(),
		Notes: text.Notes(res), Measured: text.Measured(res),
	}
	v.Worst, v.Others = worstOf(res.Diagnosis.Slow, res.Diagnosis.Text)
	for _, e := range res.Expectations {
		if e.Verdict == run.Pass {
			v.Met++
		}
		v.Expected = append(v.Expected, expected{e, gaugeOf(e), guarantees[e.Text]})
	}
	for _, f := range res.Faults {
		v.Broken = append(v.Broken, newFaultView(f))
	}
	c := clients{line: newTimeline(), distribution: newDistribution(res.Phases), reads: availability{what: "read"}, writes: availability{what: "write"}}
	end := int64(0)
	for _, p := range res.Phases {
		end = max(end, p.End)
	}
	met := &part{lacks: "some or all client operations", make: func() error { return eachOp(r.fsys, c.add) }}
	if end == 0 { // only the operations tell how long the run was
		r.together(met)
		met = &part{make: func() error { return nil }}
		end = int64(len(c.line.slices)) * c.line.width
	}
	var nodes *tracks
	var ways *journeys
	r.together(met,
		&part{lacks: "some or all node metrics", make: func() (err error) {
			if end > 0 { // otherwise the run has no time to chart
				nodes, err = readTracks(r.fsys, end)
			}
			return err
		}},
		&part{lacks: "the latency breakdown", make: func() (err error) { ways, err = readJourneys(r.fsys, end, res.Phases); return err }},
		&part{lacks: "the timeline of the violation", make: func() (err error) { v.Conflicts, err = conflicts(res); return err }},
	)
	c.line.finish()
	v.Charted = len(c.line.slices) > 0
	v.Outages = slices.Concat(c.writes.outages(), c.reads.outages())
	data := Charts{End: seconds(end), Phases: []Band{}, Faults: []Band{}, Marks: append([]Mark{}, r.marks()...), Charts: clientCharts(res, c.line)} // no list is null
	data.Marks = slices.DeleteFunc(data.Marks, func(m Mark) bool { return m.At > data.End })
	for _, p := range res.Phases {
		data.Phases = append(data.Phases, Band{seconds(p.Start), seconds(p.End), p.Name})
	}
	for _, f := range res.Faults {
		if f.End > f.Start {
			data.Faults = append(data.Faults, Band{seconds(f.Start), seconds(f.End), strings.TrimSpace(f.Kind + " " + strings.Join(f.Nodes, ", "))})
		}
	}
	for _, chart := range c.distribution.charts() {
		v.Spreads = append(v.Spreads, chart.ID)
		data.Charts = append(data.Charts, chart)
	}
	if nodes != nil {
		var charts []Chart
		v.Rows, charts, v.Quiet, v.Unknown = nodes.rows()
		data.Charts = append(data.Charts, charts...)
	}
	if ways != nil {
		v.Legend, v.Journeys = ways.legend, ways.told
		for _, chart := range ways.charts {
			v.Stages = append(v.Stages, chart.ID)
			data.Charts = append(data.Charts, chart)
		}
	}
	if text, err := readScenario(r.fsys); err == nil {
		v.File = text
	}
	v.Gaps = r.gaps
	return v, data
}

// started is when a run began, to the second.
func started(m run.Manifest) string {
	t, err := time.Parse(time.RFC3339Nano, m.Started)
	if err != nil {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}
