package tool

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"brownout/internal/history"
)

// droppedRequest is a request that was due, but that the tool never sent.
var droppedRequest = request{outcome: history.Fail, err: history.DroppedByToolText}

// maxDroppedPerLine limits the number of dropped requests that one line of output adds to the history.
const maxDroppedPerLine = 1e6

// parseSkipped returns the number of dropped requests that the field "skipped" reports. The field holds either that
// number, or a flag such as "true" or "dropped" that applies to the line's own request.
func parseSkipped(text string) (n float64, isFlag bool) {
	text = strings.ToLower(strings.TrimSpace(text))
	if slices.Contains([]string{"", "false", "no", "none", "null", "nan"}, text) {
		return 0, false
	}
	if n, ok := parseNonNegative(text); ok {
		return min(math.Round(n), maxDroppedPerLine), false
	}
	if isWord := strings.TrimFunc(text, unicode.IsLetter) == ""; isWord {
		return 1, true
	}
	return 0, false
}

// iterationCounts counts the iterations of a k6 script, and the requests that they sent.
type iterationCounts struct {
	requests        float64
	ended           float64
	requestsOfEnded float64 // the value of requests when the latest iteration ended
	carry           float64 // fraction of a dropped request that rounding left over
}

// requestsIn returns how many requests the given number of iterations would have sent.
func (c *iterationCounts) requestsIn(iterations float64) float64 {
	if c.ended == 0 {
		return iterations
	}
	exact := iterations*max(c.requestsOfEnded/c.ended, 1) + c.carry
	c.carry = exact - math.Round(exact)
	return math.Round(exact)
}

// droppedIterationFields returns the measurements of a line in which k6 reports dropped iterations, or nil for any
// other line. A filter on the metric does not apply, because it only chooses the latency.
func (p *outputParser) droppedIterationFields(object map[string]any) map[string]string {
	if object["type"] != "Point" {
		return nil
	}
	for path, want := range p.requiredValues {
		if path != "metric" && fmt.Sprint(valueAt(object, path)) != want {
			return nil
		}
	}

	if object["metric"] == p.requiredValues["metric"] {
		p.iterations.requests++
	}
	switch object["metric"] {
	case "iterations":
		p.iterations.ended++
		p.iterations.requestsOfEnded = p.iterations.requests
	case "dropped_iterations":
		dropped, _ := parseSkipped(fmt.Sprint(valueAt(object, "data.value")))
		return map[string]string{
			"skipped": fmt.Sprint(p.iterations.requestsIn(dropped)),
			"end":     fmt.Sprint(valueAt(object, "data.time")),
		}
	}
	return nil
}

// maxRecentSummaries limits how many summaries back a dropped request can be moved.
const maxRecentSummaries = 3600

// emitDropped emits the dropped requests that the last of the summaries reports, each in the interval in which it was
// due. A tool such as pgbench notices them only when a stall has ended. That summary then has more requests than the
// tool's mean rate explains, and the ones before it have fewer.
func emitDropped(summaries []summary, dropped float64, emit func(request)) {
	if dropped == 0 {
		return
	}
	requests, seconds := dropped, 0.0
	for _, s := range summaries {
		requests += s.requests
		seconds += s.seconds()
	}
	shortfall := func(s summary) float64 { return math.Round(requests/seconds*s.seconds() - s.requests) }

	last := len(summaries) - 1
	surplus := min(dropped-shortfall(summaries[last]), dropped)
	for i := last - 1; i >= 0 && surplus > 0; i-- {
		missing := shortfall(summaries[i])
		// Random arrivals vary by about the square root of their number.
		if missing <= 4*math.Sqrt(summaries[i].requests) {
			break
		}
		moved := min(missing, surplus)
		summaries[i].emit(droppedRequest, moved, emit)
		surplus -= moved
		dropped -= moved
	}
	summaries[last].emit(droppedRequest, dropped, emit)
}
