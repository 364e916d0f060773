package fault

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/run"
)

// A Usage is how much of a limit the store used on one node or link. It has no bearing on whether the limit was in
// place.
type Usage struct {
	Place       string
	Used, Limit float64
	Format      func(float64) string
	IsReached   bool // whether the limit held the store back
}

// RecordUsage adds a usage to the values of a verified fault.
func (f *Findings) RecordUsage(u Usage) { f.usages = append(f.usages, u) }

func (f *Findings) reportUsage(values map[string]any) {
	if f.usages == nil {
		return
	}

	values[run.LimitReachedKey] = slices.ContainsFunc(f.usages, func(u Usage) bool { return u.IsReached })

	u := slices.MaxFunc(f.usages, func(a, b Usage) int { return cmp.Compare(a.Used/a.Limit, b.Used/b.Limit) })
	values[run.LimitUsageKey] = fmt.Sprintf("%s used %s of %s", u.Place, u.Format(u.Used), u.Format(u.Limit))
}
