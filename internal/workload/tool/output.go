package tool

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/nearest"
	"brownout/internal/plan"
)

// MeasurementNames returns the names of the fields that can be extracted from a line of the tool's output. A line with
// rate or count summarizes an interval; any other line is one request, or reports requests that the tool dropped.
func MeasurementNames() []string {
	return []string{
		"latency", "latency_ns", "latency_us", "latency_ms", "latency_s", "error", "ok", "status", "start", "end",
		"node", "rate", "count", "errors", "error_rate", "skipped", "elapsed_s",
	}
}

var latencyUnits = []struct {
	name string
	unit time.Duration
}{
	{"latency_ns", time.Nanosecond},
	{"latency_us", time.Microsecond},
	{"latency_ms", time.Millisecond},
	{"latency_s", time.Second},
}

// Limits on the numbers in a line of output, which comes from the user's tool.
const (
	maxLatency = 24 * time.Hour
	// maxRate is in requests per second.
	maxRate = 2e6
)

// An outputParser turns the lines that a load tool prints into requests.
type outputParser struct {
	regex          *regexp.Regexp
	jsonPaths      map[string]string // the JSON path of each measurement
	requiredValues map[string]string // the value that a line must have at each JSON path

	// trustsOK is set if a line whose "ok" field is true counts as a success whatever its "status" field holds. The
	// tool has then already decided whether the status is an error.
	trustsOK   bool
	countsOnly bool // the tool's summaries have no latency

	intervalStart time.Duration // when the previous summary arrived, or the tool started
	elapsed       float64       // the elapsed_s field of the previous summary
	// summaryNumber counts the summaries so far. The requests of a summary get its number as their client number.
	summaryNumber int
	carry         float64   // fraction of a request that rounding left over
	recent        []summary // the latest summaries of the current process
	iterations    iterationCounts
}

// CheckOutput returns an error if a description of a tool's output cannot yield measurements.
func CheckOutput(o plan.Output) error {
	_, err := newOutputParser(o)
	return err
}

func newOutputParser(o plan.Output) (*outputParser, error) {
	_, preset := plan.OutputPresets[o.Format]
	o = o.Resolved()
	p := &outputParser{jsonPaths: map[string]string{}, requiredValues: o.Where, trustsOK: preset}
	for _, name := range MeasurementNames() {
		p.jsonPaths[name] = name
	}
	names := slices.Sorted(maps.Keys(o.Keys))
	switch {
	case o.Regex != "" && len(o.Keys) > 0:
		return nil, errors.New("output has both regex and json; remove one of them")
	case o.Regex != "" && len(o.Where) > 0:
		return nil, errors.New("where selects JSON lines; remove it, and select the lines with the regex")
	case o.Regex != "":
		var err error
		if p.regex, err = regexp.Compile(o.Regex); err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(slices.Clone(p.regex.SubexpNames()), func(n string) bool { return n == "" })
	case len(o.Keys) > 0:
		p.jsonPaths = o.Keys
	default:
		return p, nil
	}
	for _, name := range names {
		if all := MeasurementNames(); !slices.Contains(all, name) {
			return nil, fmt.Errorf("unknown measurement %q: %s", name,
				cmp.Or(nearest.Hint(name, all), "want one of "+strings.Join(all, ", ")))
		}
	}
	p.countsOnly = !slices.ContainsFunc(names, isLatency)
	if p.countsOnly && !o.Summaries() {
		return nil, errors.New(`no latency: name it with its unit, as in (?P<latency_ms>[0-9.]+), or remove output ` +
			"to measure on the clients' link")
	}
	return p, nil
}

func isLatency(name string) bool { return strings.HasPrefix(name, "latency") }

// nonMeanLabelPattern matches the label of a latency that is a percentile, a minimum or a maximum instead of a mean, as
// in "lat (ms,95%): " and "stats.p99_ms".
var nonMeanLabelPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(?:^|[^a-z0-9])` +
		`(?:p\(?\d\d[\d.]*|(?:50|75|9\d)[\d.]*(?:%|th)|percentile|med|median|max|min)` +
		`(?:[ _(]*(?:percentile|latency|[mun]?s(?:ec)?))*[ )"\]:=]*$`)
})

// labelField is the key under which [outputParser.extractFields] stores the label of a line's latency: the text before
// the number, or its JSON path.
const labelField = "label"

// reset prepares the parser for the output of a new process that starts at the given time.
func (p *outputParser) reset(at time.Duration) {
	p.intervalStart = at
	p.elapsed = 0
	p.carry = 0
	p.recent = nil
}

