package causes

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/run"
)

func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// maxText is how many bytes of a message are matched.
const maxText = 400

// An edge says what a log line means for a piece of work.
type edge int

const (
	begins edge = iota + 1
	ends
	ready // the node serves again; it ends a recovery that another line has shown
)

// A topic is a kind of work that stores log.
type topic struct {
	culprit, name string
	words         []string              // a line has one of them; they keep most lines from the patterns
	begin, end    func() *regexp.Regexp // of lower-case text
}

// Most stores use the same verbs for background work.
var (
	workBegins = pattern(`\b(start|begin|trigger|creating|taking|sending|saving|writing|running|initiat)` +
		`|\b(defragmenting|compacting|snapshotting|rewriting|checkpointing|vacuuming)\b|compact tree`)
	workEnds = pattern(`\b(finished|completed?|done|saved|terminated|taken|took|sent|ended|elapsed)\b` +
		`|\b(defragmented|compacted|rewritten)\b|automatic (aggressive )?vacuum`)
)

// topics are tried in order: loading a snapshot is recovery, and writing one is background work.
var topics = []topic{
	{
		run.CulpritRecovery, "recovery",
		[]string{"recover", "replay", "restor", "load", "redo", "read", "appl", "install", "interrupted", "serving:"},
		pattern(`redo starts|recovery in progress|system was interrupted` +
			`|(start|beginn)ing (\w+ )?(restore|recovery|replay)` +
			`|(loading|reading) (the )?(rdb|aof|db|dataset|snapshot|wal|log|journal|checkpoint)` +
			`|(applying|installing) snapshot|\b(replaying|recovering|restoring)\b`),
		pattern(`redo done|(recovery|replay|restore)( is)? (complete|done|finished|took)` +
			`|\b(replayed|recovered|restored)\b|(done|finished) (load|recover|replay|restor)` +
			`|(db|dataset|snapshot|txns) loaded|loaded (the )?(snapshot|wal|log)` +
			`|(applied|installed) (\w+ )?snapshot|: serving: .*after=`),
	},
	{
		run.CulpritElection, "election",
		[]string{"elect", "leader", "candidate", "failover", "promot", "master mode", "new timeline", "looking"},
		pattern(`start\w* (a new )?election|(entering|became) (pre-)?candidate|transfer\w* leadership` +
			`|leadership transfer|new election|failover (requested|triggered)|promote request|\blooking$`),
		pattern(`became (the )?leader|election (won|took)|won (the )?election|elected (as )?(the )?leader$` +
			`|is (the )?new .*leader|new stream leader|master mode enabled` +
			`|selected new timeline|promoted (self )?to (leader|primary|master)`),
	},
	{run.CulpritBackground, "defragmentation", []string{"defrag"}, workBegins, workEnds},
	{run.CulpritBackground, "log rewrite", []string{"rewrit"}, workBegins, workEnds},
	{run.CulpritBackground, "compaction", []string{"compact"}, workBegins, workEnds},
	{run.CulpritBackground, "checkpoint", []string{"checkpoint", "restartpoint"}, workBegins, workEnds},
	{run.CulpritBackground, "vacuum", []string{"vacuum"}, workBegins, workEnds},
	{
		run.CulpritBackground, "snapshot",
		[]string{"snapshot", "background saving", "bgsave", "db saved", "backup"},
		workBegins, workEnds,
	},
}

// failures are reasons for which a node gives up. Each of their words is proof by itself.
var failures = []topic{
	{
		culprit: run.CulpritDisk, name: "I/O error",
		words: []string{"input/output error", "read-only file system", "no space left on device"},
	},
	{culprit: run.CulpritNetwork, name: "lost quorum", words: []string{"contact quorum", "quorum is not active"}},
}

var (
	serves = pattern(`ready to (accept|serve)|(server|service) is ready`)
	// unrelated lines have a topic's words and report no work.
	unrelated = pattern(`\b(fail|cannot|unable|skip|reject|ignor|error|statement:|purge)|too frequently|member|percent`)
	// duration matches the ways in which stores report how long something took: a number and its unit.
	duration = pattern(`(?:\b(?:took|elapsed|total|after|duration)"?(?: time)? ?[=:-]? ?"?|\bin |: )` +
		`(\d+(?:\.\d+)?) ?(ns|µs|us|ms|milliseconds|s|sec|secs|seconds|m[\d.]+s)\b`)
)

// A logLine is what a line of a log says about the store's work.
type logLine struct {
	topic *topic
	edge  edge
	took  int64 // 0 if the line does not say
}

// classify reads a log message. details is the rest of a structured line, which may have a duration.
func classify(message, details string) (l logLine, ok bool) {
	message = message[:min(len(message), maxText)]
	details = details[:min(len(details), maxText)]
	text, _, _ := strings.Cut(strings.ToLower(message), " (") // statistics in brackets name other work
	if strings.Contains(text, "ready") && serves().MatchString(text) {
		return logLine{topic: &topics[0], edge: ready}, true
	}
	for i := range failures {
		if containsAny(text, failures[i].words) || containsAny(details, failures[i].words) {
			return logLine{topic: &failures[i], edge: begins}, true
		}
	}
	for i := range topics {
		t := &topics[i]
		if !containsAny(text, t.words) {
			continue
		}
		switch {
		case unrelated().MatchString(text):
			return l, false
		case t.end().MatchString(text):
			return logLine{t, ends, tookIn(strings.ToLower(message) + " " + details)}, true
		case t.begin().MatchString(text):
			return logLine{topic: t, edge: begins}, true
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

// tookIn returns the longest duration that a text reports, in ns: PostgreSQL lists the parts before the total.
func tookIn(text string) (took int64) {
	for _, m := range duration().FindAllStringSubmatch(text, 16) {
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

// messageOf splits a JSON line into its message and the text after it. Any other line is all message.
func messageOf(line string) (message, details string) {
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
