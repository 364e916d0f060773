package delaytrace

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const iperfNumber = `([0-9]{1,15}(?:[.,][0-9]+)?)`

var (
	// iperfRowPattern captures the stream, the direction, the start, the end, the rate and its unit.
	iperfRowPattern = regexp.MustCompile(`\[ ?([0-9]+|SUM)(?:-[0-9]+)?\](?:\[([TR]X)-[CS]\])? ` +
		iperfNumber + ` ?- ?` + iperfNumber + ` sec \S+ \pL*Bytes ` + iperfNumber + ` ([KMGT]?(?:bits|Bytes))/sec`)
	// iperfCSVPattern captures the same in the output of iperf 2 with -y C, whose stream -1 is the sum.
	iperfCSVPattern = regexp.MustCompile(`^[-+0-9:.]{14,}(?:[,;\t][^,;\t]*){4}[,;\t](-?[0-9]+)()[,;\t]` +
		`([0-9]{1,9}\.[0-9]+)-([0-9]{1,9}\.[0-9]+)[,;\t][0-9]+[,;\t]([0-9]{1,15})()\b`)
	iperfJSONPattern = regexp.MustCompile(`(?m)^\s*\{`)
)

// iperfUnits are in bit/s. iperf counts bytes in powers of 1024.
var iperfUnits = map[string]float64{
	"": 1, "bits": 1, "Kbits": 1e3, "Mbits": 1e6, "Gbits": 1e9, "Tbits": 1e12,
	"Bytes": 8, "KBytes": 8 << 10, "MBytes": 8 << 20, "GBytes": 8 << 30, "TBytes": 8 << 40,
}

// An iperfRow is the rate of one stream, or of all of them, during one interval of a test.
type iperfRow struct {
	Start     float64 `json:"start"` // in seconds
	End       float64 `json:"end"`
	Bits      float64 `json:"bits_per_second"`
	IsOmitted bool    `json:"omitted"`
	IsSender  bool    `json:"sender"`

	line      int
	stream    string // iperfSum for all streams
	direction string // TX or RX in a test of both directions
}

const iperfSum = "SUM"

func matchIperfRow(text string) []string {
	if strings.Contains(text, "/sec") {
		return iperfRowPattern.FindStringSubmatch(withSingleSpaces(text))
	}
	return iperfCSVPattern.FindStringSubmatch(text)
}

func isIperfRow(l line) bool { return matchIperfRow(l.text) != nil }

func isIperfJSON(text string) bool {
	return (strings.Contains(text, `"intervals"`) || strings.Contains(text, `"event"`)) &&
		iperfJSONPattern.MatchString(text)
}

// readIperfText reads the tests in iperf's text. direction is the value of [Options.Column].
func readIperfText(lines []line, direction string) (Recording, *Error) {
	number := func(text string) float64 {
		v, _ := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64) // The patterns allow only numbers.
		return v
	}

	tests := [][]iperfRow{nil}
	isServerCopy := false // --get-server-output repeats a test as the server saw it
	for _, l := range lines {
		m := matchIperfRow(l.text)
		isSummary := strings.Contains(l.text, " sender") || strings.Contains(l.text, " receiver")
		switch {
		case strings.Contains(l.text, "Server output:"):
			isServerCopy = true
		case strings.Contains(l.text, "Connecting to host"):
			isServerCopy = false
		case isServerCopy:
		case isSummary || strings.Contains(l.text, " connected "):
			tests = append(tests, nil)
		case m != nil:
			tests[len(tests)-1] = append(tests[len(tests)-1], iperfRow{
				Start:     number(m[3]),
				End:       number(m[4]),
				Bits:      number(m[5]) * iperfUnits[m[6]],
				IsOmitted: strings.Contains(l.text, "(omitted)"),
				line:      l.number,
				stream:    strings.Replace(m[1], "-1", iperfSum, 1),
				direction: m[2],
			})
		}
	}
	return joinIperfTests(tests, direction)
}

// An iperfInterval is an entry of "intervals", or the data of an event "interval".
type iperfInterval struct {
	Sum     *iperfRow `json:"sum"`
	Reverse *iperfRow `json:"sum_bidir_reverse"`
}

func (v iperfInterval) rows(line int) (rows []iperfRow) {
	for _, r := range []*iperfRow{v.Sum, v.Reverse} {
		if r == nil {
			continue
		}
		r.line = line
		r.stream = iperfSum
		if v.Reverse != nil {
			r.direction = map[bool]string{true: "TX", false: "RX"}[r.IsSender]
		}
		rows = append(rows, *r)
	}
	return rows
}

