package judge

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"sync"

	"brownout/internal/history"
	"brownout/internal/run"
)

// mostErrors are told; there may be thousands that differ in a number.
const mostErrors = 3

var digits = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[0-9]+(\.[0-9]+)?`) })

// clientErrors says what clients were told most often of operations that were not done, or of
// which it is not known. Texts that differ only in numbers count as one, which the first stands for.
func (rec *record) clientErrors() []run.ClientError { return commonErrors(rec.ops) }

func commonErrors(ops []history.Op) []run.ClientError {
	all := map[string]*run.ClientError{}
	for i := range ops {
		o := &ops[i]
		if o.Error == "" || o.Outcome == history.OK {
			continue
		}
		key := string(o.Outcome) + digits().ReplaceAllString(o.Error, "#")
		e := all[key]
		if e == nil {
			e = &run.ClientError{Outcome: string(o.Outcome), Text: o.Error}
			all[key] = e
		}
		e.Count++
	}
	var out []run.ClientError
	for _, key := range slices.Sorted(maps.Keys(all)) {
		out = append(out, *all[key])
	}
	slices.SortStableFunc(out, func(a, b run.ClientError) int { return cmp.Compare(b.Count, a.Count) })
	return out[:min(len(out), mostErrors)]
}
