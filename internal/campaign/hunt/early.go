package hunt

import (
	"context"
	"slices"
)

// An earlyReproduction tries to reproduce a failure while the search continues. Wrong data and crashes are real
// failures even on a busy host.
type earlyReproduction struct {
	*shrinker
	done chan struct{}
}

// earlyReproductionJobs returns the number of parallel runs that may reproduce a failure while the search continues.
func (l *Lab) earlyReproductionJobs() int { return max(1, l.parallelRuns()/max(1, len(l.Like.Nodes))) }

// reproduceEarly starts an early reproduction of the first pending failure that is not a liveness failure. The
// reproduction runs each case except the last one once. reproduceEarly does nothing if one has already started.
func (l *Lab) reproduceEarly(ctx context.Context, all *Findings) {
	i := slices.IndexFunc(all.Pending, func(f Failure) bool { return f.Property != Liveness })
	if i < 0 || l.earlyRepro != nil || l.draining.Load() {
		return
	}
	f := all.Pending[i]
	e := &earlyReproduction{l.newShrinker(&f.Finding), make(chan struct{})}
	l.earlyRepro = e
	go func() {
		defer close(e.done)
		for cases := range slices.Chunk(f.Cases[:len(f.Cases)-1], l.earlyReproductionJobs()) {
			e.tries += len(cases)
			// Ignore the error. The regular reproduction after the search pauses will report it.
			failed, _ := l.runCases(ctx, cases, e.finding, "")
			if i := slices.Index(failed, true); i >= 0 {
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
