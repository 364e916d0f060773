package plan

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
	Status  []string          `json:"status"` // accepted statuses: codes such as 404, or classes such as 2xx
}
