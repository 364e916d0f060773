package foreign

import "cmp"

// guessFrom is the number of events at the beginning of a history by which its model is chosen.
const guessFrom = 5000

// readJepsen reads the events of one of Jepsen's formats. After an event that does not fit the
// model it reads on, since later events may show that the history is of another workload: that is
// the more useful error.
func readJepsen(all records, b *builder, init *string) error {
	var (
		w        workload
		first    []record
		began    bool
		misfit   error // the first event that does not fit the model
		unusable error // the file cannot be read further
	)
	take := func(r record) {
		if misfit != nil {
			return
		}
		var e *event
		e, misfit = ednEvent(b.h, r.line, r.value)
		if e != nil && misfit == nil {
			misfit = b.take(e)
		}
	}
	begin := func() {
		began = true
		if b.h.Format != KVLog {
			b.h.guess(first)
		}
		b.h.nilTellsNothing = b.h.startsAsZero() && (init == nil || *init != "nil")
		misfit = b.begin(init)
		for _, r := range first {
			take(r)
		}
	}
	for r, err := range all {
		unusable = err
		if err != nil || w.see(r) {
			break
		}
		if began {
			take(r)
		} else {
			first = append(first, r)
			if len(first) == guessFrom {
				begin()
			}
		}
	}
	if !began {
		begin()
	}
	return cmp.Or(w.err(b.h.Model), misfit, unusable)
}
