package checker

import (
	"cmp"
	"context"
	"math"
	"slices"

	"brownout/internal/history"
)

// A Level reports which consistency levels below linearizability the reads of one mode (from the leader, from
// followers, ...) satisfied. A linearizable history satisfies all of them.
//
// Counts are lower bounds. Version a is older than b only if a was visible before b's write was called, and b is
// visible only after its write, or a read of it, has returned.
type Level struct {
	Mode  string
	Reads int

	Stale       int   // the number of reads of a version that was overwritten before the read was called
	StaleMax    int64 // the maximum staleness, in ns
	StaleP99    int64 // the 99th percentile of staleness over all reads, in ns
	VersionsMax int   // the largest number of writes that a single read missed

	ReadYourWrites Guarantee // a client reads its own last write, or a newer one
	MonotonicReads Guarantee // a client never reads an older version than before
	// MonotonicWrites requires that a client that read a write does not then read an earlier write of the same writer.
	MonotonicWrites Guarantee
	// WritesFollowReads requires that a client that read a write does not then read a version that the writer had read
	// before that write.
	WritesFollowReads Guarantee
}

// A Guarantee counts how often a session guarantee was exercised and violated.
type Guarantee struct {
	// Checked is the number of reads that the guarantee applied to, and Broken is the number that violated it.
	Checked, Broken int
	First           int64 // the ID of the first operation that violated the guarantee
}

// record counts one read, which violated the guarantee if broken is set. If several keys have violations, g.First comes
// from the key that sorts first. firstKey holds that key.
func (g *Guarantee) record(broken bool, o *op, firstKey *string) {
	g.Checked++
	if broken {
		g.Broken++
		if g.Broken == 1 || o.Key < *firstKey {
			g.First = o.ID
			*firstKey = o.Key
		}
	}
}

// A sessionVersion is the state of a key from one write to the next, as the checks of session guarantees need it.
type sessionVersion struct {
	call      int64 // the call time of the version's write; math.MinInt64 for the initial state
	client    int   // the client that wrote the version; math.MinInt for the initial state
	visibleAt int64 // the time by which the version had certainly been written
	// writerLastRead is the version that the writing client had last read, or nil.
	writerLastRead *sessionVersion
}

// olderThan reports whether version v certainly came before version w.
func (v *sessionVersion) olderThan(w *sessionVersion) bool { return v.visibleAt < w.call }

// maxMissedWrites limits the missed writes that are counted for one read.
const maxMissedWrites = 1000

// Levels returns the weaker consistency levels of each read mode, sorted by mode. mode returns "" for reads to skip.
func Levels(ops []history.Op, mode func(*history.Op) string) []Level {
	levels, _ := LevelsContext(context.Background(), ops, mode) // the only error is cancellation
	return levels
}

// LevelsContext is [Levels] with cancellation. Its only error is ctx's.
func LevelsContext(ctx context.Context, ops []history.Op, mode func(*history.Op) string) ([]Level, error) {
	all := newLevelAccumulator(mode, len(ops))
	all.add(ctx, ops)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return all.result(), nil
}

// A levelAccumulator sums up the consistency levels of keys, which can be added in any order.
type levelAccumulator struct {
	readModeOf        func(*history.Op) string
	stalenessTailSize int // the number of largest staleness values that are needed to compute the p99
	byMode            map[string]*readModeTotals
}

// A readModeTotals is the [Level] of one read mode while it is being accumulated.
type readModeTotals struct {
	Level
	staleness []int64   // the largest staleness values so far, in ns
	firstKeys [4]string // for each of the four guarantees, the key of its first violation
}

// newLevelAccumulator returns an empty accumulator. reads is an upper bound on the number of reads.
func newLevelAccumulator(mode func(*history.Op) string, reads int) *levelAccumulator {
	return &levelAccumulator{readModeOf: mode, stalenessTailSize: reads/100 + 1, byMode: map[string]*readModeTotals{}}
}

