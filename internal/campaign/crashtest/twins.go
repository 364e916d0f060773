package crashtest

import (
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Two crash points are equivalent if they leave the same disk contents, so that one restart tests both. The journal of
// the slowfs file system reveals two cases:
//
//   - Crashes after the same call differ only in the unsynced changes that they drop. There may be none to drop.
//   - Power losses at different calls of one recovery are equivalent if nothing became durable between those calls.

// milderVariants maps a fault variant to the variants that drop less unsynced data. Each inner value is the name of a
// probe measurement, which counts the changes that only the harsher variant drops. If that count is 0, both variants
// leave the same disk contents.
var milderVariants = map[string]map[string]string{
	strictPowerLossAfter:  {defaultPowerLossAfter: "strict_only_n", killAfter: "node_lost_n"},
	defaultPowerLossAfter: {killAfter: "node_lost_n"},
}

// A diskState identifies the disk contents that a power loss during a recovery leaves.
type diskState struct {
	start   int
	version uint64
	strict  bool
}

// predictedDisk returns the disk state that the crash point will leave, according to the recording run. It returns
// false if the recording does not predict the state.
func (p crashPoint) predictedDisk() (diskState, bool) {
	return p.diskStateAt(p.kind.RecordedStart, p.kind.DiskVersions)
}

// diskStateAt returns the disk state that the crash point leaves, and whether that state is known. start is the number
// of the node's process start during which the crash happens. versions holds the versions of the disk's durable data
// before and after the interrupted call.
func (p crashPoint) diskStateAt(start int, versions [2]uint64) (diskState, bool) {
	d := diskState{start, versions[0], p.name == strictPowerLossAfter}
	if p.injectAt == plan.HoldAfter {
		d.version = versions[1]
	}
	return d, p.faultVariant.kind == "power.loss" && !p.singleNode && !p.isDelayed && d.version > 0
}

// unattemptedPoints returns the crash points that are worth attempting and have no attempt yet, in the order in which
// they were recorded.
func unattemptedPoints(kinds []*Kind, variants []faultVariant) (points []crashPoint) {
	for _, k := range kinds {
		for _, v := range variants {
			if c, own := k.Points[v.name]; own && c.attempts() == 0 && (crashPoint{k, v}).isWorthAttempting() {
				points = append(points, crashPoint{k, v})
			}
		}
	}
	return points
}

// findWaitingPoints returns the crash points that may not need a run, because another point leaves the same disk
// contents. Their result may be copied from that point.
//
// Among points with the same disk state, the latest is the one to run, because the node may have acknowledged more
// requests by then. A milder variant does not wait at the kind where it is tried first.
func findWaitingPoints(kinds []*Kind, variants []faultVariant) map[pointID]bool {
	waiting := map[pointID]bool{}
	latest := map[diskState]crashPoint{}
	firstKind := firstKinds(kinds, variants)
	for _, p := range slices.Backward(unattemptedPoints(kinds, variants)) {
		if d, ok := p.predictedDisk(); ok && latest[d].kind != nil {
			waiting[p.id()] = true
		} else if ok {
			latest[d] = p
		} else if p.kind.Points[strictPowerLossAfter].attempts() == 0 {
			for name := range milderVariants[p.name] {
				if firstKind[name] != p.kind {
					waiting[pointID{p.kind.Key, name}] = true
				}
			}
		}
	}
	return waiting
}

// diskVersionsAt returns the versions of the disk's durable data before and after each call of the recovery that a
// fault's trigger interrupted.
func diskVersionsAt(fault string, events []run.Event, ops []run.FileOp) map[Key][2]uint64 {
	i := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.TriggerFired && e.Fault == fault })
	if i < 0 {
		return nil
	}
	fired := events[i]
	start := 1 + slices.IndexFunc(lifetimesOf(events)[fired.Node],
		func(l processLifetime) bool { return fired.T <= l.end })
	versions := map[Key][2]uint64{}
	for _, op := range ops {
		if op.Node == fired.Node && op.Start == start {
			versions[Key{PhaseRecovery, op.Op, op.File, op.PreviousOp}] = op.DurableVersions
		}
	}
	return versions
}

// passEquivalentPoints marks as passed the crash points that leave the same disk contents as p. Call it after the first
// attempt at p that passed. measurement is the probe's result in that attempt, and versions holds the disk's versions
// at the calls up to the crash.
func (t *Tester) passEquivalentPoints(p crashPoint, measurement run.Event, versions map[Key][2]uint64) {
	disk, known := p.diskStateAt(0, versions[p.kind.Key])
	for _, other := range unattemptedPoints(t.Report.Kinds, t.variants) {
		_, predicted := other.predictedDisk()
		d, _ := other.diskStateAt(0, versions[other.kind.Key])
		notReached := other.kind == p.kind && p.injectAt == plan.HoldBefore // The crash came before the call took effect.
		sameDisk := known && predicted && !notReached && d == disk
		sameCall := other.kind == p.kind && measurement.Measured[milderVariants[p.name][other.name]] == 0.0
		if _, inProgress := t.assignedPoints[other.id()]; (sameDisk || sameCall) && !inProgress {
			other.add(AttemptCounts{Passed: 1, Identical: 1})
		}
	}
}
