package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// probeTimeout is the timeout of one [fault.Provider.Probe]. A probe sets up what it needs and removes it again, which
// takes a few milliseconds on a healthy host.
const probeTimeout = 5 * time.Second

// ChooseProvider returns the first candidate provider whose probe passes, and why each earlier candidate was rejected.
// If pin is not "", only the provider of that name is considered. If no probe passes, the error is a
// [*fault.Unsupported] with all reasons, unless every probe failed for an unknown cause.
func ChooseProvider(
	ctx context.Context, kind, pin string, cands []fault.Candidate,
) (fault.Candidate, map[string]string, error) {
	if pin != "" {
		var names []string
		var pinned []fault.Candidate
		for _, c := range cands {
			names = append(names, c.Name)
			if c.Name == pin {
				pinned = append(pinned, c)
			}
		}
		if pinned == nil {
			return fault.Candidate{}, nil, &fault.Unsupported{
				What: kind + " by " + pin, Why: "unknown provider",
				Cure: "provider: " + strings.Join(names, " or "),
			}
		}
		cands = pinned
	} else {
		cands = slices.DeleteFunc(slices.Clone(cands), mustBeNamed)
	}
	refused := map[string]string{}
	var reasons, remedies []string
	var unknown []error
	for _, c := range cands {
		err := probeProvider(ctx, c)
		switch u, ok := errors.AsType[*fault.Unsupported](err); {
		case err == nil:
			return c, refused, nil
		case ok:
			refused[c.Name] = u.Why
			reasons = append(reasons, c.Name+": "+u.Why)
			remedies = append(remedies, u.Cure)
		case errors.Is(err, errors.ErrUnsupported):
			refused[c.Name] = err.Error()
			reasons = append(reasons, c.Name+": "+err.Error())
		default:
			refused[c.Name] = "unknown: " + err.Error()
			unknown = append(unknown, fmt.Errorf("probe %s by %s: %w", kind, c.Name, err))
		}
	}
	if reasons == nil && unknown != nil {
		return fault.Candidate{}, refused, errors.Join(unknown...)
	}
	for _, err := range unknown {
		reasons = append(reasons, err.Error())
	}
	return fault.Candidate{}, refused, &fault.Unsupported{
		What: kind, Why: strings.Join(reasons, "; "),
		Cure: joinRemedies(remedies),
	}
}

// mustBeNamed reports whether a provider cannot stand in for the others, because its faults begin at other times.
func mustBeNamed(c fault.Candidate) bool { return plan.WaitsForCollection(c.Name) }

// checkIntensitySupported returns a [*fault.Unsupported] if the provider reports that this host cannot inject the
// intensity d.
func checkIntensitySupported(kind, provider string, p fault.Provider, d fault.Dose) error {
	b, ok := p.(fault.BoundedProvider)
	if !ok {
		return nil
	}
	if err := b.Bound(d); err != nil {
		return &fault.Unsupported{What: kind + " by " +
			provider, Why: err.Error(), Cure: "request a value that this host supports"}
	}
	return nil
}

func probeProvider(ctx context.Context, p fault.Provider) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return p.Probe(ctx)
}

// joinRemedies joins the remedies into one text, without duplicates.
func joinRemedies(remedies []string) string {
	var unique []string
	seen := map[string]bool{}
	for _, c := range remedies {
		if c != "" && !seen[c] {
			seen[c] = true
			unique = append(unique, c)
		}
	}
	return strings.Join(unique, ", or ")
}

// SurveyProviders probes all candidate providers of a kind of fault. It reports which provider would be chosen, and
// which others also work.
func SurveyProviders(ctx context.Context, kind string, cands []fault.Candidate) fault.Row {
	row := fault.Row{Kind: kind, Verdict: fault.RowUnavailable}
	var refused []string
	var remedies []string
	for _, c := range cands {
		err := probeProvider(ctx, c)
		u, _ := errors.AsType[*fault.Unsupported](err)
		switch {
		case err == nil && row.Provider == "" && !mustBeNamed(c):
			row.Provider = c.Name
			row.Verdict = fault.RowOK
		case err == nil:
			row.Others = append(row.Others, c.Name)
		case u != nil:
			refused = append(refused, "not by "+c.Name+": "+u.Why)
			remedies = append(remedies, u.Cure)
		default:
			refused = append(refused, "not by "+c.Name+": "+err.Error())
		}
	}
	row.Why = strings.Join(refused, "; ")
	if row.Verdict == fault.RowUnavailable {
		row.Cure = joinRemedies(remedies)
	}
	return row
}

