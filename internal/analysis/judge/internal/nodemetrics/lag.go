package nodemetrics

import (
	"math"
	"sort"
	"time"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

const (
	// usualLagWindow is the time before the first fault in which a replica's usual lag is measured.
	usualLagWindow = int64(time.Second)
	// lagJitter is how much the sampling alone can vary a lag that is measured in time.
	lagJitter = int64(200 * time.Millisecond)
	// leaderHistoryLength is for how long the leader's positions are kept, in addition to a replica's delay.
	leaderHistoryLength = int64(time.Minute)
)

// A lagSample is one comparison of a replica with its leader.
type lagSample struct {
	at               int64
	leader, position float64 // position is NaN while the node does not respond
	lag              float64
	unobserved       int64 // for how long before at the position was not read

	// isLevel is set if the replica is no further behind than usual. Under load its lag may never be 0.
	isLevel   bool
	behindFor int64 // for how long it has been further behind than usual, if its position shows that
}

// A lagReader turns the telemetry of one replica into samples.
type lagReader struct {
	consume func(lagSample)
	current lagSample

	leaderHistory []lagSample // the samples in which the leader's position rose, oldest first
	firstFault    int64
	delay         int64  // the replica's configured delay
	usualAge      *int64 // the lowest [lagReader.ageOfMissingEntries] just before firstFault
}

// readLag passes the samples of each replica, in order, to the function that consumerFor returns for it.
func readLag(rec *record.Record, consumerFor func(run.Series) func(lagSample)) error {
	firstFault := nextFaultAfter(rec, 0)
	readers := map[string]*lagReader{}
	err := run.ReadSeries(rec.Fsys, func(series run.Series) run.Sink {
		if series.Source != run.ReplicationSource {
			return nil
		}
		if readers[series.Node] == nil {
			readers[series.Node] = &lagReader{
				consume: consumerFor(series), current: emptyLagSample(0),
				firstFault: firstFault, delay: CatchUpOf(rec, series.Node).Delay,
			}
		}
		reader := readers[series.Node]
		return func(at int64, value float64) { reader.add(series.Name, at, value) }
	})
	for _, reader := range readers {
		reader.flush()
	}
	return err
}

// nextFaultAfter returns when the first fault or action after a time began, or [math.MaxInt64].
func nextFaultAfter(rec *record.Record, at int64) int64 {
	next := int64(math.MaxInt64)
	for _, e := range rec.Events {
		if (e.Type == run.FaultFired || e.Type == run.ActionStarted) && e.T > at {
			next = min(next, e.T)
		}
	}
	return next
}

func emptyLagSample(at int64) lagSample {
	return lagSample{at: at, leader: math.NaN(), position: math.NaN()}
}

func (r *lagReader) add(name string, at int64, value float64) {
	if at != r.current.at {
		r.flush()
		r.current = emptyLagSample(at)
	}

	switch name {
	case run.ReplicationLeaderPosition:
		r.current.leader = value
	case run.ReplicationPosition:
		r.current.position = value
	case run.ReplicationLag:
		r.current.lag = value
	case run.ReplicationUnobserved:
		r.current.unobserved = int64(value)
	}
}

// flush passes on the current sample, if it holds a comparison.
func (r *lagReader) flush() {
	sample := r.current
	if math.IsNaN(sample.leader) {
		return
	}

	r.recordLeader(sample)
	if !math.IsNaN(sample.position) {
		age := r.ageOfMissingEntries(sample)
		r.recordUsualAge(sample.at, age)
		sample.behindFor = max(age-r.allowedAge(), 0)
		sample.isLevel = sample.behindFor == 0
	}
	r.consume(sample)
}

func (r *lagReader) recordLeader(sample lagSample) {
	history := r.leaderHistory
	i := sort.Search(len(history), func(i int) bool { return history[i].leader >= sample.leader })
	if i == len(history) {
		history = append(history, sample)
	} else { // The leader is idle, or a new one has less of the log.
		history = history[:i+1]
		history[i].leader = sample.leader
	}

	for len(history) > 1 && history[1].at < sample.at-r.delay-leaderHistoryLength {
		history = history[1:]
	}
	r.leaderHistory = history
}

// ageOfMissingEntries returns for how long the leader has had entries that the replica lacks. Entries from the last
// sampling interval have the age 0.
func (r *lagReader) ageOfMissingEntries(sample lagSample) int64 {
	history := r.leaderHistory
	i := sort.Search(len(history), func(i int) bool { return history[i].leader > sample.position })
	switch {
	case i == len(history):
		return 0
	case i == 0: // The entries are older than the first sample.
		return sample.at - history[0].at + 1
	}

	// Assume that the leader advanced evenly while a slow probe did not read its position.
	before, after := history[i-1], history[i]
	missingShare := (after.leader - sample.position) / (after.leader - before.leader)
	unobservedAge := int64(missingShare * float64(after.unobserved))
	return sample.at - after.at + max(unobservedAge-lagJitter, 0)
}

func (r *lagReader) recordUsualAge(at, age int64) {
	window := run.Span{Start: r.firstFault - usualLagWindow, End: r.firstFault}
	if window.Contains(at) && (r.usualAge == nil || age < *r.usualAge) {
		r.usualAge = &age
	}
}

// allowedAge returns by how much time a level replica may trail its leader. It is 0 unless the replica is delayed, or
// always trailed before the first fault, as a distant one does.
func (r *lagReader) allowedAge() int64 {
	usual := max(r.delay, record.ValueOrZero(r.usualAge))
	if usual == 0 {
		return 0
	}
	return usual + lagJitter
}

// ScanPositions calls visit for each sample in which a replica has just reported its position.
func ScanPositions(rec *record.Record, visit func(node string, at int64, position, lag float64)) {
	_ = readLag(rec, func(series run.Series) func(lagSample) { // A run without telemetry has no samples.
		return func(sample lagSample) {
			if !math.IsNaN(sample.position) {
				visit(series.Node, sample.at, sample.position, sample.lag)
			}
		}
	})
}