// add accumulates the keys in ops. ops must contain all operations of those keys.
func (all *levelAccumulator) add(ctx context.Context, ops []history.Op) {
	for _, k := range splitByKey(ops) {
		addKeyLevels(ctx, &k, all)
	}
}

func (t *readModeTotals) addStale(ns int64, tail int) {
	t.Stale++
	t.staleness = append(t.staleness, ns)
	if len(t.staleness) > 2*tail {
		slices.Sort(t.staleness)
		t.staleness = slices.Delete(t.staleness, 0, len(t.staleness)-tail)
	}
}

func (all *levelAccumulator) result() []Level {
	out := []Level{}
	for _, l := range all.byMode {
		slices.Sort(l.staleness)
		if n := len(l.staleness); n > 0 {
			l.StaleMax = l.staleness[n-1]
			if late := n - 1 - l.Reads/100; late >= 0 {
				l.StaleP99 = l.staleness[late]
			}
		}
		out = append(out, l.Level)
	}
	slices.SortFunc(out, func(a, b Level) int { return cmp.Compare(a.Mode, b.Mode) })
	return out
}

// A session tracks the reads and writes of one client on one key.
type session struct {
	lastWrite  *sessionVersion // the version of the client's last acknowledged write
	lastRead   *sessionVersion // the version that the client read last
	newestRead *sessionVersion // the most recently written of the versions that the client has read

	newestByWriter map[int]*sessionVersion // like newestRead, but separately for each writing client
	// the versions that the writers of the client's reads had themselves last read
	dependencies     map[*sessionVersion]bool
	newestDependency *sessionVersion // the most recently written version in dependencies
}

// recordRead records that the session's client read version v.
func (s *session) recordRead(v *sessionVersion) {
	s.lastRead = v
	if s.newestRead == nil || s.newestRead.call < v.call {
		s.newestRead = v
	}
	if s.newestByWriter == nil {
		s.newestByWriter = map[int]*sessionVersion{}
		s.dependencies = map[*sessionVersion]bool{}
	}
	if n := s.newestByWriter[v.client]; n == nil || n.call < v.call {
		s.newestByWriter[v.client] = v
	}
	if p := v.writerLastRead; p != nil {
		s.dependencies[p] = true
		if s.newestDependency == nil || s.newestDependency.call < p.call {
			s.newestDependency = p
		}
	}
}

func addKeyLevels(ctx context.Context, k *keyHistory, all *levelAccumulator) {
	ops := k.ops
	sortOps(ops) // sessions and version numbers rely on call order
	found, ok := observedVersions(k)
	if !ok {
		return
	}
	versions := make([]sessionVersion, 1, len(ops)+1)
	versions[0] = sessionVersion{call: math.MinInt64, client: math.MinInt, visibleAt: math.MinInt64}
	for i := range ops {
		if o := &ops[i]; o.mayWrite() {
			versions = append(versions, sessionVersion{call: o.Call, client: o.Client, visibleAt: o.ret})
		}
	}
	for i := range ops {
		if n := found[i]; n > 0 {
			v := &versions[n]
			// Even if the read returned before the write was called, the version cannot be visible before that call.
			v.visibleAt = max(v.call, min(v.visibleAt, ops[i].Return))
		}
	}
	first := make([]int64, len(versions)+1) // first[i] is the earliest visibleAt among versions[i:]
	first[len(versions)] = math.MaxInt64
	for i := len(versions) - 1; i > 0; i-- {
		first[i] = min(first[i+1], versions[i].visibleAt)
	}
	sessions := map[int]*session{}
	wrote := 0
	for i := range ops {
		o := &ops[i]
		if i&0xfff == 0 && ctx.Err() != nil {
			return
		}
		s := sessions[o.Client]
		if s == nil {
			s = &session{}
			sessions[o.Client] = s
		}
		if n := found[i]; n >= 0 {
			v := &versions[n]
			name := ""
			if o.Kind == history.Get {
				name = all.readModeOf(o.Op)
			}
			if name != "" {
				l := all.byMode[name]
				if l == nil {
					l = &readModeTotals{Level: Level{Mode: name}}
					all.byMode[name] = l
				}
				l.Reads++
				after := firstCalledAfter(versions, int(n), v.visibleAt)
				if since := first[after]; since < o.Call {
					l.addStale(o.Call-since, all.stalenessTailSize)
					missed := 0
					for n := after; n < len(versions) && versions[n].call < o.Call && missed < maxMissedWrites; n++ {
						if versions[n].visibleAt < o.Call {
							missed++
						}
					}
					l.VersionsMax = max(l.VersionsMax, missed)
				}
				l.checkGuarantees(s, v, o)
			}
			s.recordRead(v)
		}
		if o.mayWrite() {
			wrote++
			v := &versions[wrote]
			v.writerLastRead = s.lastRead
			if o.completed() {
				s.lastWrite = v
			}
		}
	}
}

