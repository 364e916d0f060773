package run

// CallsReport lists the calls that nodes received while the load ran. Data is a [CallsData].
const CallsReport EventType = "calls.report"

// CallsData is the data of a [CallsReport] event.
type CallsData struct {
	Calls []Call `json:"calls"`
}

// A Call counts similar requests from one caller to one port of a node.
type Call struct {
	From     string `json:"from"` // a node, or "client"
	To       string `json:"to"`
	Port     int    `json:"port"`
	Protocol string `json:"protocol"` // [CallHTTP], [CallGRPC] or [CallTLS]
	// Method is the HTTP method, or the full name of a gRPC method. Method and Path are valid parameters of a fault.
	Method string `json:"method,omitempty"`
	Path   string `json:"path,omitempty"` // the path of an HTTP request, with * in place of ids
	// Count is the number of requests. For [CallTLS], it is the number of connections since the node's first start.
	Count int `json:"count"`
}

// Values of [Call.Protocol].
const (
	CallHTTP = "http"
	CallGRPC = "grpc"
	CallTLS  = "tls"
)

// Keys in [Fault.Measured] of a fault on requests. They do not count test requests.
const (
	RequestsMatchedKey = "requests_matched_n"
	RequestsHitKey     = "requests_hit_n"
	// RequestsBeforeKey is the number of matching requests from the start of the load until the fault. It is 0 if the
	// fault's path has a query or a specific id.
	RequestsBeforeKey = "requests_before_n"
	// CallersWaitingKey is the number of callers that still waited for a dropped reply when the fault ended, and
	// LongestWaitKey is how long the first of them had waited.
	CallersWaitingKey = "callers_waiting_n"
	LongestWaitKey    = "longest_wait_ns"
)

// ProxyReport records what the proxy in front of Node did to requests in the second before the event. Data is a
// [ProxyData].
const ProxyReport EventType = "proxy.report"

// ProxyData is the data of a [ProxyReport] event. Its first three fields count requests.
type ProxyData struct {
	Delayed int `json:"delayed"`
	Failed  int `json:"failed"`
	Lost    int `json:"lost"` // requests whose reply was lost

	// Errors counts how often the proxy broke a connection or could not accept one, although no fault asked for that.
	Errors          int    `json:"errors,omitempty"`
	FirstError      string `json:"first_error,omitempty"`
	FirstErrorAgeNS int64  `json:"first_error_age_ns,omitempty"` // how long before the event it happened
}

// Plus returns the sum of the requests in two reports.
func (d ProxyData) Plus(o ProxyData) ProxyData {
	return ProxyData{Delayed: d.Delayed + o.Delayed, Failed: d.Failed + o.Failed, Lost: d.Lost + o.Lost}
}

// Hits returns the number of all requests that the proxy has affected.
func (d ProxyData) Hits() int { return d.Delayed + d.Failed + d.Lost }
