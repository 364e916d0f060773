package historyformat

import (
	"bufio"
	"io"
	"iter"
	"math"

	"brownout/checker/txn"
)

// A rawEvent is one event as parsed from the file, before it is interpreted according to a model.
type rawEvent struct {
	line   int
	fields *eventFields // nil if the file is damaged, and has something else than a map here
	other  any          // the value in the file, if fields is nil
}

// eventFields are the fields of an event that some model reads. A missing field is nil.
type eventFields struct {
	process, typ, function, value, key, time, failure any

	hasProcess, hasType, hasFunction bool // these distinguish a missing field from nil
	// steps replaces value if the [eventScanner] read a transaction.
	steps []txn.Step
}

// set sets the field with the given name, which has no colon. It ignores other names.
func (d *eventFields) set(name string, v any) {
	switch name {
	case "process":
		d.process = v
		d.hasProcess = true
	case "type":
		d.typ = v
		d.hasType = true
	case "f":
		d.function = v
		d.hasFunction = true
	case "value":
		d.value = v
	case "key":
		d.key = v
	case "time":
		d.time = v
	case "error":
		d.failure = v
	}
}

// newRawEvent returns the event that the value v of an EDN or JSON file describes.
func newRawEvent(line int, v any, isJSON bool) rawEvent {
	object, isMap := v.(ednMap)
	if !isMap {
		return rawEvent{line: line, other: v}
	}

	d := &eventFields{}
	for _, name := range []string{"process", "type", "f", "value", "key", "time", "error"} {
		field, found := object[":"+name]
		if isJSON {
			field, found = jsonField(object, name)
		}
		if found {
			d.set(name, field)
		}
	}
	return rawEvent{line: line, fields: d}
}

// rawEventSeq iterates over the events of a file. The iteration ends after the first error.
type rawEventSeq = iter.Seq2[rawEvent, error]

// newRawEventSeq turns read into an iterator. read must pass each event to yield until yield returns false.
func newRawEventSeq(read func(yield func(rawEvent) bool) error) rawEventSeq {
	return func(yield func(rawEvent, error) bool) {
		if err := read(func(r rawEvent) bool { return yield(r, nil) }); err != nil {
			yield(rawEvent{}, err)
		}
	}
}

// readEDNEvents yields the events of an EDN or JSON file. The events are maps, either in sequence or inside one list.
// The scanner may be nil.
func readEDNEvents(br *bufio.Reader, json bool, scanner *eventScanner) rawEventSeq {
	r := &ednReader{br: br, line: 1, isJSON: json}
	return newRawEventSeq(func(yield func(rawEvent) bool) error { return r.readEvents(scanner, yield) })
}

func (r *ednReader) readEvents(scanner *eventScanner, yield func(rawEvent) bool) error {
	c, err := r.nextNonSpaceByte()
	if err == io.EOF {
		return nil
	}
	if err != nil {
		return err
	}
	var end byte
	start := r.line
	switch c {
	case '[':
		end = ']'
	case '(':
		end = ')'
	default:
		r.unreadByte(c)
	}
	for {
		c, err := r.nextNonSpaceByte() // skip white space, so that r.line is the line on which the event begins
		if err == io.EOF && end == 0 {
			return nil
		}
		if err == io.EOF {
			return r.errorf("the file ends, but the bracket opened on line %d is not closed", start)
		}
		if err != nil {
			return err
		}
		if c == end && end != 0 {
			break
		}
		r.unreadByte(c)
		line := r.line
		r.eventLine = line
		if d := scanner.scanEvent(r); d != nil {
			if !yield(rawEvent{line: line, fields: d}) {
				return nil
			}
			continue
		}
		v, err := r.readValue()
		switch {
		case err == io.EOF && end == 0: // the rest of the file was a value that #_ discards
			return nil
		case err == errClosingBracket:
			if c, _ := r.nextNonSpaceByte(); c == end && end != 0 {
				return expectEOF(r)
			}
			return r.errorf("unmatched closing bracket")
		case err == io.EOF:
			return r.truncatedError()
		case err != nil:
			return err
		}
		if !yield(newRawEvent(line, v, r.isJSON)) {
			return nil
		}
	}
	return expectEOF(r)
}

// expectEOF returns an error if anything follows the list of events.
func expectEOF(r *ednReader) error {
	if c, err := r.nextNonSpaceByte(); err != io.EOF {
		if err != nil {
			return err
		}
		return r.errorf("%q after the end of the history", c)
	}
	return nil
}

// nemesisProcess is the Jepsen process that injects faults. It is not a client.
const nemesisProcess keyword = ":nemesis"

