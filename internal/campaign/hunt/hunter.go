package hunt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// A Testbed runs cases.
type Testbed interface {
	// Source returns the scenario of a case with more overrides.
	Source(c Case, more ...string) ([]byte, error)
	// Run is safe for concurrent use. A result without a verdict has only Why; an error ends the hunt.
	Run(ctx context.Context, r Round) (run.Result, error)
}

// A Round is one run that a hunt requests.
type Round struct {
	Case
	Seed        uint64
	Dir         string
	Label       string          // label of the progress line; "" hides it
	Again       bool            // whether the run reproduces a finding
	Checkpoints []time.Duration // times at which the store must have recovered, with equal replicas
}

// Options holds a hunt's limits and output directory.
type Options struct {
	Dir     string        // output directory
	For     time.Duration // time limit, not counting reproducing and shrinking
	Collect bool          // whether to continue after a violation
	Shrink  time.Duration // time limit for shrinking each finding; 0 disables shrinking
	Tries   int           // number of runs that measure a failure rate
	Jobs    int           // number of parallel runs while reproducing and shrinking
}

// A Hunter searches for plans that violate a guarantee.
type Hunter struct {
	Options
	Testbed   Testbed
	Generator *Generator
	Like      Case   // node count, rate and recovery timeout of all runs
	From      string // the scenario's directory, the base of its relative paths
	Vary      string // target kind, if its settings vary between runs; see [Variant]
	Log       func(after time.Duration, line string)

	began  time.Time
	tally  *Tally
	report Report
}

const (
	// plansPerRun is how many plans a cluster lives for. What it has recorded is judged as a whole.
	plansPerRun = 11
	// maxUnjudged runs in a row end a hunt: the next would end alike.
	maxUnjudged = 3
)

func errUnjudged(why string) error {
	return fmt.Errorf("%d consecutive runs were inconclusive; the last: %s", maxUnjudged, why)
}

// First returns the case of the first run.
func (h *Hunter) First() Case { return h.session(0, h.For, Coverage{}).Case }

// session draws the plans of a run that has so much time.
func (h *Hunter) session(number int, left time.Duration, played Coverage) Session {
	settings, outOfReach := Variant(h.Vary, number)
	like := h.Like
	like.Settings = settings
	plans := h.Generator.Draw(number, plansPerRun, played, outOfReach...)
	s := NewSession(like, plans)
	for len(plans) > 1 && s.Length() > left {
		plans = plans[:len(plans)-1]
		s = NewSession(like, plans)
	}
	return s
}

// Run injects plans until the time limit or a violation. The report is valid even after an error.
func (h *Hunter) Run(ctx context.Context) (Report, error) {
	h.began, h.tally = time.Now(), NewTally()
	h.report = Report{Seed: h.Generator.Seed, Found: []Finding{}, Stuck: []Stuck{}, Unjudged: []Unjudged{}}
	err := h.search(ctx)
	if err != nil {
		h.report.Stopped = err.Error()
	}
	h.save()
	return h.report, err
}

func (h *Hunter) search(ctx context.Context) error {
	unjudged := 0 // in a row
	for n := 0; ctx.Err() == nil && (h.Collect || len(h.report.Found) == 0); n++ {
		left := h.For - time.Since(h.began)
		s := h.session(n, left, h.tally.Played)
		if n > 0 && s.Length() > left {
			return nil
		}
		r := Round{
			Case: s.Case, Seed: h.Generator.Seed + uint64(n), Checkpoints: s.checkpoints(),
			Dir: filepath.Join(h.Dir, fmt.Sprintf("run-%d", n+1)), Label: fmt.Sprintf("run %d", n+1),
		}
		o, err := h.play(ctx, r)
		if err != nil {
			return err
		}
		if ctx.Err() != nil && o.Broken == "" {
			return os.RemoveAll(r.Dir)
		}
		if err := h.take(ctx, s, r, o); err != nil {
			return err
		}
		h.save()
		if o.known() {
			unjudged = 0
		} else if unjudged++; unjudged == maxUnjudged {
			return errUnjudged(o.Why)
		}
	}
	return nil
}

// played is a round that is over.
type played struct {
	Outcome
	events []run.Event
}

func (h *Hunter) play(ctx context.Context, r Round) (played, error) {
	res, err := h.Testbed.Run(ctx, r)
	if err != nil || res.Verdict == "" {
		return played{Outcome: Outcome{Why: res.Why}}, err
	}
	events, err := run.ReadEvents(os.DirFS(r.Dir))
	return played{r.OutcomeOf(res, events), events}, err
}

