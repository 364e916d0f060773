package historyformat

import (
	"math"
	"regexp"
	"strconv"
	"sync"
)

// Jepsen's JSON histories are parsed by ednReader, because EDN has the same brackets and strings as JSON and that
// reader tracks the line of each event. This file handles the differences between the two syntaxes.

// jepsenFieldPattern matches a field that every Jepsen event has. It cannot match a history in brownout's own format,
// where quotes inside strings are escaped.
var jepsenFieldPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`":?type"\s*:\s*":?(?:invoke|ok|fail|info)"|":?process"\s*:`)
})

// parseJSONAtom parses the token w as null, a boolean or a number. 1.0 is parsed as the integer 1, because some
// languages print integers that way.
func (r *ednReader) parseJSONAtom(w string) (any, error) {
	switch w {
	case "null":
		return nil, nil
	case "true", "false":
		return w == "true", nil
	}
	if n, err := strconv.ParseInt(w, 10, 64); err == nil {
		return n, nil
	}
	f, err := strconv.ParseFloat(w, 64)
	switch {
	case err != nil || math.IsNaN(f) || math.IsInf(f, 0):
		return nil, r.errorf("%q is not a JSON value: want a number, a string, true, false or null",
			abbreviate([]byte(w)))
	case f == math.Trunc(f) && math.Abs(f) < 1<<53:
		return int64(f), nil
	}
	return symbol(w), nil
}

// jsonField returns a field of a JSON event. It replaces a string with a keyword where EDN uses a keyword.
func jsonField(object ednMap, name string) (v any, found bool) {
	v, found = object[`"`+name+`"`]
	if !found {
		v, found = object[`":`+name+`"`]
	}
	if s, text := v.(ednString); text &&
		(name == "type" || name == "f" || (name == "process" && keywordName(s) == "nemesis")) {
		v = keyword(":" + keywordName(s))
	}
	return v, found
}