// extractFields returns the measurements in a line by name.
func (p *outputParser) extractFields(line []byte) map[string]string {
	out := map[string]string{}
	if p.regex != nil {
		at := p.regex.FindSubmatchIndex(line)
		for i, name := range p.regex.SubexpNames() {
			if at == nil || at[2*i] == at[2*i+1] {
				continue
			}
			out[name] = string(line[at[2*i]:at[2*i+1]])
			if isLatency(name) {
				out[labelField] = string(line[:at[2*i]])
			}
		}
		return out
	}
	line = bytes.TrimSpace(bytes.TrimPrefix(line, []byte("\ufeff")))
	if len(line) == 0 || line[0] != '{' {
		return nil
	}
	var object map[string]any
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.UseNumber()
	if dec.Decode(&object) != nil {
		return nil
	}
	if dropped := p.droppedIterationFields(object); dropped != nil {
		return dropped
	}
	if !p.hasMeasurements(object) {
		return nil
	}

	for name, path := range p.jsonPaths {
		if v := valueAt(object, path); v != nil {
			out[name] = fmt.Sprint(v)
			if isLatency(name) {
				out[labelField] = path
			}
		}
	}
	return out
}

// hasMeasurements reports whether a JSON line passes the configured filter, so that measurements are taken from it.
func (p *outputParser) hasMeasurements(object map[string]any) bool {
	for path, want := range p.requiredValues {
		if fmt.Sprint(valueAt(object, path)) != want {
			return false
		}
	}
	// k6 prints a dozen samples with the same structure for each request. Only one of them is the request's duration.
	if metric, ok := object["metric"].(string); ok && object["type"] == "Point" && p.requiredValues["metric"] == "" {
		return metric == "http_req_duration" || metric == "grpc_req_duration"
	}
	return true
}

// valueAt returns the value at a path of keys with dots between them, or nil.
func valueAt(v any, path string) any {
	for key := range strings.SplitSeq(path, ".") {
		inner, _ := v.(map[string]any)
		v = inner[key]
	}
	return v
}

func parseNonNegative(text string) (float64, bool) {
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil && v >= 0 && !math.IsInf(v, 0)
}

func parseLatency(f map[string]string) (time.Duration, bool) {
	for _, u := range latencyUnits {
		if v, ok := parseNonNegative(f[u.name]); ok {
			return time.Duration(v * float64(u.unit)), v*float64(u.unit) <= float64(maxLatency)
		}
	}
	d, err := time.ParseDuration(strings.ReplaceAll(f["latency"], " ", ""))
	return d, err == nil && d >= 0 && d <= maxLatency
}

// parseTimestamp parses RFC 3339, or Unix time in seconds, milliseconds, microseconds or nanoseconds.
func parseTimestamp(text string) (time.Time, bool) {
	v, ok := parseNonNegative(text)
	if !ok {
		// Also accept a space before the time and an offset without a colon, as Python and strftime print them.
		text = strings.Replace(text, " ", "T", 1)
		t, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			t, err = time.Parse("2006-01-02T15:04:05Z0700", text)
		}
		return t, err == nil
	}
	for range 3 {
		if v < 1e18 {
			v *= 1000
		}
	}
	return time.Unix(0, int64(min(v, 9e18))), v >= 1e18
}

// failureReason returns why a request failed, or "" if it succeeded.
func failureReason(f map[string]string) string {
	status, err := strconv.Atoi(f["status"])
	switch {
	case !slices.Contains([]string{"", "0", "false"}, f["error"]):
		return strings.ToValidUTF8(secret.MaskAndTruncate(string(f["error"]), 200), "")
	case f["ok"] == "false" && status >= 300:
		return "status " + f["status"]
	case f["ok"] == "false" || f["ok"] == "0":
		return "the tool reported a failure"
	case err == nil && (status == 0 || isErrorStatus(status)):
		return "status " + f["status"]
	}
	return ""
}

// parseLine emits the requests that one line of output describes. at is the line's arrival time on the load's clock,
// and now is the same time on the wall clock. For a summary line, parseLine returns the length of the interval that it
// covers. Otherwise it returns 0.
func (p *outputParser) parseLine(line []byte, at time.Duration, now time.Time, emit func(request)) time.Duration {
	f := p.extractFields(line)
	if f["rate"] != "" || f["count"] != "" {
		return p.parseSummary(f, at, emit)
	}
	latency, hasLatency := parseLatency(f)
	if p.trustsOK && f["ok"] == "true" {
		delete(f, "status")
	}
	r := request{done: at, outcome: history.OK, err: failureReason(f), node: strings.ToValidUTF8(f["node"], "")}
	if t, ok := parseTimestamp(f["end"]); ok {
		r.done = at - max(now.Sub(t), 0)
	} else if t, ok := parseTimestamp(f["start"]); ok {
		r.done = at - max(now.Sub(t)-latency, 0)
	}
	if r.err != "" {
		r.outcome = history.Unknown
	}
	r.due = r.done - latency
	r.call = r.done - latency

	// An ordinary JSON log line may also have an error field, so that field alone does not make a line a request.
	isRequest := hasLatency || (r.err != "" && (f["ok"] != "" || p.regex != nil))
	if dropped, isFlag := parseSkipped(f["skipped"]); dropped > 0 {
		// If the line also has a request that was sent, the others were dropped while the tool waited for that one.
		isRequest = latency > 0 && !isFlag
		spreadEvenly(droppedRequest, dropped, r.due, r.done, emit)
	}
	if isRequest {
		emit(r)
	}
	return 0
}
