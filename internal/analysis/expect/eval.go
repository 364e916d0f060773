package expect

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// fewest is how many operations any statement about latency or throughput needs.
const fewest = 20

// Eval evaluates one expectation. The verdict is pass, fail or inconclusive, and Why explains it with the observed
// values. Text is the canonical form; the caller sets file and line.
func Eval(s Sentence, n Numbers) run.Expectation {
	out := run.Expectation{Text: s.String()}
	e := evaluation{s, n, &out}
	switch s.Check {
	case Linearizable:
		e.linearizable()
	case Durable:
		e.durable()
	case Recovery:
		e.recoveryClass()
	case Diagnosis:
		e.diagnosis()
	case Telemetry:
		e.telemetry()
	case Compare:
		e.compare()
	default:
		e.unclear(run.NotUnderstood, "invalid expectation")
	}
	return out
}

type evaluation struct {
	s   Sentence
	n   Numbers
	out *run.Expectation
}

func (e *evaluation) say(v run.Verdict, format string, a ...any) {
	e.out.Verdict = v
	e.out.Why = fmt.Sprintf(format, a...)
}

func (e *evaluation) unclear(r run.Reason, format string, a ...any) {
	e.say(run.Inconclusive, format, a...)
	e.out.Reason = r
}

func (e *evaluation) linearizable() {
	switch c := e.n.Consistency; {
	case c.Verdict == "illegal":
		texts := make([]string, 0, len(c.Violations))
		for _, v := range c.Violations {
			texts = append(texts, fmt.Sprintf("%s of %s", v.Label, v.Key))
		}
		e.say(run.Fail, "not linearizable: %s", first(texts, "see consistency"))
	case c.Verdict == run.NotChecked:
		e.unclear(run.NothingSeen, "%s", c.Why)
	case c.Verdict != "ok":
		e.unclear(run.Undecided, "the checker is undecided: %s", cmp.Or(c.Why, "it returned no result"))
	case c.Ops == 0:
		e.unclear(run.NothingSeen, "no operation was checked")
	default:
		e.say(run.Pass, "%d operations on %d keys", c.Ops, c.Keys)
	}
}

func (e *evaluation) durable() {
	switch d := e.n.Durability; {
	case d.Verdict == "lost":
		texts := make([]string, 0, len(d.Lost))
		for _, l := range d.Lost {
			texts = append(texts, l.Text)
		}
		e.say(run.Fail, "%d of %d acknowledged writes are lost: %s", len(d.Lost)+d.Unlisted, d.Acknowledged,
			first(texts, "see durability"))
	case d.Verdict == run.NotChecked:
		e.unclear(run.NothingSeen, "%s", d.Why)
	case d.Verdict != "ok":
		e.unclear(run.Undecided, "durability is unknown: %s", cmp.Or(d.Why, "the final reads got no response"))
	case d.Acknowledged == 0:
		e.unclear(run.NothingSeen, "no write was acknowledged")
	case d.Why != "":
		e.say(run.Pass, "of %d acknowledged writes, %s", d.Acknowledged, d.Why)
	default:
		e.say(run.Pass, "all %d acknowledged writes are present", d.Acknowledged)
	}
}

// verdict passes or fails.
func (e *evaluation) verdict(ok bool, format string, a ...any) {
	v := run.Fail
	if ok {
		v = run.Pass
	}
	e.say(v, format, a...)
}

// faults returns the faults that the sentence rests on.
func (e *evaluation) faults() (out []Fault) {
	if !e.s.NeedsFault() {
		return nil
	}
	name := e.s.Fault()
	for _, f := range e.n.Faults {
		if name == "" || f.Kind == name || plan.EntryID(f.ID) == name || f.Name == name {
			out = append(out, f)
		}
	}
	return out
}

