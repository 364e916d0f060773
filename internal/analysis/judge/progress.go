package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Even a healthy cluster needs some time for an election, and clients need time to find the leader. A longer period
// without acknowledged writes is a hang.
const (
	hangAfter = 5 * time.Second
	hangTried = 3 // minimum number of attempted writes for a hang
)

// Verdicts of run.Progress and run.Replicas.
const (
	progressOK = "ok"
	stalled    = "stalled"
	hang       = "hang"
	diverged   = "diverged"
	unknown    = "unknown"
)

// assessProgress finds the longest period in which writes were attempted and none was acknowledged. If it lasted
// hangThreshold while no fault was active and all nodes were up, it is a hang. Each shard is examined separately,
// because one shard may hang while the others work.
func (rec *record) progress(faults []run.Fault) run.Progress {
	switch source := rec.plan.Load.Source(); {
	case !source.Adjustable:
		return rec.toolProgress(faults)
	case !source.Keyed:
		return rec.httpProgress(faults)
	}
	worst := run.Progress{Verdict: run.NotChecked, Why: "no write was attempted"}
	severity := []string{progressOK, stalled, unknown, hang}
	any := false
	whole := rec.silences(span{always.start, rec.end()})
	inQuiet := make([][]silence, len(whole)) // the write gaps in each fault-free period, by shard
	long := slices.ContainsFunc(whole, func(s silence) bool {
		return s.longest.End-s.longest.Start >= int64(hangAfter)
	})
	for _, quiet := range rec.quiet(faults) {
		if quiet.end-quiet.start < int64(hangAfter) || !long && quiet.end <= rec.end() {
			continue // this period cannot contain a hang
		}
		for shard, s := range rec.silences(quiet) {
			inQuiet[shard] = append(inQuiet[shard], s)
		}
	}
	for shard, s := range whole {
		if !s.tried && rec.findWrite(shard, attempted) == nil {
			continue
		}
		s.acked = s.acked || rec.findWrite(shard, acknowledged) != nil
		noWrite := "no write"
		if rec.plan.Target.Shards() > 1 {
			noWrite = fmt.Sprint("no write to shard ", shard)
		}
		p := rec.progressOf(s, inQuiet[shard], noWrite)
		p.Shard = shard
		graver := cmp.Or(slices.Index(severity, p.Verdict)-slices.Index(severity, worst.Verdict), int(p.End-p.Start-(worst.End-worst.Start)))
		if !any || graver > 0 {
			worst = p
			any = true
		}
	}
	return worst
}

// isAttemptedWrite reports whether an operation is a write that was sent.
func attempted(o *history.Op) bool {
	return !o.Kind.IsRead() && (o.Error == "" || o.Return > o.Call)
}

// findWriteAtLoadEnd returns the first matching write to a shard that was still unfinished when the load ended.
func (rec *record) findWrite(shard int, match func(*history.Op) bool) *history.Op {
	return rec.find(span{rec.end(), always.end}, func(o *history.Op) bool {
		return match(o) && shardOf(&rec.plan.Target, o.Key) == shard
	})
}

