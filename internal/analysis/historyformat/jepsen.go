package historyformat

import "cmp"

// numEventsForModelGuess is the number of events at the beginning of a history from which its model is inferred.
const numEventsForModelGuess = 5000

// A jepsenReader builds a history from the events of one of Jepsen's formats.
type jepsenReader struct {
	b       *historyBuilder
	opt     Options
	scanner txnScanner

	collector *opCollector // nil for a model that is checked for linearizability
	workload  workloadDetector
	modelErr  error // the error for the first event that does not fit the model
}

// read processes all events. It continues after an event that does not fit the model, because later events may show
// that the history is of another workload, which makes a more useful error.
func (j *jepsenReader) read(all rawEventSeq) error {
	var first []rawEvent
	var readErr error // an error after which the file cannot be read further
	for r, err := range all {
		readErr = err
		if err != nil || j.hasFinalError() {
			break
		}
		if len(first) == numEventsForModelGuess {
			j.addRawEvent(r)
			continue
		}
		first = append(first, r)
		if len(first) == numEventsForModelGuess {
			j.processFirstEvents(first)
		}
	}
	if len(first) < numEventsForModelGuess {
		j.processFirstEvents(first)
	}
	if err := cmp.Or(j.workload.unsupportedError(j.b.h.Model), j.modelErr, readErr); err != nil || j.collector == nil {
		return err
	}
	return j.collector.finish()
}

// hasFinalError reports whether an error was found that no later event can make more specific.
func (j *jepsenReader) hasFinalError() bool {
	return j.workload.identifiedErr != nil || (j.collector != nil && j.modelErr != nil)
}

// processFirstEvents chooses the model and processes the first events.
func (j *jepsenReader) processFirstEvents(first []rawEvent) {
	h := j.b.h
	h.Model = cmp.Or(h.Model, detectDedicatedCheckModel(first))
	if h.Model.hasDedicatedCheck() {
		j.collector = newOpCollector(j.b, j.opt, first)
		j.scanner.enabled = h.Model == ListAppend
	} else {
		if h.Format != KVLog {
			h.guessModel(first)
		}
		h.ignoreNilReads = j.opt.IgnoreNilReads
		h.failedCASMismatches = j.opt.FailedCASMismatches
		j.modelErr = j.b.addInitialState(j.opt.InitialValue)
	}
	for _, r := range first {
		j.addRawEvent(r)
	}
}

func (j *jepsenReader) addRawEvent(r rawEvent) {
	switch {
	case j.hasFinalError():
	case j.collector != nil:
		j.modelErr = j.collector.addRawEvent(r)
	case !j.workload.observe(r) && j.modelErr == nil:
		var e *event
		e, j.modelErr = parseEDNEvent(j.b.h, r.line, r.value)
		if e != nil && j.modelErr == nil {
			j.modelErr = j.b.addEvent(e)
		}
	}
}
