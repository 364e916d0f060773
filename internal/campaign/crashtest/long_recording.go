package crashtest

import (
	"os"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// A store takes a snapshot or compacts its files only after many writes, which the first recording and the runs with
// crash points are too short for. A long recording therefore runs the load at a high rate and without faults. The crash
// points of the rare operations that it finds are tested at a high rate too, so that their triggers need not wait long.

const (
	// fastRate is the rate of a long recording in operations per second. The load skips what the store cannot take.
	fastRate = 2000
	// firstLongRecording is the length of the first long recording. Each further one is longRecordingGrowth times as
	// long as the one before.
	firstLongRecording  = 5 * time.Second
	longRecordingGrowth = 4
	// rareOpWait is the trigger timeout, at the scenario's rate, above which a file operation counts as rare.
	rareOpWait = time.Second
)

// nextLongRecording returns the length of the long recording that should start now, or 0 if none should. The first one
// follows the first recording. Further ones use the time that is left once all crash points have been tried.
func (t *Tester) nextLongRecording() time.Duration {
	length := max(firstLongRecording, longRecordingGrowth*t.Report.LongRecording)
	isDue := t.Report.LongRecording == 0 || (t.TimeLimit > 0 && len(t.untriedPoints()) == 0)
	// Leave time for testing the crash points that the recording finds.
	if t.longRecordingActive || len(t.Report.Kinds) == 0 || !isDue || !t.CanStartTrial(2*length) {
		return 0
	}
	return length
}

// newLongRecordingJob returns a run with a load of the given length, and then a power loss.
func (t *Tester) newLongRecordingJob(length time.Duration) *search.Job {
	t.longRecordingActive = true
	crash := powerLoss
	crash.At = length
	b := newBatch(t.Like, []slot{{entries: []search.Fault{crash}}}, t.Report.RecoveryTime).withShortBaseline()
	if b.Rate > 0 {
		b.Rate = max(b.Rate, fastRate)
	}
	job := t.newJob(b, func(b batch, r search.Round, o search.RunResult) (bool, error) {
		t.longRecordingActive = false
		// Count a run without a verdict too, so that a store that cannot take the load is still tested.
		t.Report.LongRecording = length
		return t.processLongRecording(b, r, o)
	})
	job.Trials.Hurry = true
	return job
}

// processLongRecording adds the rare file operations of a finished long recording to the report.
func (t *Tester) processLongRecording(b batch, r search.Round, o search.RunResult) (bool, error) {
	if !o.HasVerdict() {
		t.AddInconclusiveRun(&t.Report.Findings, r, o.Outcome)
		return true, nil
	}
	// An ordinary run skips no operation and may share the host, so use only half of the rate that the store served.
	served := float64(o.Requests) / t.Report.LongRecording.Seconds()
	if b.Rate > 0 {
		b.Rate = max(t.Like.Rate, int(served/2)/10*10)
	}
	if !o.Kept {
		_, blamed := b.slotResults(o.Events, o.At)
		f := t.newFailure(b.slowedBy(slowdown(served, b.Rate)), blamed, r, o)
		f.CrashPoint = atLongRecording
		return true, t.QueueFailure(&t.Report.Findings, f)
	}
	ops, err := t.readFileOps(r.Dir)
	if err != nil {
		return true, err
	}
	before := len(t.Report.Kinds)
	t.addRareKinds(ops, o.Events, served, b.Rate)
	t.updateReport()
	t.Logf("%s: recorded %d more kinds of file operation in %d requests", r.Label, len(t.Report.Kinds)-before,
		o.Requests)
	return true, os.RemoveAll(r.Dir)
}

// slowdown returns how many times longer a store needs for the same writes at the given rate than in a long recording
// that served the given number of operations per second. A rate of 0 cannot be changed.
func slowdown(served float64, rate int) float64 {
	// The long recording has skipped most gets, so its operations hold more writes than those of an ordinary load.
	const writeShareFactor = 1.6
	if rate == 0 {
		return 1
	}
	return max(writeShareFactor*served/float64(rate), 1)
}

func scale(d time.Duration, factor float64) time.Duration {
	return time.Duration(float64(d) * factor).Round(minTriggerWait / 5)
}

// slowedBy returns the batch with the load before each of its faults made longer by a factor.
func (b batch) slowedBy(factor float64) batch {
	b.slots = slices.Clone(b.slots)
	for i, s := range b.slots {
		b.slots[i].entries = slices.Clone(s.entries)
		for k, f := range s.entries {
			b.slots[i].entries[k].At = scale(f.At, factor)
		}
	}
	return b
}

// addRareKinds adds the kinds of file operation of a long recording that short runs do not reach: rare operations under
// load, and the operations of a recovery that follows them. rate is the rate at which their crash points are tested.
func (t *Tester) addRareKinds(ops []run.FileOp, events []run.Event, served float64, rate int) {
	var causes []opCause
	if i := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.FaultFired }); i >= 0 {
		causes = []opCause{{PhaseRecovery, events[i].T, search.AtEnd, []search.Fault{powerLoss}}}
	}
	kinds := t.testableKinds(ops, events, causes)
	age := time.Duration(0) // the time in which the store performs all its rare operations at the given rate
	for _, seen := range kinds {
		if seen.Phase != PhaseLoad {
			continue
		}
		isRare := scale(2*seen.interval, slowdown(served, t.Like.Rate)) > rareOpWait
		seen.Rate = rate
		if !isRare {
			seen.Rate = t.Like.Rate
		}
		interval := time.Duration(float64(seen.interval) * slowdown(served, seen.Rate))
		seen.setInterval(interval)
		if k := t.Report.findKind(seen.Key); k != nil && isRare {
			k.adoptTiming(seen)
		}
		if isRare {
			age = max(age, scale(interval, 1))
		}
		t.addPoints(t.Report.addKind(seen))
	}
	for _, seen := range kinds {
		if seen.Phase == PhaseRecovery && age > 0 && t.Report.findKind(seen.Key) == nil {
			seen.Rate = rate
			seen.RecordedStart, seen.DiskVersions = 0, [2]uint64{}
			seen.Setup = []search.Fault{powerLoss}
			seen.Setup[0].At = age
			t.addPoints(t.Report.addKind(seen))
		}
	}
}

// adoptTiming gives k the rate and the trigger timeout of a long recording, unless the earlier ones have worked or
// belong to a frequent operation. Triggers that expired with the earlier timing no longer count.
func (k *Kind) adoptTiming(rare Kind) {
	if k.totalCount().withVerdict() > 0 || (k.Wait <= rareOpWait && !k.neverFired()) {
		return
	}
	k.Rate, k.Wait, k.Calls = rare.Rate, rare.Wait, rare.Calls
	for name := range k.Points {
		k.Points[name] = AttemptCounts{}
	}
}
