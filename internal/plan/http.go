package plan

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// HTTPKind is the [Load.Kind] of an HTTP load.
const HTTPKind = "http"

// An HTTPLoad describes the requests of an HTTP load and their destination. [Load.Mix] holds the relative frequency of
// each request.
type HTTPLoad struct {
	Port     int           `json:"port,omitempty"`   // 0 means the port of the nodes that [Load.Endpoints] selects
	Scheme   string        `json:"scheme,omitempty"` // "http" or "https"; "" means https if the target has TLS
	Requests []HTTPRequest `json:"requests"`
}

// An HTTPRequest is one operation of an HTTP load. Its path, header values and body may hold placeholders.
type HTTPRequest struct {
	Name    string            `json:"name"` // recorded as the kind of this request's operations in the history
	Method  string            `json:"method"`
	Path    string            `json:"path"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    string            `json:"body,omitempty"`
	Status  []string          `json:"status"`           // accepted statuses: codes such as 404, or classes such as 2xx
	Verify  []HTTPVerify      `json:"verify,omitempty"` // one read-back for each effect of the request

	// Success describes the replies that acknowledge the request. If it is nil, the replies before the faults do.
	Success *ReplyMatch `json:"success,omitempty"`
}

// An HTTPVerify describes a read-back: the read that looks for one effect of a request after the faults. Its path, body
// and value may hold the request's placeholders, and {reply.FIELD} for a JSON field of the request's reply.
type HTTPVerify struct {
	Path   string   `json:"path"`
	Status []string `json:"status"`          // the statuses that mean that the effect is present
	Field  string   `json:"field,omitempty"` // a JSON field that the response must have
	Value  string   `json:"value,omitempty"` // the expected text of Field, or of the whole body
	Count  string   `json:"count,omitempty"` // the JSON number or array that counts the effects
	On     string   `json:"on,omitempty"`    // the group or node to read from; "" means [Load.Endpoints]
	Port   int      `json:"port,omitempty"`  // 0 means the load's port, or the client port of On
	// Within is how long a missing effect may take to appear. 0 means the run's recovery timeout.
	Within time.Duration `json:"within_ns,omitempty"`

	Body string `json:"body,omitempty"` // if set, the read-back is a POST
	// Absent describes the responses that show that the effect is missing. If it is nil, the preflight's response does.
	Absent *ReplyMatch `json:"absent,omitempty"`
}

// Request returns the request with the given name, or nil. h may be nil.
func (h *HTTPLoad) Request(name string) *HTTPRequest {
	for i := 0; h != nil && i < len(h.Requests); i++ {
		if h.Requests[i].Name == name {
			return &h.Requests[i]
		}
	}
	return nil
}

// ReadsBack reports whether any request has a read-back, so that the load's data is checked. h may be nil.
func (h *HTTPLoad) ReadsBack() bool { return h.hasVerify(func(HTTPVerify) bool { return true }) }

// CountsEffects reports whether any read-back counts how often a request took effect. h may be nil.
func (h *HTTPLoad) CountsEffects() bool {
	return h.hasVerify(func(v HTTPVerify) bool { return v.Count != "" })
}

func (h *HTTPLoad) hasVerify(match func(HTTPVerify) bool) bool {
	return h != nil &&
		slices.ContainsFunc(h.Requests, func(r HTTPRequest) bool { return slices.ContainsFunc(r.Verify, match) })
}

// Sends reports whether the request's path, headers or body have a placeholder, such as "{id}".
func (r HTTPRequest) Sends(placeholder string) bool {
	for _, value := range r.Headers {
		if HasPlaceholder(value, placeholder) {
			return true
		}
	}
	return HasPlaceholder(r.Path, placeholder) || HasPlaceholder(r.Body, placeholder)
}

// HasIdempotencyKey reports whether a header tells the application that the retries of the request are one request.
func (r HTTPRequest) HasIdempotencyKey() bool {
	for name, value := range r.Headers {
		if IsIdempotencyHeader(name) && hasOwnID(value) {
			return true
		}
	}
	return false
}

// IsIdempotencyHeader reports whether a header's name is Idempotency-Key or a variant of it.
func IsIdempotencyHeader(name string) bool {
	return strings.Contains(strings.ToLower(name), "idempoten")
}

// Server identifies the server that the read-back asks. It is "" for the server of the load.
func (v HTTPVerify) Server() string {
	if v.On == "" && v.Port == 0 {
		return ""
	}
	return fmt.Sprint(v.On, ":", v.Port)
}

// AddressesOwnID reports whether the path or the body has a placeholder that the load makes unique. Otherwise the
// read-back depends on an id that the application assigns.
func (v HTTPVerify) AddressesOwnID() bool { return hasOwnID(v.Path) || hasOwnID(v.Body) }

// Method returns the HTTP method of the read-back.
func (v HTTPVerify) Method() string {
	if v.Body != "" {
		return "POST"
	}
	return "GET"
}

// ReplyFields returns the FIELD of each {reply.FIELD} in the path, the body and the value.
func (v HTTPVerify) ReplyFields() (fields []string) {
	for _, match := range replyPlaceholderPattern().FindAllStringSubmatch(v.Path+" "+v.Body+" "+v.Value, -1) {
		fields = append(fields, match[1])
	}
	return fields
}

var replyPlaceholderPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\{reply\.([^{}\s?]+)\}`)
})

// ExpandReply replaces each {reply.FIELD} in text with fields[FIELD].
func ExpandReply(text string, fields map[string]string) string {
	return replyPlaceholderPattern().ReplaceAllStringFunc(text, func(placeholder string) string {
		return fields[placeholder[len("{reply."):len(placeholder)-1]]
	})
}

// HasPlaceholder reports whether text has a placeholder, such as "{id}". {{id}} is not a placeholder.
func HasPlaceholder(text, placeholder string) bool {
	return strings.Contains(strings.ReplaceAll(text, "{"+placeholder+"}", ""), placeholder)
}

func hasOwnID(text string) bool {
	return HasPlaceholder(text, "{id}") || HasPlaceholder(text, "{value}")
}

// A ReplyMatch describes what a response looks like. All of its conditions must hold.
type ReplyMatch struct {
	Status []string `json:"status,omitempty"` // codes such as 404, or classes such as 2xx
	// Header or Field selects the part of the response that Value and Empty test. The default is the whole body. A
	// selected part without either test must not be empty.
	Header string `json:"header,omitempty"`
	Field  string `json:"field,omitempty"`
	Value  string `json:"value,omitempty"` // the expected text, in which * stands for any text
	Empty  bool   `json:"empty,omitempty"` // the part is missing, blank, null, false, 0, or an empty list or object
}
