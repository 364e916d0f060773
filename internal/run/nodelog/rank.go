package nodelog

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"sync"
)

// A logLine is one line of a node's log.
type logLine struct {
	file, text string
	exception  string // the exception that a later line reports for this line, if any
	rank       rank
}

// A rank is a measure of how well a log line explains a failure. Higher ranks explain it better.
type rank int

const (
	rankHarmless     rank = iota
	rankRoutineError      // an error that every node logs while it starts or while a peer is down
	rankPlainWarning      // a warning that names no error
	rankWarning
	rankError
	rankRootCause // a line that names a broken disk, damaged data or an exhausted resource
	rankFatal
)

// maxRankedBytes is the number of bytes at the start of a line that rankLine examines. The rest is usually a stack
// trace.
const maxRankedBytes = 1 << 10

// lazyRegexp returns a function that compiles expr at its first call and returns the result.
func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

const levelWords = `trace|debug|info|notice|warn|warning|error|crit|critical|alert|emerg|fatal|panic|dpanic`

var (
	// levelPattern has one group for each way to write a log level: as a field, in brackets, in capitals, as a prefix,
	// as glog's single letter, and as Redis' single symbol.
	levelPattern = lazyRegexp(`(?i:\b(?:level|severity)"?[=:] ?"?(` + levelWords + `)\b)` +
		`|(?i:\[(` + levelWords + `|trc|dbg|inf|wrn|err|ftl) *\])` +
		`|\b(` + strings.ToUpper(levelWords) + `|SEVERE)\b` +
		`|^(?i:(` + levelWords + `)):` +
		`|^([IWEF])\d{4} ` +
		`|^\d+:[MSCX] \d+ \w+ \d+ [\d:.]+ ([-.*#]) `)
	crashPattern = lazyRegexp(`^(fatal error: |Exception in thread|Traceback|Segmentation fault)|OutOfMemoryError` +
		`|BUG REPORT START|\bpanicked at\b`)
	// goCrashPattern matches what Go's runtime prints for a fatal error or signal, before it exits with code 2.
	goCrashPattern = lazyRegexp(`^(panic: |fatal error: |(\[signal )?SIG(TRAP|SEGV|BUS|ILL|ABRT): )`)
	// tracerDamagePattern matches Go's reports of a stray trap, and of a stack, heap or system call state that no
	// ordinary Go code can produce.
	tracerDamagePattern = lazyRegexp(`^(\[signal )?SIGTRAP: |^fatal error: .*((enter|exit)syscall|unknown caller pc` +
		`|traceback|stackmap|(bad|invalid) pointer|pointer to free object|stack (split|growth)|g(->)?status)`)
	eintrPattern = lazyRegexp(`(?i)\bEINTR\b|interrupted system call`)
	// sessionFatalPattern matches PostgreSQL's FATAL, which ends one session and not the server.
	sessionFatalPattern = lazyRegexp(`\bFATAL:  `)
	rootCausePattern    = lazyRegexp(`(?i)no space left|disk (is )?full|space exceeded|quota exceeded|input/output error` +
		`|read-only file system|permission denied|too many open files|out of (memory|resources)|cannot allocate` +
		`|already in use|corrupt|checksum|\bcrc\b|bad file format`)
	errorWordPattern = lazyRegexp(`(?i)\b(errors?|cannot|can't|could not|unable|failed|failure|denied|invalid|unknown|fatal` +
		`|not found|no such|not a tty|in use|read-only file|no space left|stalled)\b|\w(Exception|Error)\b`)
	errorFieldPattern = lazyRegexp(`\b(error|err)"?[=:]`)
	// routineErrorPattern matches the messages that healthy nodes log while they start or a peer is down.
	routineErrorPattern = lazyRegexp(`(?i)connection (refused|reset|closed|timed out|broken|lost)|closed (network )?connection` +
		`|closed the connection|socket (is )?closed|broken pipe|i/o timeout|deadline exceeded|context canceled` +
		`|\bEOF|EndOfStream|no route to host|unreachable|\bdial tcp|\broute\b|\b(Socket|Connect)\w*Exception` +
		`|interrupted|(cannot|could not|failed to|unable to) (connect|contact|reach|heartbeat|open channel)` +
		`|newer term|leadership lost|no leader|not (the )?leader|prober detected|when following the leader` +
		`|database system is (starting up|shutting down|not yet accepting)|terminating \w+ (\w+ )?due to` +
		`|invalid record length|overcommit|transparent huge|tcp backlog|took too long|server (closed|not running)` +
		`|failed to (get previous log|read response|detect schema|register)|error sending data|in LearnerHandler` +
		`|could not register|\brout(er|ing)\b|established contact`)
	// settingsWarningPattern matches the warnings that a node prints about its configuration at every start.
	settingsWarningPattern = lazyRegexp(`(?i)not configured|using (the )?default|deprecated|not recommended`)
	exceptionPattern       = lazyRegexp(`^[\w.$]+(Exception|Error)(:|$)`)
)

