package nodelog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/escape/secret"
)

// A Topic is a step of a consensus protocol that a log line reports.
type Topic int

// Values of [Topic].
const (
	NoTopic         Topic = iota
	TopicFailure          // a crash, or damaged data
	TopicTruncation       // entries conflict with the leader's, or are removed from the end of the log
	TopicRestore          // the node replaces its state with a snapshot
	TopicSnapshot         // the node takes a snapshot
	TopicVote             // the node grants a vote
	TopicElected
	TopicStepDown
	TopicLogEnd // the node names the last index of its log
	TopicMembers
)

// A topicRule recognizes a topic by the usual terms of Raft. Its patterns match lower-case text.
type topicRule struct {
	topic         Topic
	words         []string // a line needs one of them, which spares most lines the patterns
	match, except func() *regexp.Regexp
}

const electedPhrase = `(became|becomes?|becoming|am now) (the |a )?(new )?leader\b|election won|won (the )?election` +
	`|(convert|transition|switch|chang)\w* (\w+ )?to leader\b`

// topicRules are tried in order.
var topicRules = []topicRule{
	{
		topic: TopicTruncation,
		words: []string{
			"truncat", "conflict", "suffix", "diverg", "mismatch", "mis-match", "overwrit", "roll",
			"discard", "delet", "remov",
		},
		match: lazyRegexp(`truncat|log suffix|diverg|conflict.*\b(index|entr|term|log)|(term|log) mis-?match` +
			`|(overwrit|roll\w* ?back|discard|delet|remov)\w* (\w+ ){0,3}(entries|log\b)`),
		except: lazyRegexp(`compact|prefix|head\b|snapshot|purg|\b(old|no|nothing)\b`),
	},
	{
		topic: TopicRestore,
		words: []string{"snapshot"},
		match: lazyRegexp(`\b(install|restor|appl|receiv|load|recover)\w* ([\w']+ ){0,3}snapshot` +
			`|snapshot (\w+ )?(install|restor|applied$|receiv|load)`),
		except: lazyRegexp(`\bsen[dt]|snapshot (on|to)\b|progress|\b(no|not|nothing|skip\w*)\b|failed to install`),
	},
	{
		topic: TopicSnapshot,
		words: []string{"snapshot"},
		match: lazyRegexp(`\b(tak(ing|en)|took|creat(ing|ed)|sav(ing|ed)|starting|triggering) (\w+ ){0,2}snapshot($|[^-\w])` +
			`|\bsnapshot (complete|taken|created|saved)|\bsnapshotting\b`),
		except: lazyRegexp(`\b(no|not|nothing|skip\w*|fail\w*|error|disabled)\b`),
	},
	{
		topic:  TopicVote,
		words:  []string{"vot"},
		match:  lazyRegexp(`\b(cast|grant\w*) (\w+ )?\w*vote|vote granted|\bvot(ed|ing) for`),
		except: lazyRegexp(`pre[-_ ]?vot|\b(not|self)\b|granted[=:] ?false`),
	},
	{
		topic: TopicElected,
		words: []string{"became", "becom", "am now", "won", "to leader"},
		match: lazyRegexp(electedPhrase),
		// A line that denies, awaits or attempts an election says so in the same clause.
		except: lazyRegexp(`(\b(to|not?|never|cannot|if|unless|until|before|will|would|may|might|can|could|should|must` +
			`|without|from|(fail|wait|await|tr[yi]|attempt|refus|abort|skip|prevent|avoid)\w*)|n't|\bpre[-_ ]?vote)` +
			` (\w+ ){0,3}(` + electedPhrase + `)|pre[-_ ]?election` +
			`|(` + electedPhrase + `)(\?|[=:]? ?(false|failed|aborted|refused|rejected|denied|timed out)\b)`),
	},
	{
		topic: TopicStepDown,
		words: []string{"step", "leadership", "newer term"},
		match: lazyRegexp(`step(s|ped|ping)? ?down|lost (the |its )?leadership|newer term`),
	},
	{
		topic:  TopicLogEnd,
		words:  []string{"last"},
		match:  lazyRegexp(`\blast[-_ ]?(log[-_ ]?)?(index|idx)\b`),
		except: lazyRegexp(`snapshot`),
	},
	{
		topic: TopicMembers,
		words: []string{"configuration", "member"},
		match: lazyRegexp(`(initial|updat\w+|switched to|new) (cluster )?configuration|(added|removed) member`),
	},
}

// failureWords are the words without which no line is checked for [TopicFailure], because that check is slow.
var failureWords = []string{"fatal", "panic", "[ftl", "corrupt", "checksum", "exception", "traceback"}

// Topic returns what the line reports, and the line without its timestamp and level.
func (e Entry) Topic() (_ Topic, message string) {
	head := strings.ToLower(e.Text[:min(len(e.Text), maxRankedBytes)])
	isInHead := func(word string) bool { return strings.Contains(head, word) }
	if isStackFrame(e.Text) {
		return NoTopic, ""
	}

	if slices.ContainsFunc(failureWords, isInHead) && e.Severity() == Fatal {
		return TopicFailure, messageOf(e.Text)
	}

	for _, rule := range topicRules {
		if !slices.ContainsFunc(rule.words, isInHead) {
			continue
		}

		if message == "" {
			message = messageOf(e.Text)
		}
		text := strings.ToLower(message)
		if rule.match().MatchString(text) && (rule.except == nil || !rule.except().MatchString(text)) {
			return rule.topic, message
		}
	}
	return NoTopic, ""
}

// preamblePattern matches the start of a line up to its time of day, and a level after that.
var preamblePattern = lazyRegexp(`^(?:.{0,40}?\d\d:\d\d:\d\d(?:[.,]\d+)?(?: ?(?:Z|UTC|[-+]\d\d:?\d\d))?[\]"]?\s+)?` +
	`(?:(?:level=|\[)?(?i:` + levelWords + `|dbg|inf|wrn)\b *\]?:?\s+)?(?:msg=)?`)

// messageOf returns a line without its timestamp and level. Of a JSON line, it keeps the message and the other fields.
func messageOf(line string) string {
	line = secret.Mask(plainLine(line)) // A truncated secret could no longer be masked.
	if message, isJSON := flattenJSON(line); isJSON {
		return truncateLine(message)
	}

	// Go's runtime starts its report with the word "panic", which is no level there.
	if !goCrashPattern().MatchString(line) {
		line = cmp.Or(line[len(preamblePattern().FindString(line)):], line)
	}
	return truncateLine(strings.Join(strings.Fields(line), " "))
}

// Fields of a JSON line that hold its message, and that say nothing about the event.
var (
	jsonMessageKeys  = []string{"msg", "message", "@message"}
	jsonMetadataKeys = []string{"ts", "time", "timestamp", "@timestamp", "level", "@level", "logger", "caller", "stacktrace"}
)

func flattenJSON(line string) (text string, isJSON bool) {
	if !strings.HasPrefix(line, "{") || !json.Valid([]byte(line)) {
		return "", false
	}

	words := []string{""} // The message comes first.
	decoder := json.NewDecoder(strings.NewReader(line))
	_, _ = decoder.Token() // The line is valid, so no call fails.
	for decoder.More() {
		key, _ := decoder.Token()
		var value json.RawMessage
		_ = decoder.Decode(&value)

		switch name := fmt.Sprint(key); {
		case slices.Contains(jsonMessageKeys, name):
			_ = json.Unmarshal(value, &words[0]) // A message that is no string is left out.
		case !slices.Contains(jsonMetadataKeys, name):
			words = append(words, name+"="+string(bytes.Trim(value, `"`)))
		}
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " "), true
}
