package causes

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/run"
)

// lazyRegexp returns a function that compiles expr on first use.
func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// maxMatchBytes is the number of leading bytes of a message that patterns are matched against.
const maxMatchBytes = 400

// A workBoundary indicates whether a log line marks the beginning or the end of a store's work, such as a snapshot.
type workBoundary int

const (
	workBegins workBoundary = iota + 1
	workEnds
	nodeBecomesReady // the node accepts requests again, which ends any recovery in progress
)

// A workKind is a kind of work that stores log, with the patterns that recognize it.
type workKind struct {
	rootCause, name string
	words           []string // a line must contain one of these words before the slower patterns are tried
	// patterns for the beginning and end of the work, matched against lower-case text
	begin, end func() *regexp.Regexp
}

// These patterns match the beginning and the end of background work, for which most stores log the same verbs.
var (
	workBeginPattern = lazyRegexp(`\b(start|begin|trigger|creating|taking|sending|saving|writing|running|initiat)` +
		`|\b(defragmenting|compacting|snapshotting|rewriting|checkpointing|vacuuming)\b|compact tree`)
	workEndPattern = lazyRegexp(`\b(finished|completed?|done|saved|terminated|taken|took|sent|ended|elapsed)\b` +
		`|\b(defragmented|compacted|rewritten)\b|automatic (aggressive )?vacuum`)
)

// workKinds lists the kinds of work that are recognized in logs, in the order in which they are tried. Recovery is
// first, because loading a snapshot is recovery whereas writing a snapshot is background work.
var workKinds = []workKind{
	{
		run.CulpritRecovery, "recovery",
		[]string{"recover", "replay", "restor", "load", "redo", "read", "appl", "install", "interrupted", "serving:"},
		lazyRegexp(`redo starts|recovery in progress|system was interrupted` +
			`|(start|beginn)ing (\w+ )?(restore|recovery|replay)` +
			`|(loading|reading) (the )?(rdb|aof|db|dataset|snapshot|wal|log|journal|checkpoint)` +
			`|(applying|installing) snapshot|\b(replaying|recovering|restoring)\b`),
		lazyRegexp(`redo done|(recovery|replay|restore)( is)? (complete|done|finished|took)` +
			`|\b(replayed|recovered|restored)\b|(done|finished) (load|recover|replay|restor)` +
			`|(db|dataset|snapshot|txns) loaded|loaded (the )?(snapshot|wal|log)` +
			`|(applied|installed) (\w+ )?snapshot|: serving: .*after=`),
	},
	{
		run.CulpritElection, "election",
		[]string{"elect", "leader", "candidate", "failover", "promot", "master mode", "new timeline", "looking"},
		lazyRegexp(`start\w* (a new )?election|(entering|became) (pre-)?candidate|transfer\w* leadership` +
			`|leadership transfer|new election|failover (requested|triggered)|promote request|\blooking$`),
		lazyRegexp(`became (the )?leader|election (won|took)|won (the )?election|elected (as )?(the )?leader$` +
			`|is (the )?new .*leader|new stream leader|master mode enabled` +
			`|selected new timeline|promoted (self )?to (leader|primary|master)`),
	},
	{run.CulpritBackground, "defragmentation", []string{"defrag"}, workBeginPattern, workEndPattern},
	{run.CulpritBackground, "log rewrite", []string{"rewrit"}, workBeginPattern, workEndPattern},
	{run.CulpritBackground, "compaction", []string{"compact"}, workBeginPattern, workEndPattern},
	{run.CulpritBackground, "checkpoint", []string{"checkpoint", "restartpoint"}, workBeginPattern, workEndPattern},
	{run.CulpritBackground, "vacuum", []string{"vacuum"}, workBeginPattern, workEndPattern},
	{
		run.CulpritBackground, "snapshot",
		[]string{"snapshot", "background saving", "bgsave", "db saved", "backup"},
		workBeginPattern, workEndPattern,
	},
}

