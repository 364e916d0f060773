package search

import (
	"regexp"
	"slices"
	"strings"
)

// Params holds a fault's parameters as a YAML flow mapping without its braces, such as "on: n1, restart: {for}". Values
// are YAML text too. The methods keep the text and the order of all other parameters, because searches store the text.
type Params string

// Get returns the value of a parameter, or "" if it is not set.
func (p Params) Get(name string) string {
	entries, i := p.find(name)
	if i < 0 {
		return ""
	}
	_, value, _ := strings.Cut(entries[i], ":")
	return strings.TrimSpace(value)
}

// Set replaces the value of a parameter, or adds the parameter at the end.
func (p *Params) Set(name, value string) {
	entries, i := p.find(name)
	if i < 0 {
		*p = joinEntries(append(entries, " "+name+": "+value))
		return
	}
	key, _, _ := strings.Cut(entries[i], ":")
	entries[i] = key + ": " + value
	*p = joinEntries(entries)
}

// SetAfter sets a parameter and places it after the parameter previous, or first if that is not set.
func (p *Params) SetAfter(previous, name, value string) {
	p.Delete(name)
	entries, i := p.find(previous)
	*p = joinEntries(slices.Insert(entries, i+1, " "+name+": "+value))
}

// Delete removes a parameter if it is set.
func (p *Params) Delete(name string) {
	if entries, i := p.find(name); i >= 0 {
		*p = joinEntries(slices.Delete(entries, i, i+1))
	}
}

// find returns all entries, and the index of the one that sets name, or -1.
func (p Params) find(name string) (entries []string, index int) {
	entries = p.entries()
	return entries, slices.IndexFunc(entries, func(entry string) bool {
		key, _, _ := strings.Cut(entry, ":")
		return strings.Trim(key, ` "`) == name
	})
}

// paramToken matches a string in double quotes, a bracket or a comma. Searches write no single quotes.
var paramToken = regexp.MustCompile(`"(?:\\.|[^"\\])*"|[][{},]`)

// entries splits the text at the commas outside of strings and brackets. Each entry has its leading space.
func (p Params) entries() (all []string) {
	if p == "" {
		return nil
	}

	text := " " + string(p)
	start, depth := 0, 0
	for _, token := range paramToken.FindAllStringIndex(text, -1) {
		switch at := token[0]; text[at] {
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case ',':
			if depth == 0 {
				all = append(all, text[start:at])
				start = at + 1
			}
		}
	}
	return append(all, text[start:])
}

func joinEntries(entries []string) Params {
	return Params(strings.TrimPrefix(strings.Join(entries, ","), " "))
}
