package hunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/internal/run"
)

const (
	// triesPerCase is the number of runs that a candidate reproduction gets before the next candidate is tried.
	triesEach = 3
	// minReproduceTime is the time allowed for further rounds of reproduction if [Options.Shrink] is shorter.
	leastReproduce = time.Minute
	// fileSeed is the seed of every finding's scenario. With the faults fixed, the seed affects only the load's
	// operations.
	fileSeed = 1
	// maxBriefEntries is the largest number of timeline entries that a search with [Lab.Brief] does not shrink.
	briefEntries = 3
)

// errShrinkTimeout means that the time allowed by [Options.Shrink] has run out.
var errShrunkEnough = errors.New("shrinking timed out")

// A reduction reproduces a failure in ordinary runs, and then shrinks it.
type reduction struct {
	*Lab
	f     *Finding
	since time.Time
	tries int  // number of runs so far
	c     Case // the smallest case that is known to fail
	rate  Rate // failure rate of that case
}

func (l *Lab) newReduction(f *Finding) *reduction {
	return &reduction{Lab: l, f: f, since: time.Now()}
}

// reproduce finds the first case that fails. It tries every case for one round, and repeats the rounds until timeout
// has passed.
func (r *reduction) reproduce(ctx context.Context, cases []Case, within time.Duration) (err error) {
	fails := r.fails(ctx, r.f, min(r.jobs(), triesEach), &r.tries)
	asked := 0
	unjudged := -1 // position of the candidate whose runs had no verdict; its remaining tries are skipped
	r.c, r.rate, err = Reproduce(cases, triesEach, func(c Case) (bool, error) {
		if asked >= len(cases)*triesEach && asked%triesEach == 0 && time.Since(r.since) >= within {
			return false, errShrunkEnough
		}
		current := asked / triesEach
		if asked%triesEach == 0 && asked > 0 {
			r.Logf("not reproduced yet; trying candidate %d of %d, which takes %s",
				current%len(cases)+1, len(cases), Seconds(int64(c.Length())))
		}
		asked++
		if current == unjudged {
			return false, nil
		}
		hit, err := fails(c)
		if errors.Is(err, errUnjudged) {
			unjudged = current
			return false, nil
		}
		return hit, err
	})
	if errors.Is(err, errShrunkEnough) {
		return nil
	}
	return err
}

// reduce shrinks the case, and stores the results in the finding. After an error, r.c is the smallest failing case so
// far.
func (r *reduction) reduce(ctx context.Context) (err error) {
	if r.Shrink > 0 {
		err = r.shrink(ctx)
	}
	if err == nil {
		r.f.Model, err = checkModel(r.c, r.rate, r.fails(ctx, r.f, r.jobs(), &r.tries))
	}
	if err == nil && r.Shrink > 0 && len(r.c.Faults) > 0 && !r.Brief {
		r.f.Curve, err = Curve(r.c, r.rate, r.Tries, r.fails(ctx, r.f, min(r.jobs(), r.Tries), &r.tries))
	}
	return err
}

func (r *reduction) shrink(ctx context.Context) (err error) {
	within, cancel := context.WithDeadlineCause(ctx, r.since.Add(r.Shrink), errShrunkEnough)
	defer cancel()
	alone := r.fails(ctx, r.f, 1, &r.tries) // the rate in the scenario file is measured without parallel runs
	cutShort := false
	// a wipe is not shrunk, since a store cannot survive a wipe of only some nodes
	if !r.Brief || len(r.c.Faults) > briefEntries && !r.c.wiping() {
		r.Logf("reproduced in %s; shrinking", r.rate)
		var all []Case
		all, err = Shrink(r.c, Still(r.rate, r.fails(within, r.f, r.jobs(), &r.tries)))
		cutShort = errors.Is(err, errShrunkEnough)
		r.c = all[len(all)-1]
		r.rate = Rate{}
		if err == nil || cutShort {
			r.c, r.rate, err = Confirm(all, r.Tries, alone)
		}
	} else if r.rate.N < r.Tries {
		var more Rate
		more, err = Measure(r.c, r.Tries-r.rate.N, alone)
		r.rate = Rate{Hits: r.rate.Hits + more.Hits, N: r.rate.N + more.N}
	}
	faults, actions := split(r.c.Faults)
	left := "no faults"
	if len(faults) > 0 {
		left = Counted(len(faults), "fault")
	}
	if len(actions) > 0 {
		left += " and " + Counted(len(actions), "action")
	}
	r.f.Shrunk = fmt.Sprintf("shrunk to %s in %d attempts", left, r.tries)
	if cutShort {
		r.f.Shrunk += "; a longer --shrink may reduce it further"
	}
	return err
}