// firstCalledAfter returns the index of the first version after n whose write was called after t. The result is usually
// close to n, so the search starts there with growing steps.
func firstCalledAfter(versions []sessionVersion, n int, t int64) int {
	low, high := n+1, n+1
	for step := 1; high < len(versions) && versions[high].call <= t; step *= 2 {
		low, high = high+1, high+step
	}
	high = min(high, len(versions))
	i, _ := slices.BinarySearchFunc(versions[low:high], t,
		func(v sessionVersion, t int64) int { return cmp.Compare(v.call, t+1) })
	return low + i
}

// checkGuarantees checks the four session guarantees for operation o, which read version v in session s.
func (t *readModeTotals) checkGuarantees(s *session, v *sessionVersion, o *op) {
	if s.lastWrite != nil {
		t.ReadYourWrites.record(v.olderThan(s.lastWrite), o, &t.firstKeys[0])
	}
	if s.newestRead == nil {
		return
	}
	t.MonotonicReads.record(v.olderThan(s.newestRead), o, &t.firstKeys[1])
	if v == s.lastRead {
		return
	}
	if n := s.newestByWriter[v.client]; n != nil && n != v {
		t.MonotonicWrites.record(v.call < n.call, o, &t.firstKeys[2])
	}
	if s.newestDependency != nil {
		t.WritesFollowReads.record(s.dependencies[v] || v.olderThan(s.newestDependency), o, &t.firstKeys[3])
	}
}

// observedVersions returns the version that each operation found: the number of its write, counted from 1, or 0 for the
// initial state, or a negative number if the version is unknown. ok is false if the key's values cannot identify their
// writes at all.
func observedVersions(k *keyHistory) (found []int32, ok bool) {
	ops := k.ops
	found = make([]int32, len(ops))
	if !k.hasAppends {
		// Try a blockEngine first, because its hash table is twice as fast as a valueIndex.
		if e := (blockEngine{ops: ops}); e.registerVersions(k.numWrites, k.hasAppends, k.hasCASWithoutResult) == "" {
			for i := range found {
				found[i] = unwrittenValue
				if f := &e.packedOps[i]; f.observesState {
					found[i] = f.foundVersion
				}
			}
			return found, true
		}
	}
	w := newValueIndex(ops)
	if w.hasEmptyValue {
		return nil, false
	}
	numbers := make([]int32, len(ops))
	n := int32(0)
	for i := range ops {
		if ops[i].mayWrite() {
			n++
			numbers[i] = n
		}
	}
	for i := range ops {
		found[i] = -1
		if o := &ops[i]; !o.observesState() || (o.Result == nil && w.hasDeleteToAbsent) {
			continue
		}
		switch p := w.parse(ops[i].Result); {
		case p.parseCount != 1:
		case len(p.parts) == 0:
			found[i] = 0
		default:
			if by, only := w.soleWriter(p.parts[len(p.parts)-1]); only {
				found[i] = numbers[by]
			}
		}
	}
	return found, true
}