// unproven says why the sentence cannot be judged whatever the numbers are: a
// fault that it rests on did not happen, was not seen to bite, or was never
// healed. It is empty if nothing stands in the way.
func (e *evaluation) unproven() (r run.Reason, why string) {
	faults := e.faults()
	if name := e.s.Fault(); name != "" && len(faults) == 0 {
		return run.FaultNotFired, fmt.Sprintf("there was no fault %s", name)
	}
	for _, f := range faults {
		switch {
		case !f.Fired:
			return run.FaultNotFired, fmt.Sprintf("%s %s was never injected%s", f.ID, f.Kind, because(f.Why))
		case f.Bit == run.BitNo:
			return run.FaultNotSeen, fmt.Sprintf("%s %s had no verified effect%s", f.ID, f.Kind, because(f.Why))
		case f.Bit != run.BitYes:
			return run.FaultUnmeasured, fmt.Sprintf("%s %s was not measured%s", f.ID, f.Kind, because(f.Why))
		case f.Healed == run.HealedNo && e.afterwards():
			return run.FaultNotHealed, fmt.Sprintf("%s %s was not verified as healed%s", f.ID, f.Kind, because(f.Why))
		}
	}
	if e.s.Period != (Period{InPhase, "fixed"}) {
		return "", ""
	}
	if len(e.n.Fixes) == 0 {
		return run.FixNotSeen, "there was no fix"
	}
	for _, f := range e.n.Fixes {
		switch f.TookHold {
		case run.BitYes:
		case run.BitNo:
			return run.FixNotSeen, fmt.Sprintf("%s %s did not take effect%s", f.ID, f.Kind, because(f.Why))
		default:
			return run.FixNotSeen, fmt.Sprintf("the effect of %s %s was not measured%s", f.ID, f.Kind, because(f.Why))
		}
	}
	return "", ""
}

// afterwards reports whether the sentence is about the time after faults.
func (e *evaluation) afterwards() bool {
	return e.s.Metric.Name == "time_to_recover" || e.s.Series.Stat == CatchUp || e.s.Period.Name == "recovery"
}

func because(why string) string {
	if why == "" || why == "it was never injected" {
		return ""
	}
	return ": " + why
}

func first(texts []string, none string) string {
	switch len(texts) {
	case 0:
		return none
	case 1:
		return texts[0]
	}
	return fmt.Sprintf("%s, and %d more", texts[0], len(texts)-1)
}

// phase returns the span of a phase; run is all but the warm-up.
func (e *evaluation) phase(name string) (Span, bool) {
	var all Span
	for _, p := range e.n.Phases {
		if p.Name == name {
			return Span{p.Start, p.End}, p.End > p.Start
		}
		if p.Name != "warmup" {
			if all.End == 0 {
				all.Start = p.Start
			}
			all.End = p.End
		}
	}
	return all, name == "run" && all.End > all.Start
}

// spans returns when the sentence counts, and that in words.
func (e *evaluation) spans() (spans []Span, words string) {
	if e.s.Period.Place == DuringFault {
		for _, f := range e.faults() {
			if end := e.end(f); end > f.Start {
				spans = append(spans, Span{f.Start, end})
			}
		}
		return Union(spans), e.s.Period.String()
	}
	name, words := e.s.Period.Name, e.s.Period.String()
	if name == "" && e.s.Check == Telemetry && len(e.n.Faults) == 0 {
		name = "run"
		words = "in run"
	} else if name == "" {
		name = "fault"
		words = "during faults"
	}
	if sp, ok := e.phase(name); ok {
		spans = []Span{sp}
	}
	return spans, words
}

// end is when a fault ended; the end of the run if it never did.
func (e *evaluation) end(f Fault) int64 {
	if f.End > f.Start {
		return f.End
	}
	sp, _ := e.phase("run")
	return sp.End
}

func (e *evaluation) compare() {
	if r, why := e.unproven(); why != "" {
		e.unclear(r, "%s", why)
		return
	}
	if e.s.Metric.Name == "time_to_recover" {
		e.recovery()
		return
	}
	spans, words := e.spans()
	if len(spans) == 0 {
		e.unclear(run.TooLittle, "the run has no such period (%s)", words)
		return
	}
	_, percentile := e.s.Metric.Quantile()
	switch {
	case e.n.Summaries && percentile:
		e.unclear(run.NoPercentiles, "%s is unknown: the load tool prints only the mean latency of each interval",
			e.s.Metric.Name)
	case e.n.Summaries && e.s.Metric.Name != "leader_changes" && total(spans) < e.n.Interval*19/10:
		e.unclear(run.NoPercentiles, "the load tool prints a summary every %s, too seldom for the %s %s",
			quantity.Time(e.n.Interval), quantity.Time(total(spans)), words)
	case e.s.Metric.isLatency():
		e.measured(e.latency(spans, words))
	case e.s.Metric.Name == "throughput":
		e.measured(e.throughput(spans, words))
	case e.s.Metric.Name == "leader_changes":
		v := float64(e.n.LeaderChanges(e.s.Metric.Shard, spans))
		e.judge(v, e.s.Limit.Value, "count", fmt.Sprintf("%v%s %s", plural(v, "leader change"), e.s.Metric.ofShard(), words))
	default:
		e.counted(spans, words)
	}
	for _, f := range e.faults() {
		if f.RoleMoved != "" && f.ID == plan.EntryID(f.ID) { // repetitions would make the line endless
			e.out.Why += fmt.Sprintf(" (%s: %s)", f.ID, f.RoleMoved)
		}
	}
}

