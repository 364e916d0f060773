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
	if s := (payloadScanner{rest: string(d)}); s.parsePayload(&q, &a) {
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
type payloadScanner struct {
	rest   string
	failed bool
}

func (s *payloadScanner) parsePayload(q *Query, a *Answer) bool {
	s.expect("{")
	if s.accept(`"request":{"put":["`) {
		s.parseTxnRequest(q)
	}
	s.expect(`"reply":{`)
	for more := true; more && !s.failed; more = s.accept(",") {
		switch {
		case s.accept(`"revision":`):
			a.Revision = s.parseNumber()
		case s.accept(`"mod_revision":`):
			a.ModRevision = s.parseNumber()
		case s.accept(`"progress":`):
			a.Progress = s.parseNumber()
		case s.accept(`"absent":true`):
			a.Absent = true
		case a.Events == nil && s.accept(`"events":[`):
			a.Events = make([]Entry, 0, strings.Count(s.rest, "},")+1)
			for more := true; more && !s.failed; more = s.accept(",") {
				a.Events = append(a.Events, s.parseEntry())
			}
			s.expect("]")
		default:
			return false
		}
	}
	return !s.failed && s.rest == "}}"
}

// parseTxnRequest parses the rest of a transaction's request. It copies the keys, because the checker retains them.
func (s *payloadScanner) parseTxnRequest(q *Query) {
	for more := true; more && !s.failed; more = s.accept(`,"`) {
		q.Put = append(q.Put, strings.Clone(s.parseString()))
	}
	s.expect("]")
	if s.accept(`,"delete":"`) {
		q.Delete = strings.Clone(s.parseString())
	}
	s.expect("},")
}

func (s *payloadScanner) parseEntry() (e Entry) {
	s.expect("{")
	for more := true; more && !s.failed; more = s.accept(",") {
		switch {
		case s.accept(`"key":"`):
			e.Key = s.parseString()
		case s.accept(`"value":"`):
			e.Value = s.parseString()
		case s.accept(`"revision":`):
			e.Revision = s.parseNumber()
		default:
			s.expect(`"deleted":true`)
			e.Deleted = true
		}
	}
	s.expect("}")
	return e
}

func (s *payloadScanner) accept(prefix string) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, prefix)
	return found
}

func (s *payloadScanner) expect(prefix string) { s.failed = !s.accept(prefix) || s.failed }

func (s *payloadScanner) parseNumber() int64 {
	n := 0
	for n < len(s.rest) && s.rest[n] >= '0' && s.rest[n] <= '9' {
		n++
	}
	v, err := strconv.ParseInt(s.rest[:n], 10, 64)
	s.failed = s.failed || err != nil || s.rest[0] == '0'
	s.rest = s.rest[n:]
	return v
}

// parseString parses the rest of a JSON string. It accepts only printable ASCII without escapes.
func (s *payloadScanner) parseString() string {
	n := 0
	for n < len(s.rest) && s.rest[n] >= ' ' && s.rest[n] <= '~' && s.rest[n] != '"' && s.rest[n] != '\\' {
		n++
	}
	text := s.rest[:n]
	s.rest = s.rest[n:]
	s.expect(`"`)
	return text
}
