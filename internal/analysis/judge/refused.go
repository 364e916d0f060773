package judge

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"sync"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/workload/catalog"
)

// fewWrites is the number of writes below which a share of them says nothing.
const fewWrites = 10

// refusedWrites warns of a store that took few of the writes that were sent to it, over the run or from some time
// to its end; "" if it took most. Such a store passes every check of its history.
func (rec *record) refusedWrites() string {
	var writes []history.Op
	for i := range rec.ops {
		// A cas that found another value was answered like a read.
		if o := &rec.ops[i]; !catalog.IsRead(o.Kind) && !unsent(o) && (o.Outcome != history.OK || acknowledged(o)) {
			writes = append(writes, *o)
		}
	}
	slices.SortStableFunc(writes, func(a, b history.Op) int { return cmp.Compare(a.Call, b.Call) })
	// The onset is where failed writes outnumber acknowledged ones by most, counted from the end.
	onset, lead, best, recovered := 0, 0, 0, false
	for i, o := range slices.Backward(writes) {
		if lead++; o.Outcome == history.OK {
			lead -= 2
		}
		if lead > best {
			onset, best = i, lead
		}
		recovered = recovered || len(writes)-i == fewWrites && lead <= 0
	}
	when := "of the run"
	switch {
	case !recovered && best >= fewWrites && onset > 0:
		writes, when = writes[onset:], "from "+quantity.At(writes[onset].Call)+" to the end of the load"
	case lead <= 0 || len(writes) < fewWrites:
		return ""
	}
	failed := slices.DeleteFunc(slices.Clone(writes), func(o history.Op) bool { return o.Outcome == history.OK })
	verb, said := "refused", ""
	if errs := commonErrors(failed); len(errs) > 0 {
		if said = fmt.Sprintf(": %.200s", headline(errs[0].Text)); errs[0].Outcome != string(history.Fail) {
			verb = "did not acknowledge"
		}
	}
	return fmt.Sprintf("the store %s %d of the %d writes (%d %%) %s%s",
		verb, len(failed), len(writes), 100*len(failed)/len(writes), when, said)
}

var full = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)\bOOM\b|maxmemory|quota|no space|is full|insufficient (storage|resources)` +
		`|(space|bytes|messages|limits?) exceeded`)
})

// ranFull reports whether writes stopped because the load filled the store: it had taken writes since the last
// fault, and then answered that it has no room. A store that keeps to its limit does not hang.
func (rec *record) ranFull(w shardWrites, quiet span, p run.Progress) bool {
	if i, _ := slices.BinarySearch(w.acks, quiet.start); i == len(w.acks) || w.acks[i] > p.Start {
		return false
	}
	noRoom := 0
	for i := range rec.ops {
		o := &rec.ops[i]
		if !catalog.IsRead(o.Kind) && o.Call >= p.Start && o.Call < p.End && full().MatchString(o.Error) {
			noRoom++
		}
	}
	return noRoom > p.Tried/2
}
