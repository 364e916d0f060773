// Package nearest suggests corrections for misspelled words, from candidates that the caller supplies.
package nearest

import (
	"cmp"
	"slices"
	"strings"
)

// maxWordLen is the length above which a word is not checked for misspellings.
const maxWordLen = 64

// synonyms maps the terms that other tools use to brownout's terms. Synonyms take precedence over spelling: "set" is
// closer to "get" than to "put", but means "put".
var synonyms = map[string]string{
	"set": "put", "write": "put", "writes": "put", "update": "put", "insert": "put", "read": "get", "reads": "get",
	"del": "delete", "remove": "delete", "compare_and_set": "cas", "compare_and_swap": "cas",
	"duration": "for", "start": "at", "after": "at", "replicas": "nodes", "concurrency": "clients",
	"latency": "delay", "slow": "delay", "drop": "loss", "bandwidth": "rate", "crash": "kill", "freeze": "pause",
	"primary": "leader", "master": "leader", "replica": "follower", "secondary": "follower", "standby": "follower",
	"register": "kv", "cas-register": "kv", "bank": "txn", "list-append": "txn",
	"docker-compose": "compose", "docker_compose": "compose", "docker": "compose",
	"transaction": "txn", "transactions": "txn",
}

// familySynonyms maps other tools' names for a resource to the first part of a brownout fault name, such as "disk" in
// "disk.delay".
var familySynonyms = map[string]string{
	"io": "disk", "fs": "disk", "file": "disk", "storage": "disk", "network": "net", "link": "net", "packet": "net",
	"tcp": "net", "mem": "memory", "ram": "memory", "time": "clock",
	"proc": "process", "node": "process", "pod": "process", "container": "process",
}

// effectSynonyms maps the second part of other tools' fault names to the second part of brownout's fault names. Each
// fault family has at most one of the listed alternatives.
var effectSynonyms = map[string][]string{
	"stress": {"contend", "pressure"}, "hog": {"contend", "pressure"}, "load": {"contend", "pressure"},
	"stressors": {"contend", "pressure"},
	"burn":      {"contend"}, "leak": {"pressure"}, "throttle": {"quota", "rate"}, "limit": {"quota", "rate"},
	"stop": {"pause"}, "suspend": {"pause"}, "hang": {"pause"}, "stall": {"hang", "pause"}, "freeze": {"hang"},
	"fill": {"full"}, "fault": {"error"}, "fail": {"error", "kill"}, "failure": {"error", "kill", "loss"},
	"split": {"partition"}, "isolate": {"partition"}, "blackhole": {"partition"}, "down": {"partition", "kill"},
	"jitter": {"delay"}, "lag": {"delay"}, "drift": {"skew"}, "jump": {"offset"}, "shift": {"offset"},
	"reboot": {"restart"}, "terminate": {"term"},
}

func splitName(word string) []string {
	return strings.FieldsFunc(word, func(r rune) bool { return strings.ContainsRune(".-_", r) })
}

// SynonymMatches returns the candidates that equal word or one of its synonyms, either completely or in the part
// after the dot. For example, "kill" matches "process.kill".
func SynonymMatches(word string, candidates []string) (out []string) {
	names := []string{word, synonyms[word]}
	if p := splitName(word); len(p) == 2 {
		for _, effect := range append([]string{p[1], synonyms[p[1]]}, effectSynonyms[p[1]]...) {
			names = append(names, cmp.Or(familySynonyms[p[0]], p[0])+"."+effect)
		}
	}
	for _, c := range candidates {
		_, short, _ := strings.Cut(c, ".")
		if slices.ContainsFunc(names, func(s string) bool { return s != "" && (s == c || s == short) }) {
			out = append(out, c)
		}
	}
	return out
}

// areBothHalvesClose reports whether each half of a dotted word is spelled similarly to the same half of the candidate.
// Without this check, a long common half would make cpu.delay a misspelling of net.delay. It returns true if either
// name has no dot.
func areBothHalvesClose(word, candidate string) bool {
	family, name, dotted := strings.Cut(word, ".")
	theirFamily, theirName, both := strings.Cut(candidate, ".")
	near := func(a, b string) bool { return strings.HasPrefix(a, b) || editDistance(a, b) <= max(1, len(b)/3) }
	return !dotted || !both || (near(family, theirFamily) && near(name, theirName))
}

