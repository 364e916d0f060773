package metric

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// Parse parses a query without a limit. ops are the names of the load's operations, as returned by [OpNames]. They
// may include user-defined names.
func Parse(text string, ops ...string) (Query, error) {
	p, err := NewParser("metric", text, ops)
	if err != nil {
		return Query{}, err
	}
	q, err := p.parseQuery("the end of the metric")
	return q, cmp.Or(err, p.End())
}

// AtQuery reports whether the next word looks like the start of a query.
func (p *Parser) AtQuery() bool {
	first := canonicalName(p.Peek().Text)
	return slices.Contains(QueryStartWords(), first) || Metric{Name: first}.IsLatency() || looksLikeSeries(first)
}

func looksLikeSeries(name string) bool {
	return name == Fsync || findBuiltinSeries(name) != nil || strings.Count(name, "_") > 3
}

// parseQuery parses a query. follow lists the words that may come after it.
//
//	query = ( metric | telemetry ) [period].
func (p *Parser) parseQuery(follow ...string) (q Query, err error) {
	switch first := p.Peek(); {
	case !p.AtQuery():
		err = p.UnexpectedWordError(first, quantity.List(QueryStartWords(), "or"), QueryStartWords()...)
	case p.isTelemetryQuery():
		q.Series, err = p.parseTelemetry()
	case !slices.Contains(QueryStartWords(), first.Text) && looksLikeSeries(first.Text):
		err = p.InvalidWordsError(first, first, "a series needs a statistic, as in max("+first.Text+")")
	default:
		q.Metric, err = p.parseMetric()
	}
	if err != nil {
		return q, err
	}
	if !q.CountsFromHeal() {
		q.Period, err = p.ParsePeriod(follow...)
	} else if w := p.Peek(); p.Accept("during", "in") {
		err = p.InvalidWordsError(w, w, "time_to_recover counts from the heal; it takes no period")
	}
	return q, err
}

// isEntryID reports whether s is the id of a fault (f1), a load entry (l1) or an action (a1).
func isEntryID(s string) bool {
	if s == "" || !strings.Contains("fla", s[:1]) {
		return false
	}
	i, err := strconv.Atoi(s[1:])
	return err == nil && i > 0 && i < 10_000 && s[1:] == strconv.Itoa(i)
}

// IsReservedWord reports whether a word has a meaning after "during", so that it cannot name an entry of the timeline.
func IsReservedWord(word string) bool {
	return isEntryID(word) || slices.Contains(phaseNames, word) || slices.Contains(faultAndActionKinds(), word) ||
		slices.Contains(comparisonOperators, word) || word == plan.LoadKind
}

// isEntryName reports whether a word is a valid name for a timeline entry. It does not check that the scenario has such
// an entry.
func isEntryName(word string) bool {
	return word != "" && word[0] >= 'a' && word[0] <= 'z' && !IsReservedWord(word) &&
		strings.Trim(word, "abcdefghijklmnopqrstuvwxyz0123456789_-") == ""
}

// parseMetric parses a statistic of operations or events:
//
//	metric = [ "service" | "response" | "first_answer" ] quantile [ "(" op ")" ]
//	         { "of" ( "service" | "response" | shard ) }
//	       | counter [ "(" op ")" ] [ "of" shard ]
//	       | "leader_changes" [ "of" shard ]
//	       | "time_to_recover" "(" fault ")".
//	shard  = "shard" number.
func (p *Parser) parseMetric() (Metric, error) {
	var m Metric
	prefix := p.Peek()
	hasPrefix := p.Accept("service", "response", firstAnswerKeyword)
	m.Answer = hasPrefix && prefix.Text == firstAnswerKeyword
	m.Service = m.Answer || (hasPrefix && prefix.Text == "service")
	w := p.Take()
	m.Name = canonicalName(w.Text)
	switch {
	case hasPrefix && !m.IsLatency():
		return m, p.UnexpectedWordError(w, quantity.List(latencyStatistics, "or"), latencyStatistics...)
	case m.Name == LeaderChanges:
		return m, p.parseOfClauses(&m, true)
	case m.Name == TimeToRecover:
		name, err := p.parseArgument("a fault's kind or id, as in time_to_recover(disk.delay)", true, p.parseFault)
		m.Fault = name
		return m, err
	}
	op, err := p.parseArgument("an operation", false, func() (string, error) { return p.parseOp(w.Text) })
	if err != nil {
		return m, err
	}
	m.Op = AllOps
	if op != "" {
		m.Op = op
	}
	return m, p.parseOfClauses(&m, hasPrefix || !m.IsLatency())
}

