package historyformat

import (
	"cmp"
	"sync"
)

// numEventsForModelGuess is the number of events at the beginning of a history from which its model is inferred.
const numEventsForModelGuess = 5000

// eventsPerBatch is the number of later events that are processed at a time, while the next ones are parsed.
const eventsPerBatch = 500

// A jepsenReader builds a history from the events of one of Jepsen's formats.
type jepsenReader struct {
	b       *historyBuilder
	opt     Options
	scanner eventScanner

	collector *opCollector // nil for a model that is checked for linearizability
	workload  workloadDetector
	modelErr  error // the error for the first event that does not fit the model
}

// read processes all events. It continues after an event that does not fit the model, because later events may show
// that the history is of another workload, which makes a more useful error.
func (j *jepsenReader) read(all rawEventSeq) error {
	var batch []rawEvent
	var readErr error // an error after which the file cannot be read further
	var processing sync.WaitGroup
	hasModel := false
	for r, err := range all {
		if err != nil {
			readErr = err
			break
		}

		batch = append(batch, r)
		if !hasModel && len(batch) == numEventsForModelGuess {
			j.chooseModel(batch)
			hasModel = true
		}
		if !hasModel || len(batch) < eventsPerBatch {
			continue
		}

		processing.Wait()
		if j.hasFinalError() {
			break
		}
		full := batch
		processing.Go(func() { j.addRawEvents(full) })
		batch = make([]rawEvent, 0, eventsPerBatch)
	}

	processing.Wait()
	if !hasModel {
		j.chooseModel(batch)
	}
	j.addRawEvents(batch)

	if err := cmp.Or(j.workload.unsupportedError(j.b.h.Model), j.modelErr, readErr); err != nil || j.collector == nil {
		return err
	}
	return j.collector.finish()
}

// hasFinalError reports whether an error was found that no later event can make more specific.
func (j *jepsenReader) hasFinalError() bool {
	return j.workload.identifiedErr != nil || (j.collector != nil && j.modelErr != nil)
}

func (j *jepsenReader) chooseModel(first []rawEvent) {
	h := j.b.h
	h.Model = cmp.Or(h.Model, detectDedicatedCheckModel(first))
	if h.Model.hasDedicatedCheck() {
		j.collector = newOpCollector(j.b, j.opt, first)
		j.scanner.readsSteps = h.Model == ListAppend
	} else {
		if h.Format != KVLog {
			h.guessModel(first)
		}
		h.ignoreNilReads = j.opt.IgnoreNilReads
		h.failedCASMismatches = j.opt.FailedCASMismatches
		j.modelErr = j.b.addInitialState(j.opt.InitialValue)
	}
}

func (j *jepsenReader) addRawEvents(events []rawEvent) {
	for _, r := range events {
		j.addRawEvent(r)
	}
}

func (j *jepsenReader) addRawEvent(r rawEvent) {
	switch {
	case j.hasFinalError():
	case j.collector != nil:
		j.modelErr = j.collector.addRawEvent(r)
	case !j.workload.observe(r) && j.modelErr == nil:
		e := event{line: r.line}
		var isClient bool
		if isClient, j.modelErr = e.parse(j.b.h, r); isClient && j.modelErr == nil {
			j.modelErr = j.b.addEvent(&e)
		}
	}
}
