package symbols

import (
	"regexp"
	"slices"
	"strings"
)

// A namePattern selects functions by the end of their name.
type namePattern struct {
	suffix   string // see [simplifyName]
	lastWord string // also occurs in a mangled name
	isWhole  bool   // the suffix must be the whole name
}

func newNamePattern(suffix string) namePattern {
	suffix = simplifyName(suffix)
	return namePattern{suffix: suffix, lastWord: lastWordOf(suffix)}
}

// lastWordOf returns the last identifier in a function's name that a mangled name also spells out, or "".
func lastWordOf(name string) string {
	for _, word := range slices.Backward(identifier.FindAllString(rustSourceName(name), -1)) {
		if !slices.Contains([]string{"operator", "new", "delete", "closure", "lambda"}, word) {
			return word
		}
	}
	return ""
}

func (n namePattern) matches(name string) bool {
	if !strings.Contains(name, n.lastWord) {
		return false
	}
	name = simplifyName(name)
	if n.isWhole {
		return name == n.suffix
	}
	return n.ends(name) || n.ends(rustSourceName(name))
}

func (n namePattern) ends(name string) bool {
	rest, ok := strings.CutSuffix(name, n.suffix)
	return ok && (rest == "" || strings.ContainsAny(rest[len(rest)-1:], "./:"))
}

// simplifyName returns the name that all compiled versions of a function share, without the punctuation of a Go
// receiver. For example, it turns pkg.(*T[int]).M into pkg.T.M, and lookup.isra.0 into lookup.
func simplifyName(name string) string {
	from, to := strings.Index(name, "["), strings.LastIndex(name, "]")
	if from >= 0 && to > from+1 {
		name = name[:from] + name[to+1:]
	}

	endsInDigit := strings.TrimRight(name, "0123456789") != name
	if endsInDigit {
		name = cloneSuffix.ReplaceAllString(name, "")
	}
	return optionalPunctuation.Replace(name)
}

var (
	optionalPunctuation = strings.NewReplacer("(", "", "*", "", ")", "", "::<>", "")
	identifier          = regexp.MustCompile(`[A-Za-z_]\w*`)
	// cloneSuffix marks the copies of a function that a C compiler has specialized, split or renamed.
	cloneSuffix = regexp.MustCompile(`(\.(isra|constprop|lto_priv|llvm|part)\.\d+)+$`)

	rustTypeArguments = regexp.MustCompile(`(\w)<[^<>]*>`)
	rustSelfType      = regexp.MustCompile(`^(?:[\w:]*<impl (?:[\w:]+ for )?|<)([\w:]+)(?: as [\w:]+)?>`)
)

// rustSourceName returns a method's name without type arguments and trait. For example, it turns
// <db::Log<T> as db::Codec>::encode into db::Log::encode.
func rustSourceName(name string) string {
	for range strings.Count(name, "<") {
		name = rustTypeArguments.ReplaceAllString(name, "$1")
	}
	return rustSelfType.ReplaceAllString(name, "$1")
}