// parseHeader parses the fields that all models share. isClient is false for an event of the nemesis, or an error.
func (e *event) parseHeader(r rawEvent) (isClient bool, err error) {
	d := r.fields
	switch {
	case d == nil:
		return false, e.errorf("%s is not an event: want a map of :process, :type, :f and :value", formatEDN(r.other))
	case !d.hasProcess:
		return false, e.errorf(":process is missing")
	case !d.hasType:
		return false, e.errorf(":type is missing")
	case !d.hasFunction:
		return false, e.errorf(":f is missing")
	}
	if d.process == nemesisProcess {
		return false, nil
	}
	// An unknown process is an error and is not skipped, because other processes may read its writes.
	if _, client := d.process.(int64); !client {
		return false, e.errorf(":process %s: want a number, or %s", formatEDN(d.process), nemesisProcess)
	}
	e.process = formatEDN(d.process)
	typ, _ := d.typ.(keyword)
	switch typ {
	case ":invoke", ":ok", ":fail", ":info":
		e.typ = string(typ[1:])
	default:
		return false, e.errorf(":type %s: want :invoke, :ok, :fail or :info", formatEDN(d.typ))
	}
	if t := d.time; t != nil {
		n, ok := t.(int64)
		if !ok || n < 0 || n > math.MaxInt64/2 {
			return false, e.errorf(":time %s: want ns from the start", formatEDN(t))
		}
		e.time = &n
	}
	f, ok := d.function.(keyword)
	if !ok {
		return false, e.errorf(":f %s: want a keyword", formatEDN(d.function))
	}
	e.function = string(f)
	return true, nil
}

// parse fills in e from r. isClient is false for an event of the nemesis, Jepsen's fault injector.
func (e *event) parse(h *History, r rawEvent) (isClient bool, err error) {
	isClient, err = e.parseHeader(r)
	if !isClient {
		return false, err
	}
	d := r.fields
	if v := d.value; h.modelGuessed && h.Model == Mutex && v != nil && !isList(v) &&
		(e.typ == "invoke" || e.typ == "ok") {
		return false, e.errorf(":value %s: a reentrant lock, a semaphore or one of many locks? brownout models none of "+
			"these; --model mutex ignores the value", abbreviate([]byte(formatEDN(v))))
	}
	if h.isCASMismatch(d) {
		e.typ = "mismatch"
	}
	if e.typ == "fail" || e.typ == "info" {
		return true, nil // the value of a :fail or :info event carries no information
	}
	if e.typ == "ok" && d.value == nil && !isRead(d) {
		e.omitsValue = true
		return true, nil
	}
	return true, e.parseOperation(h, d)
}

// parseOperation fills in e.op from the key and the value of the event.
func (e *event) parseOperation(h *History, d *eventFields) error {
	value := d.value
	key := d.key
	if ((h.Model == KV && h.Format != KVLog) || h.keyedLists) && key == nil {
		pair, ok := value.([]any)
		if !ok || len(pair) != 2 || pair[0] == nil {
			return e.errorf(":value %s: model %s needs :key or [key value]", formatEDN(value), h.Model)
		}
		key = pair[0]
		value = pair[1]
	}
	if key != nil && (h.Model == CASRegister || h.Model == Mutex) {
		return e.errorf(":key %s: a %s has no keys; --model kv reads registers by key", formatEDN(key), h.Model)
	}
	if key != nil {
		e.op.Key = formatKey(key, h.Format != KVLog)
	}
	if h.hasVersions && value != nil {
		pair, ok := value.([]any)
		if !ok || len(pair) != 2 {
			return e.errorf(":value %s: want [version value], as in the first operation", formatEDN(value))
		}
		if e.version, ok = pair[0].(int64); (!ok && pair[0] != nil) || e.version < 0 {
			return e.errorf(":value %s: want [version value], with a number as the version", formatEDN(value))
		}
		value = pair[1]
	}
	return e.parseForModel(h, e.function, value)
}

// isCASMismatch reports whether d is a compare-and-swap that failed because the register did not hold the expected
// value. See [Options.FailedCASMismatches].
func (h *History) isCASMismatch(d *eventFields) bool {
	if !h.failedCASMismatches || d.typ != keyword(":fail") || d.function != keyword(":cas") || d.failure != nil {
		return false
	}
	value := d.value
	if pair, ok := value.([]any); ok && len(pair) == 2 && h.Model == KV {
		value = pair[1]
	}
	pair, ok := value.([]any)
	return ok && len(pair) == 2 && !h.hasVersions
}
