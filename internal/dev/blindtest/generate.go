package blindtest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"brownout/internal/campaign/turns"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/scenarios"
)

// A Session is one run that injects many cases in sequence into one cluster.
type Session struct {
	Scenario scenarios.Scenario
	Busy     float64 // constant CPU load outside the cluster, in CPUs; 0 for none
}

const (
	warmup   = 4 * time.Second
	baseline = 13 * time.Second        // three calm stretches
	mildest  = 0.35                    // severity from which on clients feel most faults of a leader
	alone    = 2300 * time.Millisecond // of a pair, how long each is in force without the other
)

// Pairs is the default share of cases with two simultaneous culprits.
const Pairs = 0.2

// Draw generates sessions with the given total number of cases, at most perRun each, and the given share of pairs.
// Sessions alternate between the targets, or use the default target. The same seed gives the same sessions.
func Draw(from uint64, cases, perRun int, pairs float64, targets ...kind.Kind) []Session {
	if len(targets) == 0 {
		k, _ := target.Named(target.Default)
		targets = []kind.Kind{k}
	}
	r := seed.Stream(from, "blindtest")
	bag := &bag{Rand: r, pairs: pairs}
	n := max(len(targets), (cases+perRun-1)/perRun)
	out := make([]Session, n)
	for i := range out {
		out[i] = drawSession(r, bag, targets[i%len(targets)], i, cases/n+btoi(i < cases%n))
	}
	return out
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func drawSession(r *rand.Rand, b *bag, k kind.Kind, i, cases int) Session {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	reads := math.Round(20+60*r.Float64()) / 100
	s := scenarios.Scenario{
		Name: fmt.Sprintf("blindtest-%d", i+1), Seed: r.Uint64() >> 12,
		Target: scenarios.Target{Nodes: 3 + 2*(i%2), Config: map[string]string{
			"log": "wal", "reads": pick("readindex", "readindex", "lease", "local"), "lock": pick("rw", "rw", "global", "sharded"),
		}},
		Workload: scenarios.Workload{
			Keys: scenarios.Keys{Count: int64(100 + r.IntN(900)), Dist: pick("uniform", "zipf")}, Value: int64(64 * math.Pow(64, r.Float64())),
			Mix:     []plan.Share{{Kind: "get", P: reads}, {Kind: "put", P: 1 - reads}},
			Load:    scenarios.Offer{Rate: math.Round(150 * math.Pow(4, r.Float64())), Clients: 64},
			Timeout: 2 * time.Second,
		},
		Timeline: scenarios.Timeline{Warmup: warmup, Baseline: baseline, Recovery: 2 * turns.Calm},
	}
	if k.Name != target.Default { // they need more CPU time a node
		d, _ := target.Lookup(k.Name)
		s.Target = scenarios.Target{Kind: k.Name, Nodes: 3, Config: d.DurableConfig}
		s.Workload.Load.Rate = math.Round(s.Workload.Load.Rate * 2 / 3)
	}
	cache := i%3 == 1 && k.Cache != nil
	possible := slices.DeleteFunc(slices.Clone(templates), func(w template) bool {
		f, _ := plan.KindNamed(w.kind)
		fatal := w.kind == "memory.stall" && k.Name != target.Default // it fails writes to files, which ends etcd
		return fatal || w.only == "cache" && !cache || f.Asks != "" && !k.Serves(f.Asks)
	})
	if cache {
		s.Target.Downstream = map[string]string{"timeout": "500ms", "retries": "1"}
	}
	// Two CPUs carry this much: where they are full all the time, every node is slow.
	busy := 0.0
	switch {
	case s.Target.Nodes > 3:
		s.Workload.Load.Rate = math.Round(s.Workload.Load.Rate / 2)
	case r.IntN(3) == 0:
		busy = math.Round(10+30*r.Float64()) / 100
	}
	at := time.Duration(0)
	for range cases {
		var length time.Duration
		var kinds []string
		faults := drawCase(r, b, &s, possible)
		for j := range faults {
			f := &faults[j]
			f.At = at + time.Duration(r.IntN(1500))*time.Millisecond
			f.For = time.Duration(4000+r.IntN(2000)) * time.Millisecond
			if j > 0 { // each is alone for a while, so that clients can tell what each does
				f.At = faults[0].At + alone + time.Duration(r.IntN(300))*time.Millisecond
				f.For = faults[0].For
			}
			length, kinds = max(length, f.At+f.For-at), append(kinds, f.Kind)
			s.Timeline.Faults = append(s.Timeline.Faults, *f)
		}
		at = turns.Next(at+length, kinds...)
	}
	return Session{s, busy}
}

// drawCase returns one fault, or two of different culprits.
func drawCase(r *rand.Rand, b *bag, s *scenarios.Scenario, possible []template) []scenarios.Fault {
	one := b.next(possible)
	out := []scenarios.Fault{drawFault(r, s, one, possible)}
	if r.Float64() < b.pairs {
		two := b.next(possible)
		for range 20 { // a fault cannot be told from another at the same place
			if two.culprit != one.culprit {
				break
			}
			two = b.next(possible)
		}
		if two.culprit != one.culprit {
			out = append(out, drawFault(r, s, two, possible))
		}
	}
	return out
}

func drawFault(r *rand.Rand, s *scenarios.Scenario, c cell, possible []template) scenarios.Fault {
	var of []template
	for _, w := range possible {
		if w.culprit == c.culprit {
			of = append(of, w)
		}
	}
	w := of[r.IntN(len(of))]
	f := scenarios.Fault{Kind: w.kind, Params: w.dose(&dice{r, mildest + (1-mildest)*r.Float64()}, s)}
	k, _ := plan.KindNamed(w.kind)
	switch {
	case w.only == "cache" && k.Where == plan.OnNodes:
		f.On = "cache"
	case w.only == "cache":
		f.From, f.To = "leader", "cache"
	case k.Where == plan.OnNodes:
		f.On = c.role
	case r.IntN(2) == 0:
		f.From = c.role
	default:
		f.To = c.role
	}
	return f
}

// A cell is what is wanted of a case.
type cell struct{ culprit, role string }

// A bag has each culprit in each role, so that none is missed by chance. The leader is in
// it twice: what one follower does is mostly hidden by the quorum.
type bag struct {
	*rand.Rand
	pairs float64 // share of cases with two culprits at once
	left  []cell
}

func (b *bag) next(possible []template) cell {
	for {
		if len(b.left) == 0 {
			for _, c := range run.Culprits {
				b.left = append(b.left, cell{c, "leader"}, cell{c, "leader"})
				if c != run.CulpritSerialization && c != run.CulpritDownstream {
					b.left = append(b.left, cell{c, "follower"})
				}
			}
			b.Shuffle(len(b.left), func(i, j int) { b.left[i], b.left[j] = b.left[j], b.left[i] })
		}
		c := b.left[0]
		b.left = b.left[1:]
		if slices.ContainsFunc(possible, func(w template) bool { return w.culprit == c.culprit }) {
			return c
		}
	}
}
