package fault

import (
	"context"
	"errors"
	"sync"
	"time"
)

// HasRandomTiming reports whether the intervals of a periodic fault, or the lengths of its pauses, are random.
func HasRandomTiming(d Dose) bool {
	hasRandomLengths := d.Has("length_ns") && d.String("dist") == "pareto"
	return d.Interval().Dev > 0 || hasRandomLengths
}

// InjectIndependently gives each node and link of a site its own injection if the fault's timing is random, so that
// each draws its own times. Otherwise, one injection keeps them in step.
func InjectIndependently(
	ctx context.Context, site Site, d Dose, inject func(context.Context, Site, Dose) (Injection, error),
) (Injection, error) {
	var places []Site
	for _, node := range site.Nodes {
		places = append(places, Site{Nodes: []string{node}})
	}
	for _, link := range site.Links {
		places = append(places, Site{Links: []Link{link}})
	}
	if len(places) < 2 || !HasRandomTiming(d) {
		return inject(ctx, site, d)
	}

	var mu sync.Mutex
	var all IndependentInjections
	err := RunConcurrently(len(places), func(i int) error {
		injection, err := inject(ctx, places[i], d)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		all = append(all, injection)
		return nil
	})
	if err != nil {
		return nil, HealAfterError(ctx, err, all)
	}

	if _, endsByItself := all[0].(FiniteInjection); endsByItself {
		return FiniteInjections{all}, nil
	}
	return all, nil
}

// IndependentInjections is one fault that has an injection for each node or link.
type IndependentInjections []Injection

// Set implements [Injection].
func (all IndependentInjections) Set(ctx context.Context, d Dose) error {
	return RunConcurrently(len(all), func(i int) error { return all[i].Set(ctx, d) })
}

// Heal implements [Injection].
func (all IndependentInjections) Heal(ctx context.Context) error {
	return RunConcurrently(len(all), func(i int) error { return all[i].Heal(ctx) })
}

// FiniteInjections end by themselves, as single pauses do. The fault ends with the last of them.
type FiniteInjections struct{ IndependentInjections }

// Done implements [FiniteInjection].
func (f FiniteInjections) Done() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, injection := range f.IndependentInjections {
			<-injection.(FiniteInjection).Done()
		}
	}()
	return done
}

// EndedAt implements [EndTimeReporter].
func (f FiniteInjections) EndedAt() (latest time.Time) {
	for _, injection := range f.IndependentInjections {
		if reporter, ok := injection.(EndTimeReporter); ok {
			latest = Latest(latest, reporter.EndedAt())
		}
	}
	return latest
}

// RunConcurrently calls f for each index below n at the same time, and joins the errors.
func RunConcurrently(n int, f func(i int) error) error {
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { errs[i] = f(i) })
	}
	wg.Wait()
	return errors.Join(errs...)
}
