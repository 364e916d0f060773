package watch

import (
	"strconv"
	"strings"

	"brownout/internal/history"
)

// decode parses an operation's request and reply. The strings in the reply may share memory with d.
func decode(d history.Data) (q Query, a Answer, err error) {
	if d == "" {
		return q, a, nil
	}
	if s := (scanner{rest: string(d)}); s.payload(&q, &a) {
		return q, a, nil
	}
	var slow struct { // separate variables keep q and a from escaping to the heap on the fast path
		q Query
		a Answer
	}
	err = d.Decode(&slow.q, &slow.a)
	return slow.q, slow.a, err
}

// A scanner parses the most frequent payloads, those of writes and polls, about five times as fast as encoding/json. It
// fails on any other payload.
type scanner struct {
	rest string
	bad  bool
}

func (s *scanner) payload(q *Query, a *Answer) bool {
	s.want("{")
	if s.take(`"request":{"put":["`) {
		s.txn(q)
	}
	s.want(`"reply":{`)
	for more := true; more && !s.bad; more = s.take(",") {
		switch {
		case s.take(`"revision":`):
			a.Revision = s.number()
		case s.take(`"mod_revision":`):
			a.ModRevision = s.number()
		case s.take(`"progress":`):
			a.Progress = s.number()
		case s.take(`"absent":true`):
			a.Absent = true
		case a.Events == nil && s.take(`"events":[`):
			a.Events = make([]Entry, 0, strings.Count(s.rest, "},")+1)
			for more := true; more && !s.bad; more = s.take(",") {
				a.Events = append(a.Events, s.entry())
			}
			s.want("]")
		default:
			return false
		}
	}
	return !s.bad && s.rest == "}}"
}

// txn parses the rest of a txn's request. It copies the keys, because the checker retains them.
func (s *scanner) txn(q *Query) {
	for more := true; more && !s.bad; more = s.take(`,"`) {
		q.Put = append(q.Put, strings.Clone(s.text()))
	}
	s.want("]")
	if s.take(`,"delete":"`) {
		q.Delete = strings.Clone(s.text())
	}
	s.want("},")
}

func (s *scanner) entry() (e Entry) {
	s.want("{")
	for more := true; more && !s.bad; more = s.take(",") {
		switch {
		case s.take(`"key":"`):
			e.Key = s.text()
		case s.take(`"value":"`):
			e.Value = s.text()
		case s.take(`"revision":`):
			e.Revision = s.number()
		default:
			s.want(`"deleted":true`)
			e.Deleted = true
		}
	}
	s.want("}")
	return e
}

func (s *scanner) take(prefix string) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, prefix)
	return found
}

func (s *scanner) want(prefix string) { s.bad = !s.take(prefix) || s.bad }

func (s *scanner) number() int64 {
	n := 0
	for n < len(s.rest) && s.rest[n] >= '0' && s.rest[n] <= '9' {
		n++
	}
	v, err := strconv.ParseInt(s.rest[:n], 10, 64)
	s.bad = s.bad || err != nil || s.rest[0] == '0'
	s.rest = s.rest[n:]
	return v
}

// text parses the rest of a JSON string. It accepts only printable ASCII without escapes.
func (s *scanner) text() string {
	n := 0
	for n < len(s.rest) && s.rest[n] >= ' ' && s.rest[n] <= '~' && s.rest[n] != '"' && s.rest[n] != '\\' {
		n++
	}
	text := s.rest[:n]
	s.rest = s.rest[n:]
	s.want(`"`)
	return text
}