// failureKinds lists the logged errors that make a node exit or step down. They have no patterns, because a line
// matches if it contains any of their words.
var failureKinds = []workKind{
	{
		rootCause: run.CulpritDisk, name: "I/O error",
		words: []string{"input/output error", "read-only file system", "no space left on device"},
	},
	{rootCause: run.CulpritNetwork, name: "lost quorum", words: []string{"contact quorum", "quorum is not active"}},
}

var (
	readyPattern = lazyRegexp(`ready to (accept|serve)|(server|service) is ready`)
	// unrelatedLinePattern matches lines that contain a workKind's words but do not report such work.
	unrelatedLinePattern = lazyRegexp(`\b(fail|cannot|unable|skip|reject|ignor|error|statement:|purge)|too frequently|member|percent`)
	// durationPattern matches the ways in which stores report how long something took. It captures the number and the
	// unit.
	durationPattern = lazyRegexp(`(?:\b(?:took|elapsed|total|after|duration)"?(?: time)? ?[=:-]? ?"?|\bin |: )` +
		`(\d+(?:\.\d+)?) ?(ns|µs|us|ms|milliseconds|s|sec|secs|seconds|m[\d.]+s)\b`)
)

// A classifiedLogLine is the classification of one log line.
type classifiedLogLine struct {
	kind     *workKind
	boundary workBoundary
	duration int64 // reported duration in ns; 0 if the line has none
}

// classifyLogMessage returns the work that a log message reports, if any. details is the rest of a structured line,
// which may contain a duration.
func classifyLogMessage(message, details string) (l classifiedLogLine, ok bool) {
	message = message[:min(len(message), maxMatchBytes)]
	details = details[:min(len(details), maxMatchBytes)]
	// Drop the statistics in parentheses, because they mention other kinds of work.
	text, _, _ := strings.Cut(strings.ToLower(message), " (")
	if strings.Contains(text, "ready") && readyPattern().MatchString(text) {
		return classifiedLogLine{kind: &workKinds[0], boundary: nodeBecomesReady}, true
	}
	for i := range failureKinds {
		if containsAny(text, failureKinds[i].words) || containsAny(details, failureKinds[i].words) {
			return classifiedLogLine{kind: &failureKinds[i], boundary: workBegins}, true
		}
	}
	for i := range workKinds {
		t := &workKinds[i]
		if !containsAny(text, t.words) {
			continue
		}
		switch {
		case unrelatedLinePattern().MatchString(text):
			return l, false
		case t.end().MatchString(text):
			return classifiedLogLine{t, workEnds, longestDuration(strings.ToLower(message) + " " + details)}, true
		case t.begin().MatchString(text):
			return classifiedLogLine{kind: t, boundary: workBegins}, true
		}
	}
	return l, false
}

func containsAny(text string, words []string) bool {
	for _, word := range words {
		if strings.Contains(text, word) {
			return true
		}
	}
	return false
}

// longestDuration returns the longest duration that text reports, in ns. The first duration is not always the total,
// because PostgreSQL lists the parts before the total.
func longestDuration(text string) (took int64) {
	for _, m := range durationPattern().FindAllStringSubmatch(text, 16) {
		unit := m[2]
		if strings.HasPrefix(unit, "sec") {
			unit = "s"
		} else if unit == "milliseconds" {
			unit = "ms"
		}
		if d, err := time.ParseDuration(m[1] + unit); err == nil {
			took = max(took, int64(d))
		}
	}
	return took
}

// splitMessage splits a JSON log line into its message and the text after it. Any other line is returned whole as the
// message.
func splitMessage(line string) (message, details string) {
	if strings.HasPrefix(line, "{") {
		for _, field := range []string{`"msg":`, `"message":`} {
			_, rest, _ := strings.Cut(line, field)
			rest = strings.TrimLeft(rest, " ")
			if quoted, err := strconv.QuotedPrefix(rest); err == nil {
				return quoted[1 : len(quoted)-1], rest[len(quoted):]
			}
		}
	}
	return line, ""
}