// reference is the phase that other phases are compared with.
func (e *evaluation) reference() string { return cmp.Or(e.s.Reference(), "baseline") }

// A figure is a number with the words that show it; problem is why it is none.
type figure struct {
	v       float64
	show    string
	problem string
}

// latency measures a percentile or the mean over spans.
func (e *evaluation) latency(spans []Span, words string) (f, base figure) {
	m := e.s.Metric
	take := func(spans []Span, words string) figure {
		v, n := e.n.latency(m, spans)
		if need := m.needed(1); n < need {
			return figure{problem: fmt.Sprintf("only %s %s; %s needs %d", plural(float64(n), opWord(m.Op)+"operation")+m.ofShard(), words, m.Name, need)}
		}
		return figure{v: float64(v), show: fmt.Sprintf("%s %s (n=%d)", quantity.Time(v), words, n)}
	}
	f = take(spans, words)
	if sp, ok := e.phase(e.reference()); ok {
		base = take([]Span{sp}, "in "+e.reference())
	} else {
		base.problem = "the run has no " + e.reference()
	}
	return f, base
}

// needed returns how many operations a latency metric needs: for a percentile, enough to have beyond of them in its
// shorter tail.
func (m Metric) needed(beyond float64) int64 {
	q, ok := m.Quantile()
	if !ok || q == 1 {
		return fewest
	}
	return max(fewest, int64(math.Round(beyond/min(q, 1-q))))
}

// latency returns a latency metric over spans and the number of operations. Without [Numbers.Mean], a mean has none.
func (n Numbers) latency(m Metric, spans []Span) (ns, count int64) {
	if q, ok := m.Quantile(); ok {
		return n.Quantile(m.ops(), m.Service, q, spans)
	}
	if n.Mean == nil {
		return 0, 0
	}
	return n.Mean(m.ops(), m.Service, spans)
}

func opWord(op string) string {
	if op == "all" || op == "" {
		return ""
	}
	return op + " "
}

// throughput counts what came back ok within spans.
func (e *evaluation) throughput(spans []Span, words string) (f, base figure) {
	m := e.s.Metric
	take := func(spans []Span, words string) figure {
		length := e.length(spans)
		if length <= 0 {
			return figure{problem: "no measurable time " + words}
		}
		n := e.n.Completed(m.ops(), spans)
		rate := float64(n) / (float64(length) / 1e9)
		return figure{v: rate, show: fmt.Sprintf("%s/s %s (n=%d)", quantity.Digits(rate), words, n)}
	}
	f = take(spans, words)
	if due := e.n.Count(m.ops(), spans).All(); f.problem == "" && due < fewest && !e.n.Tool {
		f.problem = fmt.Sprintf("only %s due %s", plural(float64(due), opWord(m.Op)+"operation")+m.ofShard(), words)
	}
	sp, ok := e.phase(e.reference())
	if !ok {
		base.problem = "the run has no " + e.reference()
		return f, base
	}
	base = take([]Span{sp}, "in "+e.reference())
	if n := e.n.Completed(m.ops(), []Span{sp}); n < fewest && e.reference() == "baseline" { // a fault may leave nothing
		base.problem = fmt.Sprintf("only %s in baseline", plural(float64(n), opWord(m.Op)+"operation")+m.ofShard())
	}
	return f, base
}

func (e *evaluation) length(spans []Span) int64 {
	if e.n.Length != nil {
		return e.n.Length(spans)
	}
	return total(spans)
}

// measured compares a figure with a limit, of its own or of the baseline's.
func (e *evaluation) measured(f, base figure) {
	l := e.s.Limit
	name := e.s.Metric.String()
	if f.problem != "" {
		e.unclear(run.TooLittle, "%s", f.problem)
		return
	}
	switch l.Form {
	case Time:
		e.judge(f.v, float64(l.Time), "ns", name+" "+f.show)
		return
	case Rate:
		e.judge(f.v, l.Value, "per_s", name+" "+f.show)
		return
	}
	if base.problem != "" {
		e.unclear(run.TooLittle, "%s", base.problem)
		return
	}
	if base.v == 0 {
		e.unclear(run.TooLittle, "%s was 0 in %s: nothing to compare with", name, e.reference())
		return
	}
	scale := 1.0
	unit := "x"
	if l.Ratio.Percent {
		scale = 100
		unit = "%"
	}
	e.judge(f.v/base.v*scale, l.Ratio.Value, unit, fmt.Sprintf("%s %s vs %s", name, f.show, base.show))
}

