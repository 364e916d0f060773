package payload

import (
	"net/http"

	"brownout/internal/history"
)

// An HTTPReply is the reply to a request of an HTTP load.
type HTTPReply struct {
	Status int `json:"status"`
	// Fields holds JSON fields of the response's body as text, so that large numbers keep all their digits. The key is
	// the field's path, such as order.id.
	Fields map[string]string `json:"fields,omitempty"`

	// Wording is set if the reply has the form of the preflight's replies, but other words. It is equal for replies
	// that differ in the same way. Quote has the start of such a reply, and of the reply to a [TestWrite].
	Wording uint32 `json:"wording,omitempty"`
	Quote   string `json:"quote,omitempty"`
}

// TestWrite is the payload of a write that the preflight sends. Its reply shows what an acknowledgement looks like, once
// a read-back has found its effect.
const TestWrite history.Data = `{"test_write":true}`

// Acknowledges reports whether the status states that the server has done the request or will do it. A scenario may
// accept other statuses too, such as 404, 409 or 307, but those promise no effect. 302 and 303 are the usual replies to
// a form.
func (r HTTPReply) Acknowledges() bool {
	return r.Status/100 == 2 || r.Status == http.StatusFound || r.Status == http.StatusSeeOther
}

// Acknowledgement returns the reply of an operation of an HTTP load. ok is false unless the reply acknowledges the
// request.
func Acknowledgement(op *history.Op) (reply HTTPReply, ok bool) {
	if op.Outcome != history.OK || op.Data.Decode(nil, &reply) != nil {
		return HTTPReply{}, false
	}
	return reply, reply.Acknowledges()
}

// A ReadBack is the request that looks for the effect of an earlier request of an HTTP load. Its operation has the
// kind, the key and the value of that request.
type ReadBack struct {
	Of     int64             `json:"of"`               // the ID of the earlier request's first attempt
	Verify int               `json:"verify"`           // the index in the request's list of read-backs
	Fields map[string]string `json:"fields,omitempty"` // see [HTTPReply.Fields]
	// Control is set if the earlier request was never sent, so that the read-back must find nothing.
	Control bool `json:"control,omitempty"`
	// Waited is set on the last read-back of an effect that is still missing. It is the time, in ns, that the effect
	// was given to appear. Only this read-back proves a loss.
	Waited int64 `json:"waited_ns,omitempty"`

	Node  string `json:"node,omitempty"`  // the node to ask; "" leaves that to the load's routing
	Nodes int    `json:"nodes,omitempty"` // the number of nodes that are asked for this effect
	// Copy is set if the load does not use Node. A duplicate there counts, but a surviving copy excuses no loss.
	Copy       bool `json:"copy,omitempty"`
	Replicated bool `json:"replicated,omitempty"` // the test writes reached all the nodes that are asked
	// BypassCache adds a query parameter with a new value, for which no cache has a response.
	BypassCache bool `json:"bypass_cache,omitempty"`
	// Untested is set if a cache kept the preflight from testing whether the load's ids are in use.
	Untested  bool `json:"untested,omitempty"`
	Preflight bool `json:"preflight,omitempty"` // the response shows what later ones look like
}

// An Effect is the reply to a [ReadBack]. A response that shows neither the presence nor the absence of the effect is a
// failed operation instead.
type Effect struct {
	Path  string `json:"path"`  // the path that was read
	Count int64  `json:"count"` // how often the request took effect; at most 1 if the read-back does not count
	Seen  string `json:"seen"`  // the part of the response that decided, such as "HTTP 404"
	// Differs is set if Count is 0 because the response has another value than the expected one.
	Differs  bool `json:"differs,omitempty"`
	ViaCache bool `json:"via_cache,omitempty"` // a header shows that the response passed through a cache
}
