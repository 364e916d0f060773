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

// A payloadScanner parses the most frequent payloads, those of writes and polls, about five times as fast as
// encoding/json. It fails on any other payload.
type scanner struct {
	rest   string
	failed bool
}

func (s *scanner) payload(q *Query, a *Answer) bool {
	s.expect("{")
	if s.accept(`"request":{"put":["`) {
		s.txn(q)
	}
	s.expect(`"reply":{`)
	for more := true; more && !s.failed; more = s.accept(",") {
		switch {
		case s.accept(`"revision":`):
			a.Revision = s.number()
		case s.accept(`"mod_revision":`):
			a.ModRevision = s.number()
		case s.accept(`"progress":`):
			a.Progress = s.number()
		case s.accept(`"absent":true`):
			a.Absent = true
		case a.Events == nil && s.accept(`"events":[`):
			a.Events = make([]Entry, 0, strings.Count(s.rest, "},")+1)
			for more := true; more && !s.failed; more = s.accept(",") {
				a.Events = append(a.Events, s.entry())
			}
			s.expect("]")
		default:
			return false
		}
	}
	return !s.failed && s.rest == "}}"
}

// parseTxnRequest parses the rest of a transaction's request. It copies the keys, because the checker retains them.
func (s *scanner) txn(q *Query) {
	for more := true; more && !s.failed; more = s.accept(`,"`) {
		q.Put = append(q.Put, strings.Clone(s.text()))
	}
	s.expect("]")
	if s.accept(`,"delete":"`) {
		q.Delete = strings.Clone(s.text())
	}
	s.expect("},")
}

func (s *scanner) entry() (e Entry) {
	s.expect("{")
	for more := true; more && !s.failed; more = s.accept(",") {
		switch {
		case s.accept(`"key":"`):
			e.Key = s.text()
		case s.accept(`"value":"`):
			e.Value = s.text()
		case s.accept(`"revision":`):
			e.Revision = s.number()
		default:
			s.expect(`"deleted":true`)
			e.Deleted = true
		}
	}
	s.expect("}")
	return e
}

func (s *scanner) accept(prefix string) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, prefix)
	return found
}

func (s *scanner) expect(prefix string) { s.failed = !s.accept(prefix) || s.failed }

func (s *scanner) number() int64 {
	n := 0
	for n < len(s.rest) && s.rest[n] >= '0' && s.rest[n] <= '9' {
		n++
	}
	v, err := strconv.ParseInt(s.rest[:n], 10, 64)
	s.failed = s.failed || err != nil || s.rest[0] == '0'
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
	s.expect(`"`)
	return text
}
