package foreign

import (
	"math"
	"regexp"
	"strconv"
	"sync"
)

// Jepsen's events in JSON are read by the reader of EDN, which has the same brackets and strings and
// knows the line of each event. This file has the differences.

// jepsenField is in each event of Jepsen's, and in no line of ours, where quotes in a text are escaped.
var jepsenField = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`":?type"\s*:\s*":?(?:invoke|ok|fail|info)"|":?process"\s*:`)
})

// jsonAtom reads a word of JSON. 1.0 is 1: programs in some languages write whole numbers so.
func (r *ednReader) jsonAtom(w string) (any, error) {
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
		return nil, r.errorf("%q is not a JSON value: want a number, a string, true, false or null", short([]byte(w)))
	case f == math.Trunc(f) && math.Abs(f) < 1<<53:
		return int64(f), nil
	}
	return symbol(w), nil
}

// asEDN returns an event of JSON with keywords where EDN has them.
func asEDN(v any) any {
	object, ok := v.(dict)
	if !ok {
		return v
	}
	d := dict{}
	for _, name := range []string{"process", "type", "f", "value", "key", "time"} {
		v, ok := object[`"`+name+`"`]
		if !ok {
			v, ok = object[`":`+name+`"`]
		}
		if !ok {
			continue
		}
		if s, text := v.(str); text && (name == "type" || name == "f" || name == "process" && nameOf(s) == "nemesis") {
			v = keyword(":" + nameOf(s))
		}
		d[":"+name] = v
	}
	return d
}
