package program

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"brownout/cluster"
	"brownout/internal/nearest"
)

// A Place holds a node's values for placeholders.
type Place struct {
	Name   string
	Number int // from 1
	IP     netip.Addr
}

// words are the placeholders without a format, those with one are in formats.
var (
	words   = []string{"name", "number", "ip", "data"}
	formats = []string{"peers", "others", "lines"}
)

// placeholder is {name}, or {peers <ip>:7000}. A $ before it makes it a variable of a shell's,
// and a second brace the text itself.
var placeholder = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\$?\{?\{([a-z_]+)( [^{}]*)?\}\}?`)
})

// inFormat is what stands for a node in a format.
var inFormat = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`<([a-z]+)>`) })

// Expand replaces the placeholders of a text for one of the nodes.
//
//	{name} n2   {number} 2   {ip} 10.77.0.2   {data} /data
//	{peers <name>=http://<ip>:2380}    all nodes, with commas between them
//	{others <ip>:7000}                 the same without this node
//	{lines server.<number>=<ip>:2888}  all nodes, a line each
//
// {{name}} is the text {name}. What is no placeholder stays as it is: files may be JSON, or
// scripts.
func Expand(text string, me int, nodes []Place) (string, error) {
	var failed error
	out := placeholder().ReplaceAllStringFunc(text, func(m string) string {
		if m[0] == '$' {
			return m
		}
		if strings.HasPrefix(m, "{{") && strings.HasSuffix(m, "}}") {
			return m[1 : len(m)-1]
		}
		begin, end := "", ""
		if strings.HasPrefix(m, "{{") {
			begin, m = "{", m[1:]
		}
		if strings.HasSuffix(m, "}}") {
			end, m = "}", m[:len(m)-1]
		}
		word, format, _ := strings.Cut(m[1:len(m)-1], " ")
		v, err := value(word, format, me, nodes)
		if err != nil {
			failed = err
		}
		return begin + v + end
	})
	return out, failed
}

// value is what a placeholder stands for.
func value(word, format string, me int, nodes []Place) (string, error) {
	if format == "" {
		if v, ok := fact(word, nodes[me]); ok {
			return v, nil
		}
		if slices.Contains(formats, word) {
			return "", fmt.Errorf("{%s} needs a format for each node, as in {%[1]s <ip>:7000}", word)
		}
		all := slices.Concat(words, formats)
		hint := nearest.Hint(word, all)
		if hint == "" {
			hint = "want one of " + strings.Join(all, ", ")
		}
		return "", fmt.Errorf("unknown placeholder {%s}: %s; write {{%[1]s}} for the literal text", word, hint)
	}
	if !slices.Contains(formats, word) {
		return "{" + word + " " + format + "}", nil // of another language
	}
	var parts []string
	for i, n := range nodes {
		if word == "others" && i == me {
			continue
		}
		var failed error
		parts = append(parts, inFormat().ReplaceAllStringFunc(format, func(m string) string {
			v, ok := fact(m[1:len(m)-1], n)
			if !ok {
				failed = fmt.Errorf("{%s %s}: %s is not one of <name>, <number>, <ip>", word, format, m)
			}
			return v
		}))
		if failed != nil {
			return "", failed
		}
	}
	if word == "lines" {
		return strings.Join(parts, "\n"), nil
	}
	return strings.Join(parts, ","), nil
}

func fact(word string, n Place) (string, bool) {
	switch word {
	case "name":
		return n.Name, true
	case "number":
		return strconv.Itoa(n.Number), true
	case "ip":
		return n.IP.String(), true
	case "data":
		return "/data", true
	}
	return "", false
}

// Split splits a command line at spaces, except inside quotes and placeholders. There is no other shell syntax.
func Split(text string) ([]string, error) {
	var out []string
	var word []rune
	begun := false
	open := rune(0) // the quote or brace that has not ended
	for _, r := range text {
		switch {
		case open == '{':
			word = append(word, r)
			if r == '}' {
				open = 0
			}
		case open != 0 && r == open:
			open = 0
		case open != 0:
			word = append(word, r)
		case r == '"' || r == '\'':
			open, begun = r, true
		case unicode.IsSpace(r):
			if begun {
				out, word = append(out, string(word)), nil
			}
			begun = false
		default:
			if r == '{' {
				open = r
			}
			word, begun = append(word, r), true
		}
	}
	if open != 0 {
		return nil, fmt.Errorf("unclosed %c in %q", open, text)
	}
	if begun {
		out = append(out, string(word))
	}
	return out, nil
}

func places(n *cluster.Node) (all []Place) {
	for _, p := range n.Peers() {
		all = append(all, Place{p.Name(), p.Index() + 1, p.IP4()})
	}
	return all
}

// expand replaces placeholders, which were checked with the scenario.
func expand(text string, n *cluster.Node) string {
	out, err := Expand(text, n.Rank(), places(n))
	if err != nil {
		return text
	}
	return out
}

// ExpandAll replaces the placeholders in each argument with the values of n.
func ExpandAll(words []string, n *cluster.Node) []string {
	out := make([]string, len(words))
	for i, w := range words {
		out[i] = expand(w, n)
	}
	return out
}