// Matches returns all candidates that match word or its synonyms. If there are none, it returns the result of
// [BestMatch], if any.
func Matches(word string, candidates []string) []string {
	if all := slices.Compact(SynonymMatches(word, candidates)); all != nil {
		return all
	}
	if w := BestMatch(word, candidates); w != "" {
		return []string{w}
	}
	return nil
}

// MultiWordMatches is like [Matches] for names that consist of several words. It prefers up to three candidates that
// contain all words of name, such as slow-leader-disk for slow-disk.
func MultiWordMatches(name string, candidates []string) (out []string) {
	words := splitName(name)
	for _, c := range candidates {
		lacks := func(w string) bool { return !slices.Contains(splitName(c), w) }
		if len(words) > 0 && !slices.ContainsFunc(words, lacks) {
			out = append(out, c)
		}
	}
	if out == nil {
		return Matches(name, candidates)
	}
	slices.SortStableFunc(out, func(a, b string) int {
		return cmp.Or(len(splitName(a))-len(splitName(b)), strings.Index(a, words[0])-strings.Index(b, words[0]))
	})
	return out[:min(len(out), 3)]
}

// BestMatch returns the first candidate that matches word or its synonyms, or else the candidate with the closest
// spelling. It returns "" if no candidate is close. A candidate is close if at most about a third of the letters, and
// never all of them, are inserted, dropped, replaced or swapped with a neighbour (restricted Damerau-Levenshtein
// distance, Damerau 1964).
func BestMatch(word string, candidates []string) string {
	if all := SynonymMatches(word, candidates); all != nil {
		return all[0]
	}
	best := ""
	minDistance := len(word)
	for _, c := range candidates {
		if len(c) > maxWordLen || len(word) > maxWordLen {
			continue
		}
		d := editDistance(word, c)
		if d < minDistance && d <= max(1, min(len(word), len(c))/3+len(c)/8) && areBothHalvesClose(word, c) {
			best = c
			minDistance = d
		}
	}
	return best
}

// Sorted returns all candidates, the most similar to phrase first. It prefers the candidates that contain more words of
// phrase, and then those with the closer spelling.
func Sorted(phrase string, candidates []string) []string {
	phrase = phrase[:min(len(phrase), maxWordLen)]
	missingWords := func(candidate string) int {
		isPresent := func(word string) bool { return strings.Contains(candidate, word) }
		return len(slices.DeleteFunc(strings.Fields(phrase), isPresent))
	}
	return slices.SortedStableFunc(slices.Values(candidates), func(a, b string) int {
		return cmp.Or(missingWords(a)-missingWords(b), editDistance(phrase, a)-editDistance(phrase, b))
	})
}

// A Suggestion lists replacements for a wrong word. It is passed along with the text of a hint, so that a caller with
// more context can test each replacement.
type Suggestion struct {
	Wrong        string
	Replacements []string // the replacements; may be empty
}

// Suggest returns the candidates that [Matches] finds for word in lower case.
func Suggest(word string, candidates []string) Suggestion {
	return Suggestion{word, Matches(strings.ToLower(word), candidates)}
}

// Hint returns the suggestion as a question, in the form that [DidYouMean] returns.
func (s Suggestion) Hint() string { return DidYouMean(s.Replacements) }

// Hint returns `did you mean "WORD"?` for the candidates that [Matches] returns, or "" if there are none.
func Hint(word string, candidates []string) string { return DidYouMean(Matches(word, candidates)) }

// DidYouMean returns `did you mean "A" or "B"?`, or "" if words is empty.
func DidYouMean(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return `did you mean "` + strings.Join(words, `" or "`) + `"?`
}

// Similarity returns the fraction of the two-character substrings of want that also occur in text, ignoring case.
func Similarity(want, text string) float64 {
	want = strings.ToLower(want)
	text = strings.ToLower(text)
	found := 0
	for i := range len(want) - 1 {
		if strings.Contains(text, want[i:i+2]) {
			found++
		}
	}
	return float64(found) / float64(max(len(want)-1, 1))
}

// editDistance is the restricted Damerau-Levenshtein distance of two byte strings.
func editDistance(a, b string) int {
	rows := [3][]int{make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)}
	for j := range rows[0] {
		rows[0][j] = j
	}
	before := rows[2]
	above := rows[0]
	spare := rows[1]
	for i := 1; i <= len(a); i++ {
		row := spare
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(above[j]+1, row[j-1]+1, above[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		spare = before
		before = above
		above = row
	}
	return above[len(b)]
}