// newFails returns a [Fails] that reports whether a case fails in the same way as f, and that adds its runs to tries. A
// case is nearly always tried several times in a row, so the function starts jobs runs at once and returns one buffered
// result per call. It returns an error once ctx has ended.
func (l *Lab) fails(ctx context.Context, f *Finding, jobs int, tries *int) Fails {
	var of []string // overrides of the case that the pending results belong to
	var pending []bool
	return func(c Case) (broke bool, err error) {
		if len(pending) == 0 || !slices.Equal(of, c.Set(nil)) {
			if _, err := l.Testbed.Source(c); err != nil {
				return false, nil // the case is invalid: some settings depend on others
			}
			if pending, err = l.try(ctx, slices.Repeat([]Case{c}, jobs), f, fmt.Sprint("attempt ", *tries+1)); err != nil {
				return false, err
			}
			of = c.Set(nil)
			*tries = *tries + jobs
		}
		broke = pending[0]
		pending = pending[1:]
		return broke, nil
	}
}

// runCases runs the cases in parallel, and reports for each whether it failed in the same way as f.
func (l *Lab) try(ctx context.Context, cases []Case, f *Finding, label string) ([]bool, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	broke := make([]bool, len(cases))
	var all errgroup.Group
	all.SetLimit(l.fitting(len(cases)))
	for i, c := range cases {
		r := Round{Case: c, Seed: fileSeed, Dir: filepath.Join(l.Dir, fmt.Sprint("try-", i+1)), Again: true}
		if i == 0 {
			r.Label = label
		}
		all.Go(func() error {
			for n := 1; ; n++ { // repeat an inconclusive run, which gives no information on the case
				o, err := l.Play(ctx, r)
				broke[i] = f.shownBy(o.Outcome)
				if err := errors.Join(err, os.RemoveAll(r.Dir)); err != nil || o.Known() || ctx.Err() != nil {
					return err
				}
				if n == MaxUnjudged {
					return ErrUnjudged(o.Why)
				}
			}
		})
	}
	err := all.Wait()
	if errors.Is(err, errUnjudged) && slices.Contains(broke, true) {
		err = nil
	}
	if err := errors.Join(err, context.Cause(ctx)); err != nil {
		return nil, err
	}
	return broke, nil
}

// reproducedBy reports whether a run with outcome o failed in the same way as the finding.
func (f *Finding) shownBy(o Outcome) bool {
	if f.Kind == noRecovery {
		return o.Unrecovered()
	}
	// one bug can cause many kinds of wrong reply
	return o.Broken == f.Property && (o.Kind == f.Kind || f.Property == Safety)
}

// write saves the case as the finding's scenario.
func (r *reduction) write(name string) (err error) {
	f := r.f
	f.Failed = r.rate.Hits
	f.Tries = r.rate.N
	comment := Comment(r.Command, f.Kind, f.rate(), f.Curve)
	if f.Model != nil {
		comment += "\nModel: " + f.Model.String() + "."
	}
	if f.File, err = r.Write(r.c, name, fileSeed, comment); err != nil {
		return err
	}
	if len(f.Curve) == 0 {
		return nil
	}
	return run.WriteFile(strings.TrimSuffix(f.File, ".yaml")+".svg", []byte(curveOf(f).SVG()))
}
