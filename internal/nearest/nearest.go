// Package nearest suggests corrections for misspelled words, from candidates that the caller supplies.
package nearest

import (
	"slices"
	"strings"
)

// longest is the length beyond which a word is not compared: it is no typo.
const longest = 64

// synonyms maps words that other tools use to ours. They take precedence over spelling: set is closer to get than to
// put, but means put.
var synonyms = map[string]string{
	"set": "put", "write": "put", "writes": "put", "update": "put", "insert": "put", "read": "get", "reads": "get",
	"del": "delete", "remove": "delete", "compare_and_set": "cas", "compare_and_swap": "cas",
	"duration": "for", "start": "at", "after": "at", "replicas": "nodes", "concurrency": "clients",
	"latency": "delay", "slow": "delay", "drop": "loss", "bandwidth": "rate", "crash": "kill", "freeze": "pause",
}

// meant returns the candidates that word or its synonym names, in whole or after the dot: kill names process.kill.
func meant(word string, candidates []string) (out []string) {
	family, name, dotted := strings.Cut(word, ".")
	for _, c := range candidates {
		_, short, _ := strings.Cut(c, ".")
		names := func(s string) bool { return s != "" && (s == c || s == short) }
		if names(word) || names(synonyms[word]) || dotted && c == family+"."+synonyms[name] {
			out = append(out, c)
		}
	}
	return out
}

// Word returns the candidate that word stands for, or else the one that differs least from it, or "" if none is
// near: at most a third of its letters may be inserted, dropped, replaced or swapped with their neighbour (Damerau
// 1964, restricted), and never all.
func Word(word string, candidates []string) string {
	if all := meant(word, candidates); all != nil {
		return all[0]
	}
	best := ""
	least := len(word)
	for _, c := range candidates {
		if len(c) > longest || len(word) > longest {
			continue
		}
		d := distance(word, c)
		if d < least && d <= max(1, min(len(word), len(c))/3+len(c)/8) {
			best = c
			least = d
		}
	}
	return best
}

// Hint returns `did you mean "WORD"?`, or "" if no candidate is near. It names all candidates that word stands for.
func Hint(word string, candidates []string) string {
	if all := slices.Compact(meant(word, candidates)); all != nil {
		return `did you mean "` + strings.Join(all, `" or "`) + `"?`
	}
	if w := Word(word, candidates); w != "" {
		return `did you mean "` + w + `"?`
	}
	return ""
}

// distance is the restricted Damerau-Levenshtein distance of two byte strings.
func distance(a, b string) int {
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