// take adds a run to the report. Only the record of one that kept all promises is removed.
func (h *Hunter) take(ctx context.Context, s Session, r Round, o played) error {
	h.report.Runs++
	if !o.known() {
		h.report.Unjudged = append(h.report.Unjudged, Unjudged{Run: r.Dir, Why: o.Why})
		h.logf("%s: inconclusive: %s; saved in %s", r.Label, o.Why, r.Dir)
		return nil
	}
	s.Plans = s.Until(o.At) // the store was broken for those that followed
	if err := h.tally.Add(s, os.DirFS(r.Dir)); err != nil {
		return err
	}
	s = s.AsPlayed(o.events, o.At)
	survivable := len(s.Plans) == 0 || s.Plans[len(s.Plans)-1].Survivable
	switch {
	case o.Kept:
		h.sum()
		h.logf("%s: no violation in %d plans (%d in total); %s",
			r.Label, len(s.Plans), h.tally.Plans, h.report.progress())
		if o.EndedEarly != "" {
			h.logf("%s: ended early: %s", r.Label, o.EndedEarly)
		}
		return os.RemoveAll(r.Dir)
	case o.Stuck, o.Broken == Liveness && !survivable:
		return h.stuck(s, Stuck{Run: r.Dir, Why: o.Why, Survivable: survivable}, r.Seed)
	}
	return h.recordFinding(ctx, s,
		Finding{Property: o.Broken, Kind: o.Kind, Why: o.Why, Run: r.Dir, Guarantee: o.Guarantee})
}

// stuck writes the last plan of a store that did not come back as a scenario.
func (h *Hunter) stuck(s Session, st Stuck, seed uint64) (err error) {
	name := fmt.Sprintf("stuck-%d", len(h.report.Stuck)+1)
	st.File, err = h.write(s.last(1), name, seed,
		"The last plan of a hunt before the store failed to recover. It was not reproduced.")
	h.report.Stuck = append(h.report.Stuck, st)
	h.logf("the store did not recover: %s; logs: %s, plan: %s; continuing with a new cluster",
		st.Why, filepath.Join(st.Run, run.NodesDir), cmp.Or(st.File, st.Run))
	return err
}

// recordFinding takes down a broken promise. If no finding is like it, it is repeated and made smaller.
func (h *Hunter) recordFinding(ctx context.Context, s Session, f Finding) error {
	f.After, f.Plans = int64(time.Since(h.began)), h.tally.Plans
	h.logf("violation after %d plans: %s; saved in %s", f.Plans, f.Why, f.Run)
	// A finding that needs the strict model does not stand for one of its kind without that model.
	strict := slices.ContainsFunc(s.last(len(s.Plans)).Faults, Fault.strict)
	if slices.ContainsFunc(h.report.Found, func(o Finding) bool { return o.Kind == f.Kind && (strict || !o.needsStrict()) }) {
		return nil
	}
	h.report.Found = append(h.report.Found, f)
	examine := h.reduce
	if h.Shrink <= 0 {
		examine = h.checkModelOfRun
	}
	h.save()
	paused := time.Now()
	defer func() { h.began = h.began.Add(time.Since(paused)) }()
	if err := examine(ctx, s, &h.report.Found[len(h.report.Found)-1]); !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	return nil
}

// write saves a case as a scenario, and returns its path.
func (h *Hunter) write(c Case, name string, seed uint64, comment string) (string, error) {
	source, err := h.Testbed.Source(c, "name="+name, fmt.Sprintf("seed=%d", seed))
	if err != nil {
		return "", err
	}
	path := filepath.Join(h.Dir, name+".yaml")
	if err := os.WriteFile(path, c.File(moved(source, h.From, h.Dir), comment), 0o644); err != nil {
		return "", err
	}
	return path, nil
}

// sum brings the report's counts up to date.
func (h *Hunter) sum() {
	r, cells := &h.report, h.Generator.Cells()
	r.Took, r.Plans, r.Compared = int64(time.Since(h.began)), h.tally.Plans, h.tally.Compared
	r.Actions = h.tally.Actions
	r.Moments, r.Cells, r.Never = h.tally.Moments, len(cells), h.tally.Never(cells)
}

// save writes the report, so that a hunt that is killed leaves what it knew.
func (h *Hunter) save() {
	if h.sum(); h.report.Runs == 0 {
		return
	}
	if err := run.WriteDocument(filepath.Join(h.Dir, ReportFile), h.report); err != nil {
		h.logf("%v", err) // it is printed all the same
	}
}

func (h *Hunter) logf(format string, a ...any) {
	h.Log(time.Since(h.began), escape.Line(fmt.Sprintf(format, a...)))
}