// shardProgress judges a shard by its write gaps in the whole run and in the fault-free periods. noWrite starts its
// messages, as in "no write to shard 1".
func (rec *record) progressOf(whole silence, inQuiet []silence, noWrite string) run.Progress {
	var longest, excused, drained run.Progress
	for _, s := range inQuiet {
		p := s.longest
		silent := p.End - p.Start
		if silent < int64(hangAfter) || p.Tried < hangTried || rec.ranFull(s) {
			continue
		}
		if rec.drained(p) {
			drained = p
			continue
		}
		if rec.crashedWrites(p) {
			excused = p
			excused.Verdict = unknown
			excused.Why = "the client failed on most writes " + fromTo(span{p.Start, p.End})
			continue
		}
		stood := rec.stood(span{p.Start, p.End})
		starved := rec.starvedWrites(span{p.Start, p.End})
		quota, _ := rec.throttled([]span{{p.Start, p.End}}, 0)
		starved = max(starved, int64(quota.Share*float64(silent)))
		if silent-stood-starved < int64(hangAfter) {
			excuse := "the load generator itself stalled"
			if starved > stood {
				excuse = "the testbed starved the nodes of CPU time"
			}
			p.Verdict = unknown
			p.Why = fmt.Sprintf("%s was acknowledged for %s starting at %s, but %s for %s of that time", noWrite,
				quantity.Time(silent), quantity.At(p.Start), excuse, quantity.Time(max(stood, starved)))
			if silent > excused.End-excused.Start {
				excused = p
			}
			continue
		}
		if silent > longest.End-longest.Start {
			longest = p
		}
	}
	switch {
	case longest.End > longest.Start:
		longest.Verdict = hang
		longest.Why = fmt.Sprintf("hang: %s was acknowledged for %s starting at %s (%d attempted), "+
			"with no fault active and a quorum up", noWrite,
			quantity.Time(longest.End-longest.Start), quantity.At(longest.Start), longest.Tried)
		return longest
	case excused.End > excused.Start:
		return excused
	case drained.End > drained.Start && drained.End == whole.longest.End:
		drained.Verdict = stalled
		drained.Why = noWrite + " was acknowledged " + fromTo(span{drained.Start, drained.End}) + ", while a backlog drained"
		return drained
	}
	longest = whole.longest
	longest.Verdict = progressOK
	if longest.End-longest.Start >= int64(hangAfter) && longest.Tried >= hangTried || !whole.acked {
		longest.Verdict = stalled
		longest.Why = fmt.Sprintf("%s was acknowledged for %s starting at %s", noWrite,
			quantity.Time(longest.End-longest.Start), quantity.At(longest.Start))
	}
	return longest
}

// generatorStallTime returns how long the load generator stalled during s, according to its own records. Older runs
// lack those records, so for them it assumes that the generator's maximum lateness fell within s.
func (rec *record) stood(s span) (sum int64) {
	l := rec.bed.load
	switch {
	case l == nil:
		return 0
	case l.Still == nil:
		return min(l.Max, s.end-s.start)
	}
	for _, x := range l.Still {
		sum += max(min(x.End, s.end)-max(x.Start, s.start), 0)
	}
	return sum
}

// A span is the half-open interval [start, end), in ns since the start of the run.
type span struct{ start, end int64 }

// A writeGaps tracks the longest time without an acknowledged write on one shard in a period.
type silence struct {
	longest      run.Progress // the longest gap: from a write's call to the next acknowledgement or the period's end
	open         run.Progress // the gap since the last acknowledgement
	tried, acked bool
	firstAck     int64
}

func (s *silence) call(at int64) {
	if s.open.Tried == 0 {
		s.open.Start = at
	}
	s.open.Tried++
	s.tried = true
}

func (s *silence) end(at int64) {
	s.open.End = at
	if s.open.Tried > 0 && at-s.open.Start > s.longest.End-s.longest.Start {
		s.longest = s.open
	}
	s.open = run.Progress{}
}

// merge processes sorted call and acknowledgement times. If both are equal, the acknowledgement comes first.
func (s *silence) merge(calls, acks []int64) {
	if len(acks) > 0 && !s.acked {
		s.acked = true
		s.firstAck = acks[0]
	}
	for _, ack := range acks {
		for ; len(calls) > 0 && calls[0] < ack; calls = calls[1:] {
			s.call(calls[0])
		}
		s.end(ack)
	}
	for _, at := range calls {
		s.call(at)
	}
}

// writeGapsByShard returns the write gaps of each shard in a period.
func (rec *record) silences(period span) []silence {
	out := make([]silence, rec.plan.Target.Shards())
	calls := make([][]int64, len(out))
	acks := make([][]int64, len(out))
	for part := range rec.parts(period) {
		for o := range rec.during(part.start, part.end) {
			shard := shardOf(&rec.plan.Target, o.Key)
			if part.has(o.Return) && acknowledged(o) {
				acks[shard] = append(acks[shard], o.Return)
			}
			if part.has(o.Call) && attempted(o) {
				calls[shard] = append(calls[shard], o.Call)
			}
		}
		for i := range out {
			slices.Sort(calls[i])
			slices.Sort(acks[i])
			out[i].merge(calls[i], acks[i])
			calls[i] = calls[i][:0]
			acks[i] = acks[i][:0]
		}
	}
	for i := range out {
		out[i].end(period.end)
	}
	return out
}