// readIperfJSON reads the documents of iperf3 --json, or the events of --json-stream. It skips the text between them.
func readIperfJSON(text, direction string) (Recording, *Error) {
	var documents [][]iperfRow
	streamed := [][]iperfRow{nil}
	for line := 1; ; {
		at := iperfJSONPattern.FindStringIndex(text)
		if at == nil {
			break
		}
		line += strings.Count(text[:at[1]], "\n")
		text = text[at[1]-1:]

		var message struct {
			Intervals []iperfInterval `json:"intervals"`
			Event     string          `json:"event"`
			Data      json.RawMessage `json:"data"`
		}
		var interval iperfInterval
		decoder := json.NewDecoder(strings.NewReader(text))
		err := decoder.Decode(&message)
		if err == nil && message.Event == "interval" {
			err = json.Unmarshal(message.Data, &interval)
		}
		if err != nil {
			return Recording{}, iperfJSONError(err, text, line)
		}

		var rows []iperfRow
		for _, v := range message.Intervals {
			rows = append(rows, v.rows(line)...)
		}
		documents = append(documents, rows)
		if message.Event == "start" {
			streamed = append(streamed, nil)
		}
		streamed[len(streamed)-1] = append(streamed[len(streamed)-1], interval.rows(line)...)

		line += strings.Count(text[:decoder.InputOffset()], "\n")
		text = text[decoder.InputOffset():]
	}

	if len(slices.Concat(streamed...)) > 0 { // A document may repeat the events.
		return joinIperfTests(streamed, direction)
	}
	return joinIperfTests(documents, direction)
}

// iperfJSONError describes an error in the document at the start of text, which begins on the given line.
func iperfJSONError(err error, text string, line int) *Error {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		line += strings.Count(text[:min(int(syntax.Offset), len(text))], "\n")
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("the file ends in the middle of it")
	}
	return &Error{Line: line, Msg: "iperf3's JSON is invalid: " + err.Error(), Hint: "use the file as iperf3 wrote it"}
}

// joinIperfTests returns the rates of the tests, one test after the other.
func joinIperfTests(tests [][]iperfRow, direction string) (Recording, *Error) {
	r := Recording{Source: "rates of iperf"}
	var times []time.Duration
	var elapsed time.Duration
	for _, rows := range tests {
		rows, err := selectIperfDirection(rows, strings.ToUpper(direction))
		if err != nil {
			return r, err
		}

		rows = sumIperfStreams(rows)
		for _, row := range rows {
			if row.Bits < 0 || row.Bits >= Rate.maxValue || elapsed >= maxTraceLength {
				return r, &Error{Line: row.line, Msg: "the rate or the time is out of range", Hint: Rate.formatHint}
			}
			r.Samples = append(r.Samples, Sample{Value: row.Bits, Line: row.line})
			times = append(times, elapsed+iperfTime(row.Start)-iperfTime(rows[0].Start))
		}
		if len(rows) > 0 {
			elapsed += iperfTime(rows[len(rows)-1].End) - iperfTime(rows[0].Start)
		}
	}

	if r.Samples == nil {
		return r, &Error{Line: 1, Msg: "iperf reports no interval", Hint: "record a test that succeeds, with -i 1"}
	}
	err := r.setTimes(times)
	return r, err
}

// iperfTime rounds seconds as iperf3 does in its text.
func iperfTime(seconds float64) time.Duration {
	return time.Duration(math.Round(100*min(max(seconds, 0), maxTraceLength.Seconds()))) * 10 * time.Millisecond
}

func selectIperfDirection(rows []iperfRow, want string) ([]iperfRow, *Error) {
	other := slices.IndexFunc(rows, func(r iperfRow) bool { return r.direction != rows[0].direction })
	switch {
	case other < 0:
		return rows, nil
	case want == "TX" || want == "RX":
		return slices.DeleteFunc(rows, func(r iperfRow) bool { return r.direction != want }), nil
	}
	return nil, &Error{
		Line: rows[other].line,
		Msg:  "iperf measured both directions",
		Hint: "write column: TX or column: RX beside trace",
	}
}

// sumIperfStreams returns one row for each interval of a test, in the order of time.
func sumIperfStreams(rows []iperfRow) []iperfRow {
	totals := map[time.Duration]iperfRow{}
	endOf := map[string]float64{}
	for _, r := range rows {
		if r.Start >= r.End { // After omitted seconds, some versions count the first start from the old origin.
			r.Start = endOf[r.stream]
		}
		// iperf 2 does not label its summary, which starts at 0 again.
		if r.IsOmitted || r.Start >= r.End || (iperfTime(r.Start) == 0 && endOf[r.stream] > 0) {
			continue
		}
		endOf[r.stream] = r.End

		total := totals[iperfTime(r.Start)]
		if total.stream == iperfSum {
			continue
		}
		if r.stream != iperfSum {
			r.Bits += total.Bits
		}
		totals[iperfTime(r.Start)] = r
	}

	rows = slices.SortedFunc(maps.Values(totals), func(a, b iperfRow) int { return cmp.Compare(a.Start, b.Start) })
	// A receiver ends with a fraction of an interval, whose rate must not last for a whole one.
	if n := len(rows); n > 1 && rows[n-1].End-rows[n-1].Start < (rows[n-2].End-rows[n-2].Start)/2 {
		return rows[:n-1]
	}
	return rows
}
