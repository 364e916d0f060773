package historyformat

import "cmp"

// modelGuessEvents is the number of events at the beginning of a history from which its model is inferred.
const modelGuessEvents = 5000

// A jepsenReader builds a history from the events of one of Jepsen's formats.
type jepsenReader struct {
	b       *builder
	opt     Options
	scanner txnScanner

	collector *collector // nil for a model that is checked for linearizability
	workload  workloadDetector
	modelErr  error // the error for the first event that does not fit the model
}

// read processes all events. It continues after an event that does not fit the model, because later events may show
// that the history is of another workload, which makes a more useful error.
func (j *jepsenReader) read(all records) error {
	var first []record
	var readErr error // an error after which the file cannot be read further
	for r, err := range all {
		readErr = err
		if err != nil || j.hasFinalError() {
			break
		}
		if len(first) == modelGuessEvents {
			j.addRecord(r)
			continue
		}
		first = append(first, r)
		if len(first) == modelGuessEvents {
			j.begin(first)
		}
	}
	if len(first) < modelGuessEvents {
		j.begin(first)
	}
	if err := cmp.Or(j.workload.err(j.b.h.Model), j.modelErr, readErr); err != nil || j.collector == nil {
		return err
	}
	return j.collector.finish()
}

// hasFinalError reports whether an error was found that no later event can make more specific.
func (j *jepsenReader) hasFinalError() bool {
	return j.workload.identifiedErr != nil || (j.collector != nil && j.modelErr != nil)
}

// begin chooses the model and processes the first events.
func (j *jepsenReader) begin(first []record) {
	h := j.b.h
	h.Model = cmp.Or(h.Model, detectOwnCheckModel(first))
	if h.Model.hasOwnCheck() {
		j.collector = newCollector(j.b, j.opt, first)
		j.scanner.enabled = h.Model == ListAppend
	} else {
		if h.Format != KVLog {
			h.guessModel(first)
		}
		h.ignoreNilReads = h.startsAsZero() && (j.opt.Init == nil || *j.opt.Init != "nil")
		j.modelErr = j.b.addInitialState(j.opt.Init)
	}
	for _, r := range first {
		j.addRecord(r)
	}
}

func (j *jepsenReader) addRecord(r record) {
	switch {
	case j.hasFinalError():
	case j.collector != nil:
		j.modelErr = j.collector.addRecord(r)
	case !j.workload.observe(r) && j.modelErr == nil:
		var e *event
		e, j.modelErr = ednEvent(j.b.h, r.line, r.value)
		if e != nil && j.modelErr == nil {
			j.modelErr = j.b.addEvent(e)
		}
	}
}