// A Refusal is the error for a planned fault without a provider, or a fix that the target does not support.
type Refusal struct {
	Fault string // id of the fault or fix
	Err   error
}

func (r *Refusal) Error() string { return r.Fault + ": " + r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

// Prepare chooses a provider for each fault. The returned error holds a [*Refusal] for each fault that this host cannot
// inject, and in that case matches [errors.ErrUnsupported].
func (n *Nemesis) Prepare(ctx context.Context, fs []plan.Fault) (map[string]run.Provider, error) {
	report := map[string]run.Provider{}
	var errs []error
	for _, f := range fs {
		c, err := n.chooseProvider(ctx, f)
		if err != nil {
			errs = append(errs, &Refusal{f.ID, err})
			continue
		}
		report[f.ID] = c.report
	}
	return report, errors.Join(errs...)
}

// CheckNames returns a [*Refusal] for each prepared fault that names a function that no node has.
func (n *Nemesis) CheckNames(fs []plan.Fault) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	triggers, hasTriggers := n.env.(interface{ CheckFunction(*plan.Trigger) error })

	var errs []error
	for _, f := range fs {
		var err error
		if provider, ok := n.providerChoices[f.ID].Provider.(fault.NameChecker); ok {
			err = provider.CheckName(f.Params)
		}
		if err == nil && hasTriggers && f.When != nil && f.When.Function != "" {
			err = triggers.CheckFunction(f.When)
		}
		if err != nil {
			errs = append(errs, &Refusal{f.ID, err})
		}
	}
	return errors.Join(errs...)
}

// PrepareSites sets up the nodes that the faults would select now; see [fault.SitePreparer]. Call it before the load.
func (n *Nemesis) PrepareSites(ctx context.Context, fs []plan.Fault) error {
	statuses := sync.OnceValue(func() []cluster.Status { return n.env.Statuses(ctx) })
	for _, f := range fs {
		for _, c := range n.env.Candidates(f.Kind) {
			p, ok := c.Provider.(fault.SitePreparer)
			if !ok {
				continue
			}

			// A selector may match no node before its fault is due.
			site, _ := resolveSite(f, statuses(), seed.Stream(n.seed, "fault/"+f.ID))
			if err := p.PrepareSite(ctx, site, f.Params); err != nil {
				return fmt.Errorf("prepare the nodes of %s: %w", f.ID, err)
			}
			break
		}
	}
	return nil
}

// chooseProvider chooses and prepares the provider of a fault, and prepares its trigger. The choice is cached by fault
// id.
func (n *Nemesis) chooseProvider(ctx context.Context, f plan.Fault) (providerChoice, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c, ok := n.providerChoices[f.ID]; ok {
		return c, nil
	}
	cands := n.env.Candidates(f.Kind)
	uncached := map[string]fault.Provider{}
	for i, c := range cands {
		uncached[c.Name] = c.Provider
		cands[i].Provider = probeCachingProvider{c.Provider, n.probeResults, f.Kind + " " + c.Name}
	}
	c, refused, err := ChooseProvider(ctx, f.Kind, f.Provider, cands)
	if err == nil {
		err = checkIntensitySupported(f.Kind, c.Name, uncached[c.Name], f.Params)
	}
	if p, ok := uncached[c.Name].(fault.Preparer); ok && err == nil {
		err = p.Prepare(ctx, f.Params)
	}
	if f.When != nil && err == nil {
		err = n.prepareTrigger(f)
	}
	if err != nil {
		return providerChoice{}, err
	}
	c.Provider = uncached[c.Name] // the wrapper would hide its optional methods
	n.providerChoices[f.ID] = providerChoice{c, run.Provider{Name: c.Name, Refused: refused}}
	return n.providerChoices[f.ID], nil
}

// A probeCachingProvider is a provider whose Probe runs only once for each key.
type probeCachingProvider struct {
	fault.Provider
	results map[string]error // the cached results by key; guarded by Nemesis.mu
	key     string
}

func (p probeCachingProvider) Probe(ctx context.Context) error {
	err, ok := p.results[p.key]
	if !ok {
		err = p.Provider.Probe(ctx)
		if ctx.Err() == nil {
			p.results[p.key] = err
		}
	}
	return err
}
