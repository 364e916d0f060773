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
	// triesEach is how often a suspect is tried before the next one is.
	triesEach = 3
	// leastReproduce is the time for further rounds of reproductions, if [Options.Shrink] is shorter.
	leastReproduce = time.Minute
	// fileSeed is that of all scenarios that are found: it decides only about operations.
	fileSeed = 1
	// briefEntries is the size of a timeline that [Lab.Brief] does not shrink.
	briefEntries = 3
)

// errShrunkEnough ends the time that [Options.Shrink] gives.
var errShrunkEnough = errors.New("shrinking timed out")

// A reduction reproduces a failure in ordinary runs, and then shrinks it.
type reduction struct {
	*Lab
	f     *Finding
	since time.Time
	tries int  // runs so far
	c     Case // the smallest that is known to fail
	rate  Rate // of c
}

func (l *Lab) newReduction(f *Finding) *reduction {
	return &reduction{Lab: l, f: f, since: time.Now()}
}

// reproduce finds the first case that fails. Each gets its tries once, and again while there is time.
func (r *reduction) reproduce(ctx context.Context, cases []Case, within time.Duration) (err error) {
	fails := r.fails(ctx, r.f, min(r.jobs(), triesEach), &r.tries)
	asked := 0
	unjudged := -1 // the case whose runs had no verdict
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

// reduce shrinks the case, and describes it in the finding. After an error, the case is the smallest so far.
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
	alone := r.fails(ctx, r.f, 1, &r.tries) // the rate in the file is that of a run that has the host for itself
	cutShort := false
	if !r.Brief || len(r.c.Faults) > briefEntries && !r.c.wiping() { // a store cannot survive a wipe of some nodes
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

// fails returns what tries whether a case fails like a finding, until ctx ends, and counts its runs. A case
// is nearly always tried several times in a row, so it makes so many runs at once and tells of one at a time.
func (l *Lab) fails(ctx context.Context, f *Finding, jobs int, tries *int) Fails {
	var of []string // the case, as overrides
	var pending []bool
	return func(c Case) (broke bool, err error) {
		if len(pending) == 0 || !slices.Equal(of, c.Set(nil)) {
			if _, err := l.Testbed.Source(c); err != nil {
				return false, nil // some settings need others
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

// try runs some cases at once, and says of each whether it failed like a finding.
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
			for n := 1; ; n++ { // a run that could not be judged says nothing of the case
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

// shownBy reports whether a run failed like the finding.
func (f *Finding) shownBy(o Outcome) bool {
	if f.Kind == noRecovery {
		return o.Unrecovered()
	}
	return o.Broken == f.Property && (o.Kind == f.Kind || f.Property == Safety) // one bug gives many kinds of wrong reply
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