// faultFreeSpans returns the periods of the run in which no fault was active, and every node was up and not stalled.
func (rec *record) quiet(faults []run.Fault) []span {
	end := rec.end()
	busy := []span{}
	for _, f := range faults {
		if f.End > 0 {
			until := f.End
			_, restarts := f.Requested["restart_ns"] // a restart ends when its nodes are ready; see unavailablePeriods
			if f.Healed != run.HealedYes && !restarts {
				until = end // the fault may have lasted until the end
			}
			busy = append(busy, span{f.Start, until})
		}
	}
	for _, d := range rec.nodeStalls() {
		if d.of == ofNodes {
			busy = append(busy, d.span)
		}
	}
	busy = append(busy, rec.unavailable(end)...)
	slices.SortFunc(busy, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	var out []span
	at := int64(0)
	for _, b := range busy {
		if b.start > at {
			out = append(out, span{at, b.start})
		}
		at = max(at, b.end)
	}
	if at < end {
		out = append(out, span{at, end})
	}
	return out
}

// compareReplicas compares the digests that the nodes reported for their states.
func (rec *record) replicas() run.Replicas {
	out := run.Replicas{Verdict: progressOK, States: []run.Replica{}}
	var missing []string
	for _, r := range rec.bed.replicas {
		if r.SHA256 == "" {
			missing = append(missing, r.node+": "+r.why)
			continue
		}
		out.States = append(out.States, run.Replica{Node: r.node, Shard: or0(r.Shard), Applied: int64(r.Applied), SHA256: r.SHA256})
	}
	sets := map[string]string{} // replica set by node name
	for _, n := range rec.nodes {
		sets[n.Name] = n.Set
	}
	compared := 0
	wanted := 0
	for i, a := range out.States {
		peers := 0 // number of earlier states of the same shard and replica set
		for _, b := range out.States[:i] {
			if a.Shard != b.Shard || sets[a.Node] != sets[b.Node] {
				continue
			}
			peers++
			if a.Applied != b.Applied {
				continue
			}
			compared++
			if a.SHA256 != b.SHA256 {
				of := rec.shardName(a.Shard)
				if of != "" {
					of = " of" + of
				}
				out.Verdict = diverged
				out.Why = fmt.Sprintf("replicas differ: %s and %s both applied the log%s up to %d, "+
					"but their states differ (sha256 %.12s… and %.12s…)",
					b.Node, a.Node, of, a.Applied, b.SHA256, a.SHA256)
				return out
			}
		}
		wanted += min(peers, 1)
	}
	switch {
	case len(missing) > 0:
		out.Verdict = unknown
		out.Why = "state digest unavailable: " + strings.Join(missing, "; ")
	case compared < wanted:
		out.Verdict = unknown
		out.Why = "the nodes were at different applied log indexes when their digests were read"
	case len(out.States) == 0:
		out.Verdict = unknown // no digests were requested
	}
	return out
}

// shardSuffix returns " shard N" if the target has several shards, or else "".
func (rec *record) shardName(shard int) string {
	if rec.plan.Target.Shards() == 1 {
		return ""
	}
	return fmt.Sprintf(" shard %d", shard)
}

// countOverlaps counts the operations that were in flight while each fault was active.
func (rec *record) overlap(faults []run.Fault) {
	for i := range faults {
		f := &faults[i]
		if f.End == 0 && f.Start == 0 {
			continue
		}
		for o := range rec.during(f.Start, f.End) {
			if o.Call <= f.End && o.Return >= f.Start {
				f.Overlap++
				if o.Outcome == history.OK && o.Return <= f.End {
					f.Answered++
				}
			}
		}
		if f.Overlap == 0 && rec.stalledBy(f) {
			f.Overlap = 1
		}
	}
}
