package foreign

import "cmp"

// modelGuessEvents is the number of events at the beginning of a history from which its model is inferred.
const guessFrom = 5000

// A jepsenReader builds a history from the events of one of Jepsen's formats.
type jepsenReader struct {
	b       *builder
	opt     Options
	scanner txnScanner

	own      *collector // nil for a model that is checked for linearizability
	workload workload
	misfit   error // the error for the first event that does not fit the model
}

// read processes all events. It continues after an event that does not fit a register, because later events may show
// that the history is of another workload, which is the more useful error.
func (j *jepsenReader) read(all records) error {
	var first []record
	var unusable error // an error after which the file cannot be read further
	for r, err := range all {
		unusable = err
		if err != nil || j.refused() {
			break
		}
		if len(first) == guessFrom {
			j.take(r)
			continue
		}
		first = append(first, r)
		if len(first) == guessFrom {
			j.begin(first)
		}
	}
	if len(first) < guessFrom {
		j.begin(first)
	}
	if err := cmp.Or(j.workload.err(j.b.h.Model), j.misfit, unusable); err != nil || j.own == nil {
		return err
	}
	return j.own.finish()
}

// hasFinalError reports whether an error was found that no later event can make more specific.
func (j *jepsenReader) refused() bool {
	return j.workload.named != nil || j.own != nil && j.misfit != nil
}

// begin chooses the model and processes the first events.
func (j *jepsenReader) begin(first []record) {
	h := j.b.h
	h.Model = cmp.Or(h.Model, ownModel(first))
	if h.Model.hasOwnCheck() {
		j.own = newCollector(j.b, j.opt, first)
		j.scanner.enabled = h.Model == ListAppend
	} else {
		if h.Format != KVLog {
			h.guess(first)
		}
		h.nilTellsNothing = h.startsAsZero() && (j.opt.Init == nil || *j.opt.Init != "nil")
		j.misfit = j.b.begin(j.opt.Init)
	}
	for _, r := range first {
		j.take(r)
	}
}

func (j *jepsenReader) take(r record) {
	switch {
	case j.refused():
	case j.own != nil:
		j.misfit = j.own.take(r)
	case !j.workload.see(r) && j.misfit == nil:
		var e *event
		e, j.misfit = ednEvent(j.b.h, r.line, r.value)
		if e != nil && j.misfit == nil {
			j.misfit = j.b.take(e)
		}
	}
}
