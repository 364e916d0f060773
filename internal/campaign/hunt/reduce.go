package hunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"brownout/internal/run"
)

const (
	// triesEach is how often a suspect is tried before the next one is.
	triesEach = 3
	// fileSeed is that of all scenarios that are found: it decides only about operations.
	fileSeed = 1
	// briefEntries is the size of a timeline that [Lab.Brief] does not shrink.
	briefEntries = 3
)

// errShrunkEnough ends the time that [Options.Shrink] gives.
var errShrunkEnough = errors.New("shrinking timed out")

// reduce repeats what was found, and writes the smallest scenario that still shows it. After an
// error that is the smallest so far.
func (l *Lab) reduce(ctx context.Context, suspects []Case, f *Finding, name string) error {
	within, cancel := context.WithTimeoutCause(ctx, l.Shrink, errShrunkEnough)
	defer cancel()
	tries := 0
	jobs := max(l.Jobs, 1)
	timed := l.fails(within, f, jobs, &tries)
	alone := l.fails(ctx, f, 1, &tries) // the rate in the file is that of a run that has the host for itself

	c, rate, err := Reproduce(suspects, triesEach, timed)
	if rate.Hits == 0 {
		if err != nil && !errors.Is(err, errShrunkEnough) {
			return err
		}
		f.Shrunk = fmt.Sprintf("not reproduced in %d attempts, so the plan was not shrunk; see the saved run", tries)
		l.Logf("%s", f.Shrunk)
		if slices.ContainsFunc(c.Faults, Fault.Strict) {
			f.Model = &ModelCheck{Needs: "unknown", Synced: Count{Tries: rate.N}}
		}
		return nil
	}
	cutShort := false
	if !l.Brief || len(c.Faults) > briefEntries && !c.wiping() { // a store cannot survive a wipe of some nodes
		l.Logf("reproduced in %s; shrinking", rate)
		var all []Case
		all, err = Shrink(c, Still(rate, timed))
		cutShort = errors.Is(err, errShrunkEnough)
		c = all[len(all)-1]
		rate = Rate{}
		if err == nil || cutShort {
			c, rate, err = Confirm(all, l.Tries, alone)
		}
	} else if err == nil && rate.N < l.Tries {
		var more Rate
		more, err = Measure(c, l.Tries-rate.N, alone)
		rate = Rate{Hits: rate.Hits + more.Hits, N: rate.N + more.N}
	}
	f.Failed = rate.Hits
	f.Tries = rate.N
	faults, actions := split(c.Faults)
	left := []string{"no faults", "1 fault", fmt.Sprint(len(faults), " faults")}[min(len(faults), 2)]
	left += []string{"", " and 1 action", fmt.Sprint(" and ", len(actions), " actions")}[min(len(actions), 2)]
	f.Shrunk = fmt.Sprintf("shrunk to %s in %d attempts", left, tries)
	if cutShort {
		f.Shrunk += "; a longer --shrink may reduce it further"
	}
	if err == nil {
		f.Model, err = checkModel(c, rate, l.fails(ctx, f, jobs, &tries))
	}
	if err == nil && len(c.Faults) > 0 && !l.Brief {
		f.Curve, err = Curve(c, rate, l.Tries, l.fails(ctx, f, min(jobs, l.Tries), &tries))
	}
	if werr := l.writeFinding(c, f, name); werr != nil {
		return werr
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
			if pending, err = l.try(ctx, c, f, jobs, fmt.Sprint("attempt ", *tries+1)); err != nil {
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

// try makes so many runs of a case at once, and says of each whether it failed like a finding.
func (l *Lab) try(ctx context.Context, c Case, f *Finding, jobs int, label string) ([]bool, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	broke := make([]bool, jobs)
	var all errgroup.Group
	for i := range jobs {
		r := Round{Case: c, Seed: fileSeed, Dir: filepath.Join(l.Dir, fmt.Sprint("try-", i+1)), Again: true}
		if i == 0 {
			r.Label = label
		}
		all.Go(func() error {
			for n := 1; ; n++ { // a run that could not be judged says nothing of the case
				o, err := l.Play(ctx, r)
				broke[i] = o.Broken == f.Property && (o.Kind == f.Kind || f.Property == Safety) // one bug shows as many kinds of wrong answers
				if err := errors.Join(err, os.RemoveAll(r.Dir)); err != nil || o.Known() || ctx.Err() != nil {
					return err
				}
				if n == MaxUnjudged {
					return ErrUnjudged(o.Why)
				}
			}
		})
	}
	if err := errors.Join(all.Wait(), context.Cause(ctx)); err != nil {
		return nil, err
	}
	return broke, nil
}

func (l *Lab) writeFinding(c Case, f *Finding, name string) (err error) {
	comment := Comment(l.Command, f.Kind, f.rate(), f.Curve)
	if f.Model != nil {
		comment += "\nModel: " + f.Model.String() + "."
	}
	if f.File, err = l.Write(c, name, fileSeed, comment); err != nil {
		return err
	}
	l.Logf("%s: %s", f.File, f.howOften())
	if len(f.Curve) == 0 {
		return nil
	}
	return run.WriteFile(strings.TrimSuffix(f.File, ".yaml")+".svg", []byte(curveOf(f).SVG()))
}
