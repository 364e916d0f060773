package blindtest

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/turns"
	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/target"
)

// A GeneratedRun is one generated run of the blind test. It has either many faults in sequence, or one other cause of
// slowness.
type GeneratedRun struct {
	Target string
	Source []byte  // the scenario file
	Cause  *Cause  // nil for a run with faults
	Busy   float64 // constant CPU load to run outside the cluster, in CPUs; 0 for none
}

// Options configure which runs [Generate] generates.
type Options struct {
	Seed            uint64
	Faults          int     // total number of cases with injected faults
	MaxFaultsPerRun int     // maximum number of fault cases in one run
	PairShare       float64 // share of the fault cases that have two faults at once
	Causes          int     // number of runs whose slowdown has a cause other than an injected fault
	Targets         []string
}

const (
	minSeverity = 0.35                    // severity from which most faults on a leader have client impact
	pairOffset  = 2300 * time.Millisecond // how long each fault of a pair is active without the other
)

// Generate generates the runs of a blind test. Runs alternate between the targets, and the runs with other causes are
// spread among the runs with faults, so every prefix is a fair sample. The same options give the same runs.
func Generate(o Options) (out []GeneratedRun) {
	r := seed.Stream(o.Seed, "blindtest")
	faults := shuffleBag[faultTemplate]{all: faultTemplates}
	causes := shuffleBag[targetSetup]{all: targetSetups(o.Targets)}
	runs := max(1, (o.Faults+o.MaxFaultsPerRun-1)/o.MaxFaultsPerRun)
	for i := range runs {
		if n := (i+1)*o.Faults/runs - i*o.Faults/runs; n > 0 {
			out = append(out, generateFaultRun(r, &faults, o.Targets[i%len(o.Targets)], n, o.PairShare))
		}
		for range (i+1)*o.Causes/runs - i*o.Causes/runs {
			out = append(out, generateCauseRun(r, causes.next(r, func(targetSetup) bool { return true })))
		}
	}
	return out
}

// A shuffleBag returns its items in random order. It is refilled only when no remaining item fits, so every item is
// used.
type shuffleBag[T any] struct{ all, remaining []T }

func (b *shuffleBag[T]) next(r *rand.Rand, fits func(T) bool) T {
	if !slices.ContainsFunc(b.remaining, fits) {
		more := slices.Clone(b.all)
		r.Shuffle(len(more), func(i, j int) { more[i], more[j] = more[j], more[i] })
		b.remaining = append(b.remaining, more...)
	}
	i := slices.IndexFunc(b.remaining, fits)
	item := b.remaining[i]
	b.remaining = slices.Delete(b.remaining, i, i+1)
	return item
}

// newScenarioDraft returns a scenario with a healthy cluster of the named target and a random load.
func newScenarioDraft(r *rand.Rand, name string) *scenarioDraft {
	d := paramSource{Rand: r}
	s := &scenarioDraft{
		name: "blindtest", target: name, seed: r.Uint64() >> 12, nodes: 3, config: map[string]string{},
		keyCount: 100 + r.IntN(900), keyDistribution: d.pick("uniform",
			"zipf"), valueBytes: int(64 * math.Pow(64, r.Float64())),
		readPercent: 20 + r.IntN(60), rate: int(100 * math.Pow(4, r.Float64())), clients: 64, warmup: 2 * time.Second,
	}
	switch name {
	case kvserver:
		s.rate = s.rate * 3 / 2
		s.config["reads"] = d.pick("readindex", "readindex", "lease", "local")
		s.config["lock"] = d.pick("rw", "rw", "global", "sharded")
	case postgres: // each client is a process, and so is each connection
		s.rate = s.rate / 2
		s.clients = 12
		s.keyDistribution = "uniform"
	default:
		def, _ := target.Lookup(name)
		maps.Copy(s.config, def.DurableConfig)
	}
	return s
}

// A targetSetup is a causeSetup applied to one target.
type targetSetup struct {
	causeSetup
	target string
}

