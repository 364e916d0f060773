package program

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file expands the placeholders that list several nodes, such as {peers <ip>:7000 sep=;}.

const (
	separatorOption = " sep="
	// argumentsSeparator is the separator with which a list becomes several arguments of a command.
	argumentsSeparator = "args"
)

// listWithBraces matches a list whose format has braces of its own, such as {peers {"id": <number>}}.
const listWithBraces = `\{(?:[a-z][a-z0-9_-]*\.)?(?:peers|others|lines) (?:[^{}]*\{[^{}]*\})+[^{}]*\}`

var leadingListPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^" + listWithBraces) })

// leadingListWithBraces returns the [listWithBraces] with which text begins, or "".
func leadingListWithBraces(text string) string { return leadingListPattern().FindString(text) }

// formatFieldPattern matches a field such as <ip> in the format of a list placeholder.
var formatFieldPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<([a-z]+)>`) })

// formatNodes expands a list placeholder: it applies format to each node and joins the results.
func formatNodes(word, format string, nodes []NodeInfo) (string, error) {
	format, separator := cutSeparator(word, format)
	for _, field := range formatFieldPattern().FindAllStringSubmatch(format, -1) {
		if !slices.Contains(scalarPlaceholders, field[1]) {
			known := strings.Join(scalarPlaceholders, ">, <")
			return "", fmt.Errorf("{%s %s}: %s is not one of <%s>", word, format, field[0], known)
		}
	}

	var entries []string
	for _, n := range nodes {
		entries = append(entries, formatFieldPattern().ReplaceAllStringFunc(format, func(field string) string {
			return scalarValue(strings.Trim(field, "<>"), n)
		}))
	}
	return strings.Join(entries, separator), nil
}

// cutSeparator splits the text after a list's name into the format of one node and the separator between two nodes.
func cutSeparator(word, text string) (format, separator string) {
	format, separator, hasOption := strings.Cut(text, separatorOption)
	switch {
	case !hasOption && word == "lines":
		return format, "\n"
	case !hasOption:
		return format, ","
	case separator == argumentsSeparator, separator == "space":
		return format, " "
	}

	for _, quote := range []string{`"`, `'`} {
		if len(separator) >= 2 && strings.HasPrefix(separator, quote) && strings.HasSuffix(separator, quote) {
			return format, separator[1 : len(separator)-1]
		}
	}
	return format, separator
}

// isArgumentList reports whether an argument consists of one list placeholder with [argumentsSeparator].
func isArgumentList(arg string) bool {
	return placeholderPattern().FindString(arg) == arg && strings.HasSuffix(arg, separatorOption+argumentsSeparator+"}")
}
