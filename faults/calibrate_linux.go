package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/nemesis"
	"brownout/internal/sys/proc"
	"brownout/internal/target/kv"
	"brownout/internal/undo"
)

// mechanismsNamed returns the mechanisms of the named families or kinds of fault, or all mechanisms if names is empty.
func mechanismsNamed(names []string) (rows []fault.Mechanism[fault.Bench], err error) {
	var known []string
	for _, r := range mechanismTable {
		family, _, _ := strings.Cut(r.Kind, ".")
		if !slices.Contains(known, family) {
			known = append(known, family)
		}
		if len(names) == 0 || slices.Contains(names, family) || slices.Contains(names, r.Kind) {
			rows = append(rows, r)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) &&
			!slices.ContainsFunc(mechanismTable, func(m fault.Mechanism[fault.Bench]) bool { return m.Kind == name }) {
			return nil, fmt.Errorf("calibrate %s: unknown family or fault; the families are %s", name,
				strings.Join(known, ", "))
		}
	}
	return rows, nil
}

// Calibrate injects each kind of fault at several intensities on a small temporary cluster, and reports the requested
// and measured values. families selects the faults. Each element is a family, such as "net" or "disk", or a single kind
// of fault. An empty list selects all faults. exe is the path of this binary.
func Calibrate(ctx context.Context, exe string, families []string) (_ []fault.Row, err error) {
	kinds, err := mechanismsNamed(families)
	if err != nil {
		return nil, err
	}
	b, shutdown, err := startTempCluster(ctx, exe)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, shutdown()) }()
	var rows []fault.Row
	for _, k := range kinds {
		provider, _, err := nemesis.ChooseProvider(ctx, k.Kind, "", b.Candidates(k.Kind))
		if u, ok := errors.AsType[*fault.Unsupported](err); ok {
			rows = append(rows, fault.Row{Kind: k.Kind, Verdict: fault.RowUnavailable, Why: u.Why, Cure: u.Cure})
			continue
		}
		if err != nil {
			return rows, err
		}
		settings := calibrationSettingsOf(k, provider.Name)
		for _, d := range settings.Doses {
			r, err := calibrateWithLeastSteal(ctx, b, k, provider, d,
				max(settings.Hold, samplingTime(settings.Share, d)))
			switch {
			case ctx.Err() != nil || errors.Is(err, errNotHealed):
				return rows, fmt.Errorf("calibrate %s: %w", k.Kind, err)
			case err != nil: // record the error in the row, and go on to the other intensities
				r = fault.Row{
					Kind: k.Kind, Provider: provider.Name, Requested: formatParams(d), Verdict: fault.RowOff,
					Why: err.Error(),
				}
			}
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// maxCalibrationAttempts is the maximum number of times that one intensity is measured; see [fault.CalmPct].
const maxCalibrationAttempts = 2

// calibrateWithLeastSteal calibrates one intensity, and repeats that if the hypervisor's CPU steal exceeded
// [fault.CalmPct]. It returns the row of the attempt with the least steal.
func calibrateWithLeastSteal(
	ctx context.Context, b *fault.Bench, k fault.Mechanism[fault.Bench], provider fault.Candidate, d fault.Dose, hold time.Duration,
) (best fault.Row, err error) {
	for attempt := range maxCalibrationAttempts {
		before, err1 := proc.ReadHost()
		r, err := calibrateOnce(ctx, b, k, provider, d, hold)
		switch {
		case attempt > 0 && err != nil && ctx.Err() == nil && !errors.Is(err, errNotHealed):
			return best, nil
		case err != nil:
			return r, err
		}
		after, err2 := proc.ReadHost()
		if err := errors.Join(err1, err2); err != nil {
			return r, err
		}
		r.StolenPct = fault.Round1(100 * after.CPU.Sub(before.CPU).StealFraction())
		if attempt == 0 || r.StolenPct < best.StolenPct {
			best = r
		}
		if best.StolenPct <= fault.CalmPct {
			break
		}
	}
	return best, nil
}

// calibrationSettingsOf returns the calibration settings for a mechanism with the given provider.
func calibrationSettingsOf(k fault.Mechanism[fault.Bench], provider string) fault.Calibration[fault.Bench] {
	if other, ok := k.Calibration.Other[provider]; ok {
		return other
	}
	return k.Calibration
}

// maxSamplingTime bounds how long one intensity is measured. If a probability is too small to measure accurately in
// that time, the calibration result reports its uncertainty.
const maxSamplingTime = 25 * time.Second

// samplingTime returns how long a probabilistic fault must be measured until the sampling error is within the accuracy
// goal, up to maxSamplingTime. sampling returns the fault's probability, a factor by which its standard error is
// multiplied, and the samples per second. The result is 0 for a fault that is not probabilistic.
func samplingTime(sampling func(fault.Dose) (p, errorFactor, perSecond float64), d fault.Dose) time.Duration {
	if sampling == nil {
		return 0
	}
	p, errorFactor, rate := sampling(d)
	if rate == 0 {
		return 0
	}
	return min(time.Duration(errorFactor*errorFactor*sampleSizeFor(p)/rate*float64(time.Second)), maxSamplingTime)
}

// sampleSizeFor returns the number of samples at which twice the relative standard error of a measured probability p
// equals [fault.GoalPct].
func sampleSizeFor(p float64) float64 {
	if p <= 0 {
		return 0
	}
	n := 2 / (fault.GoalPct / 100)
	return n * n * (1 - p) / p
}

// errNotHealed marks a fault that could not be healed, after which no other fault can be measured.
var errNotHealed = errors.New("the fault was not healed")

// formatParams formats the parameters of a fault, for the result of a calibration whose measurement failed.
func formatParams(d fault.Dose) string {
	var out []string
	for k, v := range d {
		if at, ok := v.(int64); ok && strings.HasSuffix(k, "_ns") {
			v = fault.FormatDuration(time.Duration(at))
			k = strings.TrimSuffix(k, "_ns")
		}
		out = append(out, fmt.Sprintf("%s %v", k, v))
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// quickCalibrationKinds are the kinds of fault that [Quick] measures, with the most commonly used first. Each
// represents one injection mechanism.
var quickCalibrationKinds = []string{
	"net.delay", "disk.delay", "cpu.quota", "process.pause", "gc.pause", "net.partition",
	"disk.error", "cpu.steal", "clock.skew", "net.loss",
}

// These are the time limits of [Quick].
const (
	quickMeasureTime   = 800 * time.Millisecond  // how long each fault is measured
	quickStartDeadline = 7500 * time.Millisecond // the time after which no further fault is started
)

// Quick is a shorter [Calibrate] that takes about ten seconds. It injects a few kinds of faults at one intensity each.
func Quick(ctx context.Context, exe string) (_ []fault.Row, err error) {
	began := time.Now()
	b, shutdown, err := startTempCluster(ctx, exe)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, shutdown()) }()
	var rows []fault.Row
	for _, kind := range quickCalibrationKinds {
		if len(rows) > 0 && time.Since(began) > quickStartDeadline { // even a slow host measures one fault
			break
		}
		i := slices.IndexFunc(mechanismTable, func(m fault.Mechanism[fault.Bench]) bool { return m.Kind == kind })
		provider, _, err := nemesis.ChooseProvider(ctx, kind, "", b.Candidates(kind))
		if err != nil {
			continue // [Survey] reports why the kind is unavailable
		}
		paramSets := mechanismTable[i].Calibration.Doses
		hold := quickMeasureTime
		if kind == "cpu.quota" { // measuring a CPU quota takes several periods
			hold *= 2
		}
		r, err := calibrateOnce(ctx, b, mechanismTable[i], provider, paramSets[len(paramSets)/2], hold)
		if ctx.Err() != nil {
			return rows, context.Cause(ctx)
		}
		if err != nil {
			r = fault.Row{Kind: kind, Provider: provider.Name, Verdict: fault.RowOff, Why: err.Error()}
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// TryCluster starts a cluster of kvserver and removes it. It finds what [Survey] cannot, such as a seccomp profile that
// refuses a system call of the nodes' sandboxes.
func TryCluster(ctx context.Context, exe string) error {
	_, shutdown, err := startTempCluster(ctx, exe)
	if err != nil {
		return err
	}
	return shutdown()
}

// startTempCluster starts a temporary three-node kvserver cluster without any load. The function shutdown stops and
// removes the cluster.
func startTempCluster(ctx context.Context, exe string) (b *fault.Bench, shutdown func() error, err error) {
	dir, err := os.MkdirTemp("", "bo-calibrate-")
	if err != nil {
		return nil, nil, err
	}
	journal, err := undo.CreateJournal(filepath.Join(dir, "cleanup.json"), undo.Revert)
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	undoAll := func() error { return errors.Join(journal.Unwind(), os.RemoveAll(dir)) }
	kv, err := kv.New(nil)
	if err != nil {
		return nil, nil, errors.Join(err, undoAll())
	}
	c, err := cluster.Up(ctx, cluster.Config{
		ID: "cal" + strconv.Itoa(os.Getpid()), Dir: dir, Nodes: 3, Target: kv, Exe: exe,
		Journal: journal,
	})
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("start cluster: %w", err), undoAll())
	}
	b = fault.NewBench(fault.Bed{Cluster: c, Exe: exe}, mechanismTable)
	b.Idle = true
	return b, func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.DefaultHealTimeout)
		defer cancel()
		return errors.Join(c.Down(ctx), undoAll())
	}, nil
}

// calibrateOnce injects one intensity of a fault, measures it for measureTime, and heals it. The fault affects the last
// node, unless the mechanism's calibration settings select the leader or links.
func calibrateOnce(
	ctx context.Context, b *fault.Bench, k fault.Mechanism[fault.Bench], provider fault.Candidate, d fault.Dose, measureTime time.Duration,
) (r fault.Row, err error) {
	nodes := b.Cluster.Nodes()
	victim := nodes[len(nodes)-1]
	settings := calibrationSettingsOf(k, provider.Name)
	if settings.Leader {
		if victim, err = findLeader(ctx, b); err != nil {
			return r, err
		}
	}
	site := fault.Site{Nodes: []string{victim.Name()}}
	if settings.Links != nil {
		var names []string
		for _, n := range nodes {
			names = append(names, n.Name())
		}
		site = fault.Site{Links: settings.Links(names, d)}
	}
	if settings.Busy != nil {
		defer settings.Busy(ctx, b, victim)()
	}
	m, err := k.Meter(b, site, d)
	if err != nil {
		return r, err
	}
	defer m.Close()
	if _, err := m.Baseline(ctx); err != nil {
		return r, err
	}
	begun := time.Now()
	startupWait := b.Ups.Load()
	inj, err := provider.Inject(ctx, site, d)
	injectTime := time.Since(begun)
	injectStartupWait := b.Ups.Load() - startupWait
	if err != nil {
		return r, err
	}
	measureCtx, cancel := context.WithTimeout(ctx, measureTime)
	reading, answer, err := m.Measure(measureCtx, d)
	cancel()
	healCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.DefaultHealTimeout)
	defer cancel()
	begun = time.Now()
	startupWait = b.Ups.Load()
	if e := inj.Heal(healCtx); e != nil {
		return r, errors.Join(err, fmt.Errorf("%w: heal: %w", errNotHealed, e))
	}
	healTime := time.Since(begun)
	healStartupWait := b.Ups.Load() - startupWait
	if err == nil {
		err = ctx.Err()
	}
	r = newCalibrationRow(k.Kind, provider.Name, settings.Print, d, reading, answer)
	r.InjectNS = int64(injectTime)
	r.HealNS = int64(healTime)
	r.InjectUpNS = min(injectStartupWait, r.InjectNS)
	r.HealUpNS = min(healStartupWait, r.HealNS)
	return r, err
}

// findLeader returns the node that is currently the leader.
func findLeader(ctx context.Context, b *fault.Bench) (*cluster.Node, error) {
	for _, st := range b.Statuses(ctx) {
		if st.Role == "leader" && st.Ready {
			return b.Node(st.Node)
		}
	}
	return nil, errors.New("no node is the leader")
}

// newCalibrationRow converts a meter's measured values and verdict to a row of the calibration table.
func newCalibrationRow(
	kind, provider string, print func(*fault.Row, fault.Dose, fault.Dose), d fault.Dose, got fault.Reading, answer fault.Answer,
) fault.Row {
	r := fault.Row{Kind: kind, Provider: provider, Verdict: fault.RowOff, Why: answer.Why}
	if answer.Yes {
		r.Verdict = fault.RowOK
		r.Why = ""
	}
	v := fault.Dose(got.Values)
	r.N = int(v.Float("n"))
	if print == nil {
		print = (*fault.Row).Time
	}
	print(&r, d, v)
	r.ErrorPct = float64(int64(r.ErrorPct*100)) / 100
	if want := cmp.Or(v.Float("expected_percent"), d.Float("percent")); want > 0 {
		r.SigmaPct = 100 * v.Float("sigma_percent") / want
	}
	return r
}
