package historyformat

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"brownout/internal/escape/textfile"
	"brownout/internal/history"
)

// A Jepsen log mixes operations with other lines. An operation has a process, a type, a function, a value and
// optionally an error:
//
//	INFO jepsen.util - 3	:invoke	:cas	[1 2]
//	2025-03-02 10:00:05,104{GMT}	INFO	[jepsen worker 0] jepsen.util: 0	:info	:write	3	:timeout
//	INFO [2026-03-02 10:00:00,101] jepsen worker 0 - jepsen.print 0	:ok	:read	nil
//
// history.txt has only operations, with no prefix before the process. With --logging-json, each line is a JSON object
// whose "message" holds the operation.

// operationLoggers are the names of the loggers that print operations: jepsen.print since Jepsen 0.3.12, and
// jepsen.util before that.
var operationLoggers = []string{"jepsen.print", "jepsen.util"}

// runCompleteMessage is the message that Jepsen logs after the last operation of a test.
const runCompleteMessage = "Run complete"

// readLogEvents yields the operations of a log.
func readLogEvents(r io.Reader) rawEventSeq {
	return newRawEventSeq(func(yield func(rawEvent) bool) error { return readLog(r, yield) })
}

func readLog(r io.Reader, yield func(rawEvent) bool) error {
	var form logLineStyle
	sawText := false
	sawOperation := false
	completedLine := 0
	for line, err := range history.Lines(r) {
		if err != nil {
			return err
		}
		sawText = sawText || len(bytes.TrimSpace(line.Text)) > 0
		d, err := form.parseOperation(plainLogText(line.Text))
		if err != nil {
			return &history.LineError{Line: line.Number, Err: err}
		}
		if d == nil {
			if bytes.Contains(line.Text, []byte(runCompleteMessage)) &&
				bytes.Contains(line.Text, []byte("jepsen.core")) {
				completedLine = line.Number
			}
			continue
		}
		if completedLine > 0 {
			err := fmt.Errorf("a second test begins after the first completed on line %d: want one test per file",
				completedLine)
			return &history.LineError{Line: line.Number, Err: err}
		}
		sawOperation = true
		if !yield(rawEvent{line: line.Number, fields: d}) {
			return nil
		}
	}
	if sawText && !sawOperation {
		return &history.LineError{Line: 1, Err: errors.New("this Jepsen log has no operations " +
			"(… jepsen.print: PROCESS :TYPE :FUNCTION VALUE): use history.edn from the same directory")}
	}
	return nil
}

// plainLogText returns a log line as plain text, converting it if the log is in JSON.
func plainLogText(line []byte) string {
	var entry struct {
		Logger  string `json:"logger_name"`
		Message string `json:"message"`
	}
	if !bytes.HasPrefix(line, []byte(`{"`)) || json.Unmarshal(line, &entry) != nil || entry.Logger == "" {
		return string(line)
	}

	if !utf8.Valid(line) { // encoding/json has replaced the invalid bytes, which a value must not have
		entry.Message = strings.ReplaceAll(entry.Message, string(utf8.RuneError), "\xff")
	}
	return entry.Logger + ": " + entry.Message
}

// A logLineStyle is the way in which a log writes operations: with or without a logger prefix. The first operation
// determines the style. Lines in the other style only repeat operations, and are skipped.
type logLineStyle int

const (
	unknownLineStyle  logLineStyle = iota
	loggerPrefixStyle              // operations follow the name of one of the loggers
	noPrefixStyle                  // operations have no prefix, as in history.txt
)

// cutLoggerPrefix returns the message of a line that one of the loggers wrote.
func cutLoggerPrefix(line string) (message string, ok bool) {
	at := len(line)
	for _, logger := range operationLoggers {
		if i := strings.Index(line, logger); i >= 0 && i < at {
			at, message, ok = i, strings.TrimLeft(line[i+len(logger):], " \t"), true
		}
	}
	if len(message) > 1 && (message[0] == '-' || message[0] == ':') && (message[1] == ' ' || message[1] == '\t') {
		message = message[1:]
	}
	return message, ok
}

// parseOperation parses a log line. It returns nil if the line holds no operation.
func (form *logLineStyle) parseOperation(line string) (*eventFields, error) {
	lineForm := noPrefixStyle
	if message, ok := cutLoggerPrefix(line); ok && *form != noPrefixStyle {
		lineForm = loggerPrefixStyle
		line = message
	}
	if *form != unknownLineStyle && *form != lineForm {
		return nil, nil
	}
	process, rest := cutWord(line)
	typ, rest := cutWord(rest)
	f, rest := cutWord(rest)
	number, err := strconv.ParseInt(process, 10, 64)
	if (err != nil && !strings.HasPrefix(process, ":")) || !strings.HasPrefix(typ, ":") {
		return nil, nil
	}
	// A log begins with the test's options, one per line. A line such as " :workload :register" is not an operation.
	if lineForm == noPrefixStyle && *form == unknownLineStyle &&
		(f == "" || !slices.Contains([]string{":invoke", ":ok", ":fail", ":info"}, typ)) {
		return nil, nil
	}
	d := &eventFields{process: keyword(process), typ: keyword(typ), hasProcess: true, hasType: true, hasFunction: true}
	if err == nil {
		d.process = number
	}
	*form = lineForm
	if d.process == nemesisProcess {
		return d, nil
	}
	if !strings.HasPrefix(f, ":") {
		return nil, fmt.Errorf("%q is not a Jepsen log line: want PROCESS :TYPE :FUNCTION VALUE",
			abbreviate([]byte(line)))
	}
	d.function = keyword(f)
	return d, parseLogValue(d, rest)
}

// parseLogValue parses the value at the start of text into d.value. Any text after the value becomes d.failure.
func parseLogValue(d *eventFields, text string) error {
	r := &ednReader{br: bufio.NewReaderSize(strings.NewReader(text), len(text)), line: 1}
	v, err := r.readValue()
	if needsValue := d.typ == keyword(":ok") || d.typ == keyword(":invoke"); err != nil && err != io.EOF {
		if needsValue && !utf8.ValidString(text) {
			return errors.New("text is not UTF-8: " + textfile.Remedy)
		}
		if needsValue {
			return fmt.Errorf("%s of %q, which is not a value", d.function, abbreviate([]byte(text)))
		}
		d.failure = ednString(text)
		return nil
	}
	if w, isSymbol := v.(symbol); isSymbol && !isNumber(string(w)) {
		return fmt.Errorf("%s of %q: want a number, a string or nil", d.function, string(w))
	}
	d.value = v
	if more, _ := r.br.Peek(r.br.Buffered()); len(bytes.TrimSpace(more)) > 0 { // the buffer holds all of text
		d.failure = ednString(bytes.TrimSpace(more))
	}
	return nil
}

// isNumber reports whether a symbol is a number that is not an int64, such as 1.5 or 1/3.
func isNumber(word string) bool {
	word = strings.TrimLeft(word, "+-")
	return word != "" && word[0] >= '0' && word[0] <= '9'
}

func cutWord(s string) (word, rest string) {
	s = strings.TrimLeft(s, " \t")
	if i := strings.IndexAny(s, " \t\r"); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}
