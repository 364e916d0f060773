package catalog

import (
	"encoding/json"
	"strconv"
	"strings"

	"brownout/internal/history"
)

// Operations of stores with revisions. docs/guides/workloads.md has their payloads.
const (
	Range    history.Kind = "range"    // reads the keys from its own up to [Query.End]
	Txn      history.Kind = "txn"      // writes several keys in one revision
	Compact  history.Kind = "compact"  // discards the history before the current revision
	Revision history.Kind = "revision" // returns the current revision
	Watch    history.Kind = "watch"    // opens the client's watch of a key prefix, in place of any earlier one
	Poll     history.Kind = "poll"     // takes the next response from the client's watch
)

// A Query is the request payload of these operations.
type Query struct {
	End   string `json:"end,omitempty"`   // range: the first key that it excludes
	Limit int    `json:"limit,omitempty"` // range: the most keys

	Put    []string `json:"put,omitempty"`    // txn: more keys that get the operation's value
	Delete string   `json:"delete,omitempty"` // txn

	From    int64  `json:"from,omitempty"`    // watch: the first revision
	Watcher string `json:"watcher,omitempty"` // watch: the watcher's role

	WaitMS   int64 `json:"wait_ms,omitempty"`  // poll: how long to wait for a response
	Progress bool  `json:"progress,omitempty"` // poll: request a progress notification first
}

// An Answer is their reply payload, and that of key-value operations on such a store.
type Answer struct {
	Revision    int64 `json:"revision,omitempty"`     // of the store, after the operation
	ModRevision int64 `json:"mod_revision,omitempty"` // get: of the key's last write
	Stale       bool  `json:"stale,omitempty"`        // the read need not see the latest write
	Absent      bool  `json:"absent,omitempty"`       // delete, txn: the key to delete was absent

	Keys []Entry `json:"keys,omitempty"` // range: in key order

	Coalesces bool    `json:"coalesces,omitempty"` // watch: the store may skip an event once its key is written again
	Events    []Entry `json:"events,omitempty"`    // poll
	Progress  int64   `json:"progress,omitempty"`  // poll: all events up to this revision were delivered
	Compacted int64   `json:"compacted,omitempty"` // poll, compact: the oldest revision that can be watched
	Closed    string  `json:"closed,omitempty"`    // poll: why the watch has ended
}

// An Entry is a key in a range, or an event.
type Entry struct {
	Key      string `json:"key"`
	Value    string `json:"value,omitempty"`
	Revision int64  `json:"revision"` // of the write
	Deleted  bool   `json:"deleted,omitempty"`
}

// Data returns the payload.
func (q Query) Data() history.Data { return Encode(q) }

// Data returns the payload.
func (a Answer) Data() history.Data { return Encode(a) }

// QueryOf returns the payload of a request that this package made.
func QueryOf(req history.Request) (q Query) {
	_ = json.Unmarshal([]byte(req.Data), &q) // it is empty or valid
	return q
}

// decode parses an operation's payloads. The texts of the answer may point into d.
func decode(d history.Data) (q Query, a Answer, err error) {
	if d == "" {
		return q, a, nil
	}
	if s := (scanner{rest: string(d)}); s.payload(&q, &a) {
		return q, a, nil
	}
	var slow struct { // apart from the results, which would escape
		q Query
		a Answer
	}
	err = d.Decode(&slow.q, &slow.a)
	return slow.q, slow.a, err
}

// A scanner reads the most frequent payloads, of writes and polls, about five times as fast as encoding/json. It
// gives up on anything else.
type scanner struct {
	rest string
	bad  bool
}

func (s *scanner) payload(q *Query, a *Answer) bool {
	if s.want("{"); s.take(`"request":{"put":["`) {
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

// txn reads the rest of a txn's request. The checker keeps its keys, so they are copies.
func (s *scanner) txn(q *Query) {
	for more := true; more && !s.bad; more = s.take(`,"`) {
		q.Put = append(q.Put, strings.Clone(s.text()))
	}
	if s.want("]"); s.take(`,"delete":"`) {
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

// text reads the rest of a string of printable ASCII without escapes.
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
