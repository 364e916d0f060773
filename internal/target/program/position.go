package program

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/jsonfield"
	"brownout/internal/target/kind"
	"brownout/internal/telemetry/scrape"
)

// checkPosition validates what a position has in addition to the fields of any probe.
func checkPosition(p plan.Position) []kind.SettingError {
	reject := func(field, msg, hint string) []kind.SettingError {
		return []kind.SettingError{{Setting: "position." + field, Msg: msg, Hint: hint}}
	}
	_, _, isSeries := run.ParseSeries(p.Metric)
	switch {
	case !isSeries:
		return reject("metric", fmt.Sprintf("%q is not a series", p.Metric), `write metric: 'applied{group="data"}'`)
	case p.Metric != "" && p.Field+p.Match != "":
		return reject("metric", "a metric needs neither field nor match", "remove them")
	case p.Unit != "" && !p.HasProbe():
		return reject("unit", "position has a unit, but no probe", "add http, metric or command")
	case p.Hash != "" && p.Field == "":
		return reject("hash", "the hash must be in the same JSON response as the position", "add field, with http or command")
	case p.Hash != "" && p.Hash == p.Field:
		return reject("hash", "the position cannot be its own hash", "name the field that holds a hash of the state")
	case p.Field != "" && !p.Asked():
		return reject("field", "position has no response that could hold the field", "add http or command")
	}
	return nil
}

// extractPosition returns the position in a node's response to its position probe.
func extractPosition(response []byte, p plan.Position) (uint64, error) {
	if p.Metric != "" {
		return extractMetric(response, p.Metric)
	}

	text := string(response)
	if p.Field != "" {
		document, err := jsonfield.Parse(response)
		if err != nil {
			return 0, fmt.Errorf("%s is not JSON", quoteResponse(text))
		}
		value, ok := document.Text(p.Field)
		if !ok {
			return 0, fmt.Errorf("%s has no field %s", quoteResponse(text), p.Field)
		}
		text = value
	}

	if p.Match != "" {
		pattern, err := regexp.Compile("(?m)" + p.Match)
		if err != nil {
			return 0, err
		}
		groups := pattern.FindStringSubmatch(text)
		if groups == nil {
			return 0, fmt.Errorf("%s does not match %s", quoteResponse(text), p.Match)
		}
		text = groups[min(1, len(groups)-1)]
	}
	return parsePosition(text)
}

// extractMetric returns the value of the one series that has the name and all labels of selector.
func extractMetric(response []byte, selector string) (uint64, error) {
	name, wanted, _ := run.ParseSeries(selector)
	all, err := scrape.Parse(response, func(metric []byte) bool { return string(metric) == name })
	if err != nil {
		return 0, err
	}

	var matches []string
	for series := range all {
		if _, labels, _ := run.ParseSeries(series); hasLabels(labels, wanted) {
			matches = append(matches, series)
		}
	}
	switch len(matches) {
	case 0:
		return 0, fmt.Errorf("the metrics have no series %s", selector)
	case 1:
		return parsePosition(fmt.Sprint(all[matches[0]]))
	}
	return 0, fmt.Errorf("%s matches %d series; select one, such as %s", selector, len(matches), slices.Min(matches))
}

func hasLabels(labels, wanted map[string]string) bool {
	for name, value := range wanted {
		if labels[name] != secret.MaskLabel(name, value) { // The parser masks labels.
			return false
		}
	}
	return true
}

// parsePosition parses a decimal number, a hexadecimal one that begins with 0x, or a PostgreSQL LSN such as 0/16B3748.
func parsePosition(text string) (uint64, error) {
	text = strings.Trim(strings.TrimSpace(text), `"`)
	digits, base := text, 10
	if hex, ok := strings.CutPrefix(text, "0x"); ok {
		digits, base = hex, 16
	} else if high, low, ok := strings.Cut(text, "/"); ok && high != "" && low != "" {
		digits, base = fmt.Sprintf("%s%08s", high, low), 16
	}
	if position, err := strconv.ParseUint(digits, base, 64); err == nil {
		return position, nil
	}

	if value, err := strconv.ParseFloat(text, 64); err == nil && value >= 0 && value < math.MaxUint64 {
		return uint64(value), nil
	}
	return 0, fmt.Errorf("%s is not a position", quoteResponse(text))
}

func quoteResponse(text string) string {
	return strconv.Quote(secret.MaskAndTruncate(strings.TrimSpace(text), 100))
}