// rankLine ranks a line by its log level and its wording.
func rankLine(text string) rank {
	isFrame := isStackFrame(text)
	text = strings.TrimSpace(text[:min(len(text), maxRankedBytes)])

	var level string
	if m := levelPattern().FindStringSubmatch(text); m != nil {
		level = strings.ToLower(cmp.Or(m[1:]...))
	}
	var r rank
	switch level {
	case "trace", "trc", "debug", "dbg", "info", "inf", "notice", "i", ".", "-", "*":
		return rankHarmless
	case "fatal", "ftl", "panic", "dpanic", "emerg", "f":
		if !sessionFatalPattern().MatchString(text) {
			return rankFatal
		}
		r = rankError
	case "error", "err", "e", "crit", "critical", "alert", "severe":
		r = rankError
	case "":
		if !isFrame && errorWordPattern().MatchString(text) {
			r = rankWarning
		}
	default: // a warning level; Redis has no level above warning
		if errorFieldPattern().MatchString(text) {
			r = rankError
		} else if errorWordPattern().MatchString(text) {
			r = rankWarning
		} else if level != "#" && !settingsWarningPattern().MatchString(text) { // Redis prints its startup messages at level "#"
			r = rankPlainWarning
		}
	}
	switch {
	case crashPattern().MatchString(text), goCrashPattern().MatchString(text):
		return rankFatal
	case (r > rankHarmless || level != "") && rootCausePattern().MatchString(text):
		return rankRootCause
	case r > rankHarmless && routineErrorPattern().MatchString(text):
		return rankRoutineError
	}
	return r
}

// isStackFrame reports whether a line continues the previous one, as the frames of a stack trace do. It is indented,
// and has neither a log level nor the start of a crash.
func isStackFrame(text string) bool {
	if !strings.HasPrefix(text, "\t") && !strings.HasPrefix(text, "  ") {
		return false
	}

	text = strings.TrimSpace(text[:min(len(text), maxRankedBytes)])
	return !levelPattern().MatchString(text) && !crashPattern().MatchString(text)
}

// textWithException returns the text of the line, followed by its exception if it has one.
func (l logLine) textWithException() string {
	if l.exception == "" {
		return l.text
	}
	return strings.TrimSuffix(l.text, ":") + ": " + l.exception
}

// displayText returns the line in the form in which a run's result quotes it. The text is truncated, and a JSON line is
// reduced to its message and its error.
func (l logLine) displayText() string {
	text := strings.TrimSpace(l.textWithException())
	var j struct{ Msg, Message, Error, Err string }
	if json.Unmarshal([]byte(text), &j) == nil && cmp.Or(j.Msg, j.Message) != "" {
		text = strings.TrimSuffix(cmp.Or(j.Msg, j.Message)+": "+cmp.Or(j.Error, j.Err), ": ")
		text = strings.Join(strings.Fields(text), " ")
	}
	return truncateLine(text)
}