// counted compares errors, unknown or fails.
func (e *evaluation) counted(spans []Span, words string) {
	m := e.s.Metric
	c := e.n.Count(m.ops(), spans)
	if c.All() == 0 {
		e.unclear(run.TooLittle, "no %soperation%s was due %s", opWord(m.Op), m.ofShard(), words)
		return
	}
	v := float64(c.Errors())
	what := "error"
	switch m.Name {
	case "unknown":
		v = float64(c.Unknown)
		what = "unknown outcome"
	case "fails":
		v = float64(c.Fail)
		what = "fail"
	}
	show := fmt.Sprintf("%s of %d operations%s %s", plural(v, what), c.All(), m.ofShard(), words)
	if m.Name == "errors" && c.Late > 0 {
		show += fmt.Sprintf(" (%d answered after the timeout)", c.Late)
	}
	if e.s.Limit.Form == Percent {
		e.judge(v/float64(c.All())*100, e.s.Limit.Value, "%", show)
		return
	}
	e.judge(v, e.s.Limit.Value, "count", show)
}

// recovery compares the slowest recovery of the sentence's faults.
func (e *evaluation) recovery() {
	limit := int64(e.s.Limit.Time)
	sp, _ := e.phase("run")
	if _, ok := e.phase("baseline"); !ok {
		e.unclear(run.TooLittle, "the run has no baseline to measure recovery against")
		return
	}
	var slowest Fault
	for _, f := range e.faults() {
		if f.Recovery < 0 {
			left := max(0, sp.End-e.end(f))
			if left < limit {
				e.unclear(run.TooLittle, "%s had not recovered when the run ended %s after the heal; the limit is %s",
					f.ID, quantity.Time(left), quantity.Duration(e.s.Limit.Time))
				return
			}
			e.verdict(e.s.Cmp[0] == '>', "%s had not recovered when the run ended %s after the heal, limit %s %s",
				f.ID, quantity.Time(left), e.s.Cmp, quantity.Duration(e.s.Limit.Time))
			e.out.Limit = new(float64(limit))
			e.out.Unit = "ns"
			return
		}
		if slowest.ID == "" || f.Recovery > slowest.Recovery {
			slowest = f
		}
	}
	after := "immediately after the heal"
	if slowest.Recovery > 0 {
		after = quantity.Time(slowest.Recovery) + " after the heal"
	}
	e.judge(float64(slowest.Recovery), float64(limit), "ns", fmt.Sprintf("%s: back to baseline %s", slowest.ID, after))
}

func (e *evaluation) holds(observed, limit float64) bool {
	switch e.s.Cmp {
	case "<":
		return observed < limit
	case "<=":
		return observed <= limit
	case ">":
		return observed > limit
	case ">=":
		return observed >= limit
	}
	return observed == limit
}

// judge compares, and says both numbers.
func (e *evaluation) judge(observed, limit float64, unit, show string) {
	e.out.Observed = new(observed)
	e.out.Limit = new(limit)
	e.out.Unit = unit
	switch unit {
	case "x":
		show += fmt.Sprintf(": %sx, limit %s %sx", quantity.Digits(observed), e.s.Cmp, number(limit))
	case "%":
		show += fmt.Sprintf(": %s %%, limit %s %s %%", quantity.Digits(observed), e.s.Cmp, number(limit))
	case "ns":
		show += fmt.Sprintf(", limit %s %s", e.s.Cmp, quantity.Duration(time.Duration(limit)))
	case "bytes", "bytes_per_s":
		show += fmt.Sprintf(", limit %s %s", e.s.Cmp, Show(limit, unit))
	case "per_s":
		show += fmt.Sprintf(", limit %s %s/s", e.s.Cmp, number(limit))
	default:
		show += fmt.Sprintf(", limit %s %s", e.s.Cmp, number(limit))
	}
	e.verdict(e.holds(observed, limit), "%s", show)
}

func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

func plural(n float64, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return number(n) + " " + what + "s"
}
