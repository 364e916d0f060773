package crashtest

import (
	"cmp"
	"math"
	"path"
	"slices"
	"time"

	"brownout/internal/campaign/search"
)

// A crashtest orders its crash points in passes, so that a short search has the breadth of a complete one. Pass 0 has
// one crash point for each kind of file operation, and one for each fault variant. Each further pass has one more crash
// point for each kind. A kind begins with its harshest fault, which often makes the milder ones unnecessary.

// A rankedPoint is a crash point with the number of its pass.
type rankedPoint struct {
	crashPoint
	pass int
}

// rankPoints returns the available crash points in the order in which to attempt them. Points that already have a
// verdict come last. isAssigned reports whether a run in progress will attempt a point.
func rankPoints(
	kinds []*Kind, variants []faultVariant, isAvailable, isAssigned func(crashPoint) bool,
) []rankedPoint {
	firstKind := firstKinds(kinds, variants)
	var first, others []rankedPoint
	for _, k := range orderForVariety(kinds) {
		points := k.orderedPoints(variants)
		pass := 0
		for _, p := range points {
			if p.attemptCounts().attempts() > 0 || isAssigned(p) || firstKind[p.name] == k {
				pass++
			}
		}
		for _, p := range points {
			switch {
			case !isAvailable(p) || isAssigned(p):
			case firstKind[p.name] == k && p.attemptCounts().attempts() == 0:
				first = append(first, rankedPoint{p, 0})
			default:
				others = append(others, rankedPoint{p, p.delayedPass(pass)})
				pass++
			}
		}
	}
	slices.SortStableFunc(others, func(a, b rankedPoint) int {
		return cmp.Or(cmp.Compare(a.attemptCounts().withVerdict(), b.attemptCounts().withVerdict()),
			cmp.Compare(a.pass, b.pass), cmp.Compare(a.kind.rankInPass(), b.kind.rankInPass()))
	})
	return append(first, others...)
}

// orderedPoints returns the kind's crash points, those with the fewest attempts first, and otherwise in the order of
// the variants.
func (k *Kind) orderedPoints(variants []faultVariant) (points []crashPoint) {
	for _, v := range variants {
		if _, own := k.Points[v.name]; own {
			points = append(points, crashPoint{k, v})
		}
	}
	slices.SortStableFunc(points, func(a, b crashPoint) int {
		return cmp.Or(cmp.Compare(a.attemptCounts().attempts(), b.attemptCounts().attempts()),
			cmp.Compare(a.tornRank(), b.tornRank()))
	})
	return points
}

// tornRank moves a torn write within the points of its kind. It is the harshest fault for a write, so it comes first.
// If few of the writes can be torn, its trigger may expire, so it waits until another point of the kind was attempted.
func (p crashPoint) tornRank() int {
	switch {
	case p.isTorn() && p.kind.TearableShare >= 0.5:
		return -1
	case p.isTorn() && p.kind.totalCount().attempts() == 0:
		return 1
	}
	return 0
}

// rankInPass orders the kinds of file operation within a pass. Those under load come first, since only they run while
// the store acknowledges writes. Very rare ones and all others follow by how long they keep a run waiting. Those
// that a chain has missed come last, since each needs a recovery of its own and may not occur again.
func (k *Kind) rankInPass() int {
	const waitPerRank = 4 * time.Second
	switch {
	case k.MissedInChain:
		return math.MaxInt
	case k.Phase == PhaseLoad && k.Wait < maxTriggerWait:
		return 0
	case k.Phase == PhaseRecovery: // A chain makes these points quick, unless the crash before them has a trigger.
		return 1 + int(search.LatestEnd(k.Setup)/waitPerRank)
	}
	return 2 + int(k.Wait/waitPerRank)
}

// delayedPass returns the pass of a crash point that is its kind's nth, counted from 0. A slow fault comes after all
// others, unless it is the kind's first point.
func (p crashPoint) delayedPass(n int) int {
	if n > 0 && p.isSlow() {
		return n + len(faultVariants)
	}
	return n
}

// firstKinds returns the result of [firstKindFor] for each fault variant, by the variant's name.
func firstKinds(kinds []*Kind, variants []faultVariant) map[string]*Kind {
	first := map[string]*Kind{}
	for _, v := range variants {
		first[v.name] = firstKindFor(kinds, v)
	}
	return first
}

// firstKindFor returns the kind of file operation at which a fault variant is tried first, or nil if there is none. It
// prefers the most frequent fsync under load, on which acknowledged writes depend, then the most frequent other
// operation under load, and then the kind with the shortest wait. It skips the kinds at which an attempt has missed.
func firstKindFor(kinds []*Kind, v faultVariant) *Kind {
	candidates := slices.DeleteFunc(slices.Clone(kinds), func(k *Kind) bool {
		counts := k.Points[v.name]
		hasMissed := k.neverFired() || (counts.attempts() > 0 && counts.withVerdict() == 0)
		return hasMissed || k.Phase == PhaseFirstStart || !v.appliesTo(k)
	})
	if len(candidates) == 0 {
		return nil
	}
	quickest := slices.MinFunc(candidates, func(a, b *Kind) int { return cmp.Compare(a.Wait, b.Wait) })
	return cmp.Or(mostFrequent(candidates, "fsync"), mostFrequent(candidates, ""), quickest)
}

// mostFrequent returns the most frequent kind under load with the given operation, or with any if op is "". It returns
// nil if there is none.
func mostFrequent(kinds []*Kind, op string) (busiest *Kind) {
	rate := func(k *Kind) float64 { return float64(k.Calls) / k.Wait.Seconds() }
	for _, k := range kinds {
		if k.Phase == PhaseLoad && cmp.Or(op, k.Op) == k.Op && (busiest == nil || rate(k) > rate(busiest)) {
			busiest = k
		}
	}
	return busiest
}

// opsByPriority orders file operations by how much state a crash at each can expose. Operations that commit data come
// first.
var opsByPriority = []string{
	"fsync", "rename", "unlink", "write", "truncate", "create", "link", "fallocate", "mkdir", "rmdir", "open", "read",
}

// orderForVariety sorts kinds of file operation so that neighbours differ: the first kind of each file comes before the
// second kind of any file, and the phases alternate.
func orderForVariety(kinds []*Kind) []*Kind {
	kinds = slices.SortedFunc(slices.Values(kinds), func(a, b *Kind) int {
		return cmp.Or(cmp.Compare(slices.Index(opsByPriority, a.Op), slices.Index(opsByPriority, b.Op)),
			cmp.Compare(a.File, b.File), cmp.Compare(a.PreviousOp, b.PreviousOp),
			cmp.Compare(slices.Index(phases, a.Phase), slices.Index(phases, b.Phase)))
	})
	interleave(kinds, func(k *Kind) string { return string(k.Phase) + path.Base(k.File) })
	interleave(kinds, func(k *Kind) string { return string(k.Phase) })
	return kinds
}

// interleave reorders kinds round-robin by their groups.
func interleave(kinds []*Kind, group func(*Kind) string) {
	seen := map[string]int{}
	round := map[*Kind]int{}
	for _, k := range kinds {
		round[k] = seen[group(k)]
		seen[group(k)]++
	}
	slices.SortStableFunc(kinds, func(a, b *Kind) int { return cmp.Compare(round[a], round[b]) })
}
