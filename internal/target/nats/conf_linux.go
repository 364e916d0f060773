package nats

import (
	"regexp"
	"slices"
	"strings"
)

// A confEntry is a line of a block in the server's configuration.
type confEntry struct {
	keys  string // the key and its synonyms, written as "a|b"
	value string
}

// withBlock returns the user's configuration with brownout's entries in its top-level block called name, except for
// those that the user has set. A block of brownout's own would not do: the server reads only the last one of a name.
func withBlock(conf, name string, entries ...confEntry) string {
	start, usersKeys := findBlock(conf, name)

	lines := "\n"
	for _, e := range entries {
		keys := strings.Split(e.keys, "|")
		if !slices.ContainsFunc(keys, func(key string) bool { return slices.Contains(usersKeys, key) }) {
			lines += "  " + keys[0] + ": " + e.value + "\n"
		}
	}

	if start == 0 {
		return conf + "\n" + name + " {" + lines + "}"
	}
	return conf[:start] + lines + conf[start:]
}

// confTokenPattern matches a comment, a quoted string, a bracket, the end of an entry, or a word.
const confTokenPattern = `#.*|//.*|"(\\.|[^"\\])*"|'[^']*'|[{}\[\],;\n]|[^\s{}\[\],;:=]+(://[^\s{}\[\],;]*)?`

// findBlock returns the offset after the opening brace of the last top-level block called name, and that block's keys
// in lower case. The offset is 0 if there is no such block.
func findBlock(conf, name string) (start int, keys []string) {
	depth := 0
	topLevelKey := ""
	isKeyNext := true

	for _, at := range regexp.MustCompile(confTokenPattern).FindAllStringIndex(conf, -1) {
		token := conf[at[0]:at[1]]
		word := strings.ToLower(strings.Trim(token, `"'`))
		switch {
		case token == "{" || token == "[":
			depth++
			if depth == 1 && topLevelKey == name {
				start, keys = at[1], nil
			}
		case token == "}" || token == "]":
			depth--
		case !isKeyNext || strings.ContainsAny(token[:1], "#/,;\n"):
		// a value, a comment or a separator
		case depth == 0:
			topLevelKey = word
		case depth == 1 && topLevelKey == name:
			keys = append(keys, word)
		}
		isKeyNext = strings.Contains("{},;\n", token)
	}
	return start, keys
}
