package html

import (
	"fmt"

	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// An Outage is an interval in which no request of one class succeeded.
type Outage struct {
	Start, End int64
	Text       string
}

// collectOutages returns an Availability that appends the notable outages of a run to list.
func collectOutages(load *plan.Load, phases []run.Phase, list *[]Outage) *opstats.Availability {
	minLength := opstats.NotableOutage(phases)
	return metric.NewAvailability(load, func(class opstats.Class, o opstats.Outage) {
		if o.Length() < minLength {
			return
		}

		start := quantity.TimeOffset(o.Start)
		text := fmt.Sprintf("No %s succeeded for %s, starting at %s", class.Noun, quantity.Time(o.Length()), start)
		if o.Unended {
			text = fmt.Sprintf("No %s succeeded from %s to the end of the load", class.Noun, start)
		}
		*list = append(*list, Outage{o.Start, o.End, text})
	})
}
