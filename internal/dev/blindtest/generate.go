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

// A GeneratedRun is one generated run of the blind test. It has either a sequence of faults, or one other cause of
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
	minSeverity = 0.5                     // severity from which most faults on a leader have client impact
	pairOffset  = 2300 * time.Millisecond // how long each fault of a pair is active without the other
)

// logUniform returns a random value between low and high, on a logarithmic scale.
func logUniform(r *rand.Rand, low, high float64) float64 {
	return paramSource{severity: r.Float64()}.interpolate(low, high)
}

func seconds(s float64) time.Duration { return time.Duration(s*1000) * time.Millisecond }

// drawFaultLength returns a length of 2 s to 2 min. About a quarter exceed 30 s, which bounds the time of a whole test.
func drawFaultLength(r *rand.Rand) time.Duration {
	return seconds(paramSource{severity: math.Pow(r.Float64(), 1.5)}.interpolate(2, 120))
}

func drawBaseline(r *rand.Rand) time.Duration { return seconds(logUniform(r, 1, 20)) }

// drawRecovery returns the length of the last phase. A quarter of the runs end with their fault.
func drawRecovery(r *rand.Rand) time.Duration {
	if r.IntN(4) == 0 {
		return 0
	}
	return seconds(logUniform(r, 1, 10))
}

// drawLoad gives s a closed loop of 1 to 16 clients, or a rate of 10 to 3000 requests a second. It returns the rate,
// which it estimates for a closed loop.
func drawLoad(r *rand.Rand, s *scenarioDraft) float64 {
	maxRate := 3000.0
	if s.target == postgres { // its clients are Python processes
		maxRate = 600
	}

	if r.IntN(4) == 0 {
		s.rate = 0
		s.clients = int(logUniform(r, 1, 17))
		s.valueBytes = min(s.valueBytes, 512)
		return min(500*float64(s.clients), maxRate)
	}
	s.rate = int(logUniform(r, 10, maxRate))
	s.valueBytes = min(s.valueBytes, (2<<20)/s.rate)
	return float64(s.rate)
}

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
		readPercent: 20 + r.IntN(60), rate: int(100 * math.Pow(4, r.Float64())), clients: 64,
		warmup: time.Duration(r.IntN(2)) * time.Second, baseline: drawBaseline(r), recovery: drawRecovery(r),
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
	if p.SlowFromStart {
		s.baseline += 3 * time.Second
		s.recovery = 0
	}
	p.apply(paramSource{Rand: r, severity: r.Float64()}, s)
	return GeneratedRun{Target: p.target, Source: s.toYAML(), Cause: &p.Cause}
}

func generateFaultRun(r *rand.Rand, b *shuffleBag[faultTemplate], name string, cases int, pairs float64) GeneratedRun {
	s := newScenarioDraft(r, name)
	t := GeneratedRun{Target: name}
	rate := drawLoad(r, s)
	s.hasCache = name == kvserver && r.IntN(2) == 0
	switch { // on two CPUs, five nodes or a busy host leave little headroom
	case rate > 500:
	case name == kvserver && r.IntN(3) == 0:
		s.nodes = 5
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
		length := drawFaultLength(r) + time.Duration(len(drawn)-1)*pairOffset
		var kinds []string
		for j, w := range drawn {
			at += time.Duration(j) * pairOffset
			s.faults = append(s.faults,
				fmt.Sprintf("{at: %dms, for: %dms, %s}", at.Milliseconds(), length.Milliseconds(),
					generateFault(r, s, w, rate)))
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
// quorum masks most faults of one follower. rate is the number of requests a second.
func generateFault(r *rand.Rand, s *scenarioDraft, w faultTemplate, rate float64) string {
	d := paramSource{
		r, minSeverity + (1-minSeverity)*r.Float64(),
		rate * float64((100-s.readPercent)*(s.valueBytes+200)) / 100,
	}
	role := d.pick("leader", "leader", "leader", "leader", "follower")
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
