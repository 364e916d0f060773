package factcheck

import (
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file reads a statement from left to right, as a sequence of clauses. Each clause must match a rule.

// A statement is a sentence or a row that brownout prints.
type statement struct {
	text string
	key  string
	// ops are the requests that the statement is about, and missed is the write that one of them missed, or 0.
	// They only tell which of several similar requests is meant.
	ops    []int64
	missed int64
	// lost has the writes that the result lists as lost, against which a count of them is checked.
	lost []int64
	// isForeign is set for the words of a workload other than keys and values. See [checkForeign].
	isForeign bool
}

// A scope is what the earlier clauses of a statement have said, and the later ones refer to.
type scope struct {
	*rawRun
	statement
	at     figure // the time of a story's row
	node   string
	op     *op // the request that was named last
	fault  fault
	leader event // the sighting of the leader that was named last
}

// A rule verifies one kind of clause. Its pattern is a regular expression with [placeholders]. Its function takes a
// *scope and an argument for each placeholder, and reports whether the clause is true. A rule without a function is for
// words that state no fact about the run.
type rule struct {
	pattern *regexp.Regexp
	isTrue  any
}

const figurePattern = `-?\d+(?:\.\d+)? ?(?:ns|µs|ms|s)\b`

// placeholders lists each placeholder with its pattern. The comments give the type of its argument.
var placeholders = strings.NewReplacer(
	"{n}", `(\d+)`, // int
	"{time}", `(`+figurePattern+`)`, // figure
	"{value}", `("(?:"…"|[^"\\]|\\.)*"|no value|absent|the absent key)`, // value
	"{op}", `((?:client \d+'s )?[a-z]+(?: \d+)? \((?:op \d+, )?[\w-]+, -?\d[^)]*\))`, // *op
	"{name}", `([\w.-]*\w)`, // string: a node, a key, a fault or a kind
	"{names}", `([\w>-]+(?:, ?[\w>-]*\d)*)`, // []string
	"{file}", `(nodes/[\w./-]+)`, // string
	"{text}", `(.*)`, // string
)

func clause(pattern string, isTrue any) rule {
	return rule{regexp.MustCompile(`^(?:` + placeholders.Replace(pattern) + `)`), isTrue}
}

// A tally has the outcome of each clause.
type tally struct {
	numTrue, numForeign int
	untrue, unread      []string
}

// check adds the clauses of a statement to the tally. Of the rules that match, the first one applies.
func (t *tally) check(r *rawRun, st statement) {
	s := &scope{rawRun: r, statement: st, op: &op{}}
	if st.isForeign {
		t.numForeign++
		if !checkForeign(s) {
			t.untrue = append(t.untrue, st.text)
		}
		return
	}

	for rest := st.text; ; {
		if rest = strings.TrimLeft(rest, " ,;:.()"); rest == "" {
			return
		}

		i := slices.IndexFunc(rules, func(r rule) bool { return r.pattern.MatchString(rest) })
		if i < 0 {
			words, after, _ := strings.Cut(rest, "; ")
			t.unread = append(t.unread, "«"+words+"» in: "+st.text)
			rest = after
			continue
		}

		match := rules[i].pattern.FindStringSubmatch(rest)
		rest = rest[len(match[0]):]
		switch {
		case rules[i].isTrue == nil:
		case s.apply(rules[i], match[1:]):
			t.numTrue++
		default:
			t.untrue = append(t.untrue, "«"+match[0]+"» in: "+st.text)
			return // The later clauses depend on this one.
		}
	}
}

var rules = slices.Concat(
	lossRules, holderRules, requestRules, leaderRules, faultRules, failureRules, nameRules, plainWords)

// plainWords state no fact: they join clauses, or give advice.
var plainWords = []rule{
	clause(`(?:but|and|which|although)\b`, nil),
	clause(`if followers may be stale, set workload.endpoints: leader`, nil),
	clause(`it counts because [^;]*`, nil),
	clause(`if a supervisor would restart it[^;]*`, nil),
	clause(`(?:if a run with names: ordered passes|this (?:may|does not) require names: synced)[^;]*`, nil),
	clause(`the power loss discarded only what common file systems can lose`, nil),
}

// apply calls a rule's function with the words that its placeholders matched.
func (s *scope) apply(r rule, words []string) bool {
	function := reflect.ValueOf(r.isTrue)
	args := []reflect.Value{reflect.ValueOf(s)}

	for i, word := range words {
		var arg any = word
		switch reflect.Zero(function.Type().In(i + 1)).Interface().(type) {
		case int:
			arg, _ = strconv.Atoi(word)
		case figure:
			arg = parseFigure(word)
		case value:
			arg = value(word)
		case []string:
			arg = strings.Fields(strings.ReplaceAll(word, ",", " "))
		case *op:
			o := s.findOp(word)
			if o == nil {
				return false
			}
			arg = o
		}
		args = append(args, reflect.ValueOf(arg))
	}
	return function.Call(args)[0].Bool()
}

// A figure is a printed time or duration: the range of nanoseconds that are rounded to it.
type figure struct{ min, max int64 }

// parseFigure reads a figure. It has at least three significant digits, although its last zeros are not printed.
func parseFigure(text string) figure {
	digits := strings.TrimRight(text, " nµms")
	unit, _ := time.ParseDuration("1" + strings.TrimSpace(text[len(digits):]))
	number, _ := strconv.ParseFloat(digits, 64)

	_, decimals, _ := strings.Cut(digits, ".")
	step := min(math.Pow10(-len(decimals)), math.Pow(10, math.Floor(math.Log10(math.Abs(number)))-2))
	if unit == time.Second && len(decimals) <= 3 { // A time may have been rounded to milliseconds first.
		step = max(step, 0.001) + 0.001*float64(min(3-len(decimals), 1))
	}
	return figure{int64((number-step/2)*float64(unit)) - 1, int64((number+step/2)*float64(unit)) + 1}
}

func (f figure) is(ns int64) bool { return f.min <= ns && ns <= f.max }

func (f figure) plus(other figure) figure { return figure{f.min + other.min, f.max + other.max} }

func (f figure) minus(other figure) figure { return figure{f.min - other.max, f.max - other.min} }

// A value is a printed value: a quoted string in which an ellipsis stands for anything, or a word for none.
type value string

func (v value) is(actual *string) bool {
	text, err := strconv.Unquote(strings.ReplaceAll(string(v), `"…"`, "…"))
	if err != nil || actual == nil {
		return err != nil && actual == nil
	}
	return isShortFor(text, *actual)
}

var ellipsis = strings.NewReplacer("…", ".*", `\.\.\.`, ".*")

func isShortFor(short, whole string) bool {
	return regexp.MustCompile(`(?s)^` + ellipsis.Replace(regexp.QuoteMeta(short)) + `$`).MatchString(whole)
}