// parseOfClauses parses the "of" clauses that narrow a metric: "of shard N" and, unless shardOnly is set, "of service"
// or "of response".
func (p *Parser) parseOfClauses(m *Metric, shardOnly bool) error {
	for p.Accept("of") {
		w := p.Take()
		switch {
		case w.Text == "shard" && m.Shard == "":
			n := p.Take()
			if v, err := strconv.Atoi(n.Text); err != nil || v < 0 || strconv.Itoa(v) != n.Text {
				return p.UnexpectedWordError(n, "a shard's number, as in of shard 1")
			}
			m.Shard = n.Text
		case w.Text == "shard":
			return p.InvalidWordsError(w, w, "the shard is given twice")
		case shardOnly && (w.Text == "service" || w.Text == "response"):
			if m.IsLatency() {
				return p.InvalidWordsError(w, w, "service or response is given twice")
			}
			return p.UnexpectedWordError(w, "a shard, as in of shard 1", "shard")
		case w.Text == "service" || w.Text == "response":
			shardOnly = true
			m.Service = w.Text == "service"
		case shardOnly:
			return p.UnexpectedWordError(w, "a shard, as in of shard 1", "shard")
		default:
			return p.UnexpectedWordError(w, "service, response or a shard, as in of shard 1", "service",
				"response", "shard")
		}
	}
	return nil
}

// parseArgument parses a word in parentheses by calling read. It returns "" if an optional argument is absent.
func (p *Parser) parseArgument(expected string, required bool, read func() (string, error)) (string, error) {
	open := p.Peek()
	if !p.Accept("(") {
		if required {
			return "", p.UnexpectedWordError(open, "( and "+expected)
		}
		return "", nil
	}
	name, err := read()
	if err != nil {
		return "", err
	}
	if w := p.Peek(); !p.Accept(")") {
		return "", p.UnexpectedWordError(w, ")")
	}
	return name, nil
}

// parseFault parses a reference to a timeline entry:
//
//	fault = kind | name | [ "fault" | "load" | "action" ] id.
func (p *Parser) parseFault() (string, error) {
	w := p.Take()
	if slices.Contains([]string{"fault", plan.LoadKind, "action"}, w.Text) && isEntryID(p.Peek().Text) {
		w = p.Take()
	}
	if slices.Contains(faultAndActionKinds(), w.Text) || w.Text == plan.LoadKind || isEntryID(w.Text) ||
		isEntryName(w.Text) {
		return w.Text, nil
	}
	return "", p.UnexpectedWordError(w, "a fault's kind (such as disk.delay) or id (f1)",
		faultAndActionKinds()...)
}

func faultAndActionKinds() []string {
	var names []string
	for _, k := range plan.Kinds {
		names = append(names, k.Name)
	}
	for _, k := range plan.ActionKinds {
		names = append(names, k.Name)
	}
	return names
}

// ParsePeriod parses an optional period. follow lists the words that may come after it; the error for any other word
// names them.
//
//	period = "during" ( fault | phase ) | "in" phase.
func (p *Parser) ParsePeriod(follow ...string) (Period, error) {
	w := p.Peek()
	switch {
	case p.Accept("during"):
		name := p.Peek()
		phase := slices.Contains(phaseNames, name.Text)
		if phase && !(name.Text == "fault" && p.next+1 < len(p.words) && isEntryID(p.words[p.next+1].Text)) {
			p.Take()
			return Phase(name.Text), nil
		}
		fault, err := p.parseFault()
		if err != nil {
			return Period{}, p.UnexpectedWordError(name,
				"a fault (such as disk.delay or f1) or a phase ("+
					strings.Join(phaseNames, ", ")+")", append(faultAndActionKinds(), phaseNames...)...)
		}
		return Period{DuringFault, fault}, nil
	case p.Accept("in"):
		name := p.Take()
		if !slices.Contains(phaseNames, name.Text) {
			return Period{}, p.UnexpectedWordError(name, "a phase ("+strings.Join(phaseNames, ", ")+")", phaseNames...)
		}
		return Phase(name.Text), nil
	case w.Text == "" || slices.Contains(follow, w.Text) || isComparisonRune([]rune(w.Text)[0]):
		return Period{}, nil
	}
	return Period{}, p.UnexpectedWordError(w, "during, in or "+quantity.List(follow, "or"),
		append(follow, "during", "in")...)
}
