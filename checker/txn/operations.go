package txn

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// These are the kinds of transaction operations. docs/reference/workloads.md describes them.
const (
	Transact = history.Transact
	Query    = history.Query
)

// These are the request and reply payloads of the transaction operations; see [checker.Payload].
type (
	Request     = payload.Transaction
	RequestStep = payload.Step
	Reply       = payload.Committed
)

// Add adds a transaction in the form in which brownout records it.
func (c *Checker) Add(op *checker.Operation) {
	d := &c.decoder
	ok := op.Outcome == history.OK
	if !ok && op.Error != c.lastError {
		c.lastError = strings.Clone(op.Error)
	}
	if !d.scanFast(string(op.Data), ok) {
		c.malformedReason = cmp.Or(c.malformedReason, d.unmarshal(op))
	}
	c.AddTransaction(&Transaction{
		ID: op.ID, Call: op.Call, Return: op.Return, Outcome: op.Outcome, Node: op.Node,
		Final: op.Phase == history.Final, Steps: d.steps,
	})
}

// A payloadDecoder parses transaction payloads into buffers that it reuses.
type payloadDecoder struct {
	steps  []Step
	values []int64
	rest   string
}

// unmarshal is the slow path, which parses any JSON payload. It returns a description of what is malformed, or "".
func (d *payloadDecoder) unmarshal(op *checker.Operation) (problem string) {
	d.steps = d.steps[:0]
	var request Request
	if err := op.Data.Decode(&request, nil); err != nil || (request.Steps == nil && op.Outcome != history.Fail) {
		return fmt.Sprintf(`the request of %s (op %d) needs "steps" with op, key and an integer value`, op.Kind, op.ID)
	}
	var reads []int
	for i, s := range request.Steps {
		if s.Op == payload.StepRead {
			reads = append(reads, i)
		} else if s.Op != payload.StepAppend {
			return fmt.Sprintf("op %d has the step %q: want read or append", op.ID, s.Op)
		}
		d.steps = append(d.steps, Step{Key: s.Key, Append: s.Op == payload.StepAppend, Value: s.Value})
	}
	if op.Outcome != history.OK {
		return ""
	}
	var reply Reply
	if err := op.Data.Decode(nil, &reply); err != nil || len(reply.Reads) != len(reads) {
		return anomaly.DescribeBadReply(op, fmt.Sprintf(`"reads" with a list of integers for each of %d reads`,
			len(reads)))
	}
	for i, step := range reads {
		d.steps[step].List = reply.Reads[i]
	}
	return ""
}

// scanFast is the fast path for payloads in exactly the form that brownout's own clients write. It returns false for
// any other form.
func (d *payloadDecoder) scanFast(data string, committed bool) bool {
	*d = payloadDecoder{steps: d.steps[:0], values: d.values[:0], rest: data}
	if !d.skipPrefix(`{"request":{"steps":[`) {
		return false
	}
	for more := true; more; more = d.skipPrefix(",") {
		if !d.parseStep() {
			return false
		}
	}
	if !committed {
		return d.rest == "]}}"
	}
	if !d.skipPrefix(`]},"reply":{"reads":`) {
		return false
	}
	separator := "["
	for i := range d.steps {
		if d.steps[i].Append {
			continue
		}
		from := len(d.values)
		if !d.skipPrefix(separator) || !d.parseList() {
			return false
		}
		d.steps[i].List = d.values[from:]
		separator = ","
	}
	if separator == "[" {
		return d.rest == "[]}}" || d.rest == "null}}"
	}
	return d.rest == "]}}"
}

func (d *payloadDecoder) parseStep() (ok bool) {
	s := Step{Append: d.skipPrefix(`{"op":"append","key":"`)}
	if !s.Append && !d.skipPrefix(`{"op":"read","key":"`) {
		return false
	}
	s.Key, d.rest, ok = strings.Cut(d.rest, `"`)
	if d.skipPrefix(`,"value":`) {
		s.Value, ok = d.parseNumber()
	}
	d.steps = append(d.steps, s)
	return ok && !strings.Contains(s.Key, `\`) && d.skipPrefix("}")
}

func (d *payloadDecoder) parseList() bool {
	if d.skipPrefix("null") || d.skipPrefix("[]") {
		return true
	}
	if !d.skipPrefix("[") {
		return false
	}
	for more := true; more; more = d.skipPrefix(",") {
		value, ok := d.parseNumber()
		if !ok {
			return false
		}
		d.values = append(d.values, value)
	}
	return d.skipPrefix("]")
}

func (d *payloadDecoder) parseNumber() (int64, bool) {
	n := 0
	for n < len(d.rest) && d.rest[n] >= '0' && d.rest[n] <= '9' {
		n++
	}
	value, err := strconv.Atoi(d.rest[:n])
	d.rest = d.rest[n:]
	return int64(value), err == nil
}

func (d *payloadDecoder) skipPrefix(prefix string) (found bool) {
	d.rest, found = strings.CutPrefix(d.rest, prefix)
	return found
}
