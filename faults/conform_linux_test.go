package faults_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/faultstest"
	"brownout/internal/dev/needs"
)

func TestLiveProvidersInjectChangeAndHeal(t *testing.T) {
	t.Parallel()
	for _, g := range providerGroups {
		t.Run(g.name, func(t *testing.T) {
			t.Parallel()
			g.run(t, conformAtAnySpeed)
		})
	}
}

// vmtest selects subtests of this test and the live one by the names of their groups.
func TestAccuracyProvidersAreVerifiedWithinTolerance(t *testing.T) {
	needs.QuietHost(t)
	for _, g := range providerGroups {
		t.Run(g.name, func(t *testing.T) { g.run(t, conformWithinTolerance) })
	}
}

func TestEveryProviderHasAConformanceCase(t *testing.T) {
	covered := map[string]bool{}
	for _, g := range providerGroups {
		for _, c := range g.cases() {
			for provider := range strings.FieldsSeq(c.providers) {
				covered[c.kind+" by "+provider] = true
			}
		}
	}

	for _, m := range faults.MechanismTable {
		for _, p := range m.Providers {
			name := m.Kind + " by " + p.Name
			if !covered[name] {
				t.Errorf("kindCases has no case for %s", name)
			}
			delete(covered, name)
		}
	}
	for name := range covered {
		t.Errorf("kindCases has a case for %s, which does not exist", name)
	}
}

// run starts the group's cluster, and passes each case to conform.
func (g providerGroup) run(t *testing.T, conform func(*testing.T, faults.Bench, providerCase, faultstest.Subject)) {
	needs.Host(t, needs.Root)
	needs.Host(t, g.needs...)
	bench := faults.NewBench(faults.Bed{Cluster: g.start(t)})

	for _, c := range g.cases() {
		t.Run(c.kind+" by "+c.providers, func(t *testing.T) {
			t.Log(c.dose)
			conform(t, bench, c, g.newSubject(t, bench, c))
		})
	}
}

func (g providerGroup) newSubject(t *testing.T, bench faults.Bench, c providerCase) faultstest.Subject {
	// A provider whose needs are met must work, so Conform fails on its Probe. Any other provider may skip.
	provider := bench.Source(c.kind, c.providers)
	if provider == nil || g.needs == nil {
		provider = supportedProvider(t, bench, c.kind, c.providers)
	}

	newMeter := func(s faults.Site, d faults.Dose) (faults.Meter, error) { return bench.Meter(c.kind, s, d) }
	metered, hasOwnMeter := provider.(fault.MeteredProvider)
	if hasOwnMeter {
		newMeter = metered.NewMeter
	}

	nowhere := faults.Site{Nodes: []string{"n9"}}
	if g.site.Links != nil {
		nowhere = linkSite(g.site.Links[0].From, "n9")
	}
	if c.trigger != nil {
		provider = triggeredProvider{provider, func() { c.trigger(t, bench) }}
	}

	return faultstest.Subject{
		Provider: provider,
		Meter:    newMeter,
		Site:     g.site,
		Nowhere:  nowhere,
		Dose:     c.dose,
		Changed:  c.changed,
		Hold:     cmp.Or(c.hold, 600*time.Millisecond),
		Residue:  watchResidue(bench),
	}
}

// A triggeredProvider calls trigger after each injection.
type triggeredProvider struct {
	faults.Provider
	trigger func()
}

func (p triggeredProvider) Inject(ctx context.Context, s faults.Site, d faults.Dose) (faults.Injection, error) {
	inj, err := p.Provider.Inject(ctx, s, d)
	if err == nil {
		p.trigger()
	}
	return inj, err
}

func conformWithinTolerance(t *testing.T, bench faults.Bench, c providerCase, s faultstest.Subject) {
	if c.demand != nil {
		c.demand(t, bench)
	}
	faultstest.Conform(t, s)
}

func conformAtAnySpeed(t *testing.T, bench faults.Bench, c providerCase, s faultstest.Subject) {
	newMeter := s.Meter
	s.Meter = func(site faults.Site, d faults.Dose) (faults.Meter, error) {
		m, err := newMeter(site, d)
		return anySpeedMeter{Meter: m, t: t, bench: bench, kind: c.kind, provider: c.providers}, err
	}
	faultstest.Conform(t, s)
}

// An anySpeedMeter runs a real meter, and replaces those of its verdicts that a busy host can change.
type anySpeedMeter struct {
	faults.Meter
	t        *testing.T
	bench    faults.Bench
	kind     string
	provider string
}

func (m anySpeedMeter) Measure(ctx context.Context, d faults.Dose) (faults.Reading, faults.Answer, error) {
	r := measureResult{params: d}
	r.Reading, r.Answer, r.err = m.Meter.Measure(ctx, d)
	r.Yes = showsEffect(m.kind)(r)
	if r.Yes && r.Samples == nil {
		m.t.Error("the meter attached no samples to its reading")
	}

	if state := readClusterState(m.bench); !state.hasSetting(m.kind, m.provider, d) {
		r.Answer = faults.Answer{Why: fmt.Sprintf("the kernel lacks the requested setting: %+v", state)}
	}
	return r.Reading, r.Answer, r.err
}

func (m anySpeedMeter) Healed(ctx context.Context) (faults.Reading, faults.Answer, error) {
	r, answer, err := m.Meter.Healed(ctx)
	if m.kind == "disk.contend" {
		// To this meter, other load on the host looks like the fault. The cluster's state shows whether a load process
		// is left, and Conform checks it next.
		answer.Yes = true
	}

	// A periodic fault may only be between two of its occurrences.
	if recurring, ok := m.Meter.(fault.RecurringMeter); ok && answer.Yes {
		if why := recurring.Relapse(ctx); why != "" || ctx.Err() != nil {
			return r, faults.Answer{Why: why}, ctx.Err()
		}
	}
	return r, answer, err
}