func targetSetups(targets []string) (out []targetSetup) {
	for _, name := range targets {
		for _, s := range causeSetups {
			if s.targets == nil || slices.Contains(s.targets, name) {
				out = append(out, targetSetup{s, name})
			}
		}
	}
	return out
}

func generateCauseRun(r *rand.Rand, p targetSetup) GeneratedRun {
	s := newScenarioDraft(r, p.target)
	s.keyDistribution = "uniform"
	s.warmup = time.Second
	s.baseline = 5 * time.Second
	if !p.SlowFromStart {
		s.recovery = 3 * time.Second
	}
	p.apply(paramSource{Rand: r, severity: r.Float64()}, s)
	return GeneratedRun{Target: p.target, Source: s.toYAML(), Cause: &p.Cause}
}

func generateFaultRun(r *rand.Rand, b *shuffleBag[faultTemplate], name string, cases int, pairs float64) GeneratedRun {
	s := newScenarioDraft(r, name)
	t := GeneratedRun{Target: name}
	s.baseline = 2 * turns.FaultFreeGap
	s.recovery = turns.FaultFreeGap + 2*time.Second
	s.hasCache = name == kvserver && r.IntN(2) == 0
	switch { // on two CPUs, five nodes or a busy host leave little headroom
	case name == kvserver && r.IntN(3) == 0:
		s.nodes = 5
		s.rate = s.rate / 2
	case r.IntN(4) == 0:
		t.Busy = float64(10+r.IntN(30)) / 100
	}
	k, _ := target.LookupKind(name)
	at := time.Duration(0)
	for i := range cases {
		fits := func(w faultTemplate) bool {
			f, _ := plan.LookupKind(w.kind)
			return (!w.mustBeLast || i == cases-1) && (w.onlyOn != "cache" || s.hasCache) &&
				(f.AdminPath == "" || k.ServesAdminPath(f.AdminPath))
		}
		drawn := []faultTemplate{b.next(r, fits)}
		if r.Float64() < pairs && canPair(drawn[0]) {
			drawn = append(drawn, b.next(r, func(w faultTemplate) bool {
				return fits(w) && canPair(w) && w.culprits[0] != drawn[0].culprits[0]
			}))
		}
		at += time.Duration(r.IntN(1000)) * time.Millisecond
		length := time.Duration(4000+r.IntN(1000)) * time.Millisecond
		var kinds []string
		for j, w := range drawn {
			at += time.Duration(j) * pairOffset
			s.faults = append(s.faults,
				fmt.Sprintf("{at: %dms, for: %dms, %s}", at.Milliseconds(), length.Milliseconds(),
					generateFault(r, s, w)))
			kinds = append(kinds, w.kind)
		}
		at = turns.NextFaultStart(at+length, kinds...)
	}
	t.Source = s.toYAML()
	return t
}

// canPair reports whether a fault can be verified and diagnosed while another fault is active.
func canPair(w faultTemplate) bool {
	return len(w.culprits) == 1 && !w.mustBeLast && !slices.Equal(w.culprits, downCulprits) && w.kind != "net.partition"
}

// generateFault returns the YAML for a random fault's kind, place and parameters. It prefers the leader, because a
// quorum masks most faults of one follower.
func generateFault(r *rand.Rand, s *scenarioDraft, w faultTemplate) string {
	d := paramSource{
		r, minSeverity + (1-minSeverity)*r.Float64(),
		float64((100-s.readPercent)*s.rate*(s.valueBytes+200)) / 100,
	}
	role := d.pick("leader", "leader", "leader", "follower")
	k, _ := plan.LookupKind(w.kind)
	var place string
	switch {
	case k.SelectorForm == plan.OnNodes && w.onlyOn != "":
		place = "on: " + w.onlyOn
	case k.SelectorForm == plan.OnNodes:
		place = "on: " + role
	case w.onlyOn != "":
		place = "from: leader, to: " + w.onlyOn
	case w.kind == "net.partition":
		place = "isolate: " + role
	default:
		place = d.pick("from: ", "to: ") + role
	}
	return fmt.Sprintf("%s: {%s}", w.kind, strings.TrimSuffix(place+", "+w.params(d), ", "))
}
