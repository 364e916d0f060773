package diagnose

import (
	"brownout/internal/run"
)

// Bounds of a slowdown that lasts for most of a run.
const (
	leadingCalm = int64(3e9) // ns at the start that serve as its baseline
	lastingBy   = 5          // times the baseline's mean latency
)

// lastingSlowdown returns a slowdown that covers most of the run, as in a backlog that never drains. The signals take
// such a state for the baseline, so only the start of the run shows it.
func (o *Observed) lastingSlowdown() (run.SlowTime, bool) {
	calm := span{o.start, o.start + leadingCalm}
	limit := lastingBy*o.mean(calm) + muchCost
	var all span
	var length int64
	for at := calm.to; at+shortest <= o.end; at += shortest {
		if !(o.mean(span{at, at + shortest}) > limit) { // NaN without operations
			continue
		}
		if length == 0 {
			all.from = at
		}
		all.to, length = at+shortest, length+shortest
	}
	if 2*length <= o.end-o.start {
		return run.SlowTime{}, false
	}
	felt, _ := o.impact(all, []span{calm}, sigmas)
	return run.SlowTime{
		Start: all.from, End: all.to, Answer: run.Unclear, Felt: felt, Suspects: []run.Suspect{},
		Text: "clients were slowed down (" + strongestFelt(felt) + ") for most of the run, " +
			"which leaves too little baseline to name a cause",
	}, true
}
