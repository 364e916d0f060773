package diagnose

import (
	"io/fs"
	"iter"
	"math"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Durations for the diagnosis of a long run, in ns.
const (
	longRunThreshold = int64(300e9) // a longer run is diagnosed in chunks
	firstChunkLength = int64(20e9)
)

// diagnoseLongRun feeds a run to a [LiveBuffer] in chunks of time. load is the span in which the run's operations were
// scheduled. tool may be nil.
func diagnoseLongRun(fsys fs.FS, table *history.Table, tool *toolLoad, load run.Span, opt Options) run.Diagnosis {
	o := openRun(fsys, table, load)
	o.tool, o.blackbox = tool, opt.BlackBox
	o.end = load.Start
	buffer := &LiveBuffer{observed: o}

	nextStacks, stopStacks := iter.Pull(o.readStackSamples(fsys))
	defer stopStacks()
	nextRequests, stopRequests := iter.Pull(o.readRequestSamples(fsys))
	defer stopRequests()
	known := map[stackKey]codeLocation{}

	chunkEnd := load.Start + firstChunkLength
	diagnoseChunk := func() {
		o.addOps(table, run.Span{Start: o.end, End: chunkEnd})
		o.end = min(chunkEnd, load.End)
		for s, ok := nextStacks(); ok; s, ok = nextStacks() {
			o.addStacks(s, known)
			if s.T > chunkEnd+sampleMargin {
				break
			}
		}
		for s, ok := nextRequests(); ok; s, ok = nextRequests() {
			o.requests = append(o.requests, s)
			if s.T > chunkEnd+sampleMargin {
				break
			}
		}

		buffer.updateSlowdowns()
		if o.end < load.End {
			buffer.retireOldData()
			chunkEnd += max(totalLength(o.keptBaselines), minRecentLength)
		}
	}
	diagnoseUpTo := func(t int64) {
		for t > chunkEnd+sampleMargin && o.end < load.End {
			diagnoseChunk()
		}
	}

	if err := o.readTelemetry(fsys, diagnoseUpTo); err != nil {
		o.recordMissingData("telemetry", err)
	}
	diagnoseUpTo(math.MaxInt64)
	return o.report(buffer.slowdowns, o.analyzeWithoutBaseline(o.recent()))
}
