package search

import (
	"context"
	"slices"
)

// An earlyReproduction tries to reproduce a failure while the search's other runs continue. It is used for wrong data
// and crashes, which a busy host cannot explain.
type earlyReproduction struct {
	*shrinker
	done chan struct{}
}

// earlyReproductionJobs returns the number of parallel runs that may reproduce a failure while the search continues.
func (l *Lab) earlyReproductionJobs() int { return max(1, l.ParallelRuns()/max(1, len(l.Like.Nodes))) }

// reproduceEarly starts to reproduce the first pending failure that is not a liveness failure, in the background. It
// runs each candidate case once, but omits the last case, which is the whole run. It does nothing if an early
// reproduction has already started.
func (l *Lab) reproduceEarly(ctx context.Context, all *Findings) {
	i := slices.IndexFunc(all.Pending, func(f Failure) bool { return f.Property != Liveness })
	if i < 0 || l.earlyRepro != nil || l.draining.Load() {
		return
	}
	f := all.Pending[i]
	e := &earlyReproduction{l.newShrinker(&f.Finding), make(chan struct{})}
	l.earlyRepro = e
	ctx, release := l.withDeadline(ctx)
	go func() {
		defer close(e.done)
		defer release()
		ctx, cancel := context.WithTimeout(ctx, l.confirmTimeout())
		defer cancel()
		for cases := range slices.Chunk(f.Cases[:len(f.Cases)-1], l.earlyReproductionJobs()) {
			e.tries += len(cases)
			// Ignore the error. The regular reproduction after the search pauses will report it.
			results, _ := e.runCases(ctx, cases)
			if i := slices.IndexFunc(results, e.finding.IsReproducedBy); i >= 0 {
				e.smallest = cases[i]
				e.rate.Add(true)
				return
			}
		}
	}()
}

// newShrinkerWithEarlyResult returns a shrinker for f that includes the result of f's early reproduction, if there was
// one. No early reproduction may be running.
func (l *Lab) newShrinkerWithEarlyResult(f *Finding) *shrinker {
	r := l.newShrinker(f)
	if e := l.earlyRepro; e != nil && e.finding.Run == f.Run {
		r.smallest, r.rate, r.tries = e.smallest, e.rate, e.tries
	}
	return r
}

func (l *Lab) awaitEarlyReproduction() {
	if l.earlyRepro != nil {
		<-l.earlyRepro.done
	}
}
