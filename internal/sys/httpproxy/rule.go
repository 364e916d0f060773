package httpproxy

import (
	"math/rand/v2"
	"strings"
	"time"
)

// A Protocol is what a connection or a request speaks.
type Protocol string

// These are the values of [Protocol].
const (
	HTTP  Protocol = "http" // HTTP/1.1 or HTTP/2, except gRPC
	GRPC  Protocol = "grpc"
	TLS   Protocol = "tls"   // an encrypted connection, whose requests the proxy cannot read
	Other Protocol = "other" // any other protocol, which the proxy forwards unread
)

// A Call describes a request, or a connection whose requests cannot be read.
type Call struct {
	Caller   string // the name of the node that sent it
	Port     int    // the callee's port
	Protocol Protocol
	Method   string // the HTTP method; "" for gRPC
	Path     string // the URL's path; for gRPC, the method's full name
	Query    string
}

// A Match selects the requests of one caller. In Method and Path, * stands for any text, and "" matches everything.
type Match struct {
	Caller   string
	Port     int
	Protocol Protocol
	Method   string
	Path     string // is compared with the query too if it contains a ?
}

// Covers reports whether the match selects a call.
func (m Match) Covers(c Call) bool {
	path := c.Path
	if strings.Contains(m.Path, "?") {
		path += "?" + c.Query
	}
	return m.Caller == c.Caller && m.Port == c.Port && m.Protocol == c.Protocol &&
		(m.Method == "" || MatchGlob(m.Method, c.Method)) && (m.Path == "" || MatchGlob(m.Path, path))
}

// MatchGlob reports whether text matches pattern, in which * stands for any text.
func MatchGlob(pattern, text string) bool {
	prefix, pattern, hasStar := strings.Cut(pattern, "*")
	text, ok := strings.CutPrefix(text, prefix)
	if !ok || !hasStar {
		return ok && text == ""
	}
	parts := strings.Split(pattern, "*")
	for _, part := range parts[:len(parts)-1] {
		if _, text, ok = strings.Cut(text, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(text, parts[len(parts)-1])
}

// An Action is what a [Rule] does to a request.
type Action string

// These are the values of [Action].
const (
	Delay      Action = "delay" // hold the request, and then forward it
	Fail       Action = "error" // reply with an error, and do not forward the request
	DropReply  Action = "drop"  // forward the request, and never deliver its reply
	ResetReply Action = "reset" // forward the request, wait for its reply, and reset the caller's connection
)

// A RuleID identifies a rule regardless of its intensity.
type RuleID struct {
	Match
	Action Action
}

// A Rule applies an action to a percentage of the matching requests.
type Rule struct {
	RuleID
	Percent float64
	Delay   time.Duration // for [Delay]
	Status  int           // for [Fail]: an HTTP status, or a gRPC code
}

// SampleBlock is the number of consecutive matching requests within which a rule's percentage is exact, up to rounding.
const SampleBlock = 100

// A sampler picks the requests that a rule hits. Within each block of [SampleBlock] requests, it picks the requested
// percentage at random positions. A fixed pattern, such as every second request, would let every retry succeed.
type sampler struct {
	rng   *rand.Rand
	ranks []int   // a random rank for each remaining request of the block
	round float64 // decides whether this block rounds a fractional percentage up or down
}

func (s *sampler) next(percent float64) bool {
	if len(s.ranks) == 0 {
		s.ranks = s.rng.Perm(SampleBlock)
		s.round = s.rng.Float64()
	}
	rank := s.ranks[0]
	s.ranks = s.ranks[1:]
	return float64(rank)+s.round < percent
}

// A treatment is the combined effect of all rules on one request. The delays come first.
type treatment struct {
	delay time.Duration
	// final is the rule that fails the request or loses its reply. Its Action is "" if there is none.
	final Rule
}

func (t treatment) losesReply() bool {
	return t.final.Action == DropReply || t.final.Action == ResetReply
}
