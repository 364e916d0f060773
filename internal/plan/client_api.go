package plan

// These are the names of the built-in clients that have settings. Unlike the names in [Protocols], they are not
// reserved: without [Program.API], they name a client program.
const (
	HTTPClient = "http"
	S3Client   = "s3"
)

// A ClientAPI holds the settings of the client for a key-value API over HTTP. Exactly one field is set.
type ClientAPI struct {
	HTTP *KeyValueAPI `json:"http,omitempty"`
	S3   *S3API       `json:"s3,omitempty"`
}

// An S3API names the bucket that holds the keys of a load. An empty field selects the client's default.
type S3API struct {
	Bucket string `json:"bucket,omitempty"`
	Region string `json:"region,omitempty"`
}

// A KeyValueAPI maps the key-value operations to HTTP requests. Get and Put are required.
type KeyValueAPI struct {
	Headers map[string]string `json:"headers,omitempty"` // sent with every request

	Setup  *APIRequest `json:"setup,omitempty"` // sent before the load starts, for example to create a database
	Get    *APIRequest `json:"get,omitempty"`
	Put    *APIRequest `json:"put,omitempty"`
	Delete *APIRequest `json:"delete,omitempty"`
	CAS    *APIRequest `json:"cas,omitempty"`    // writes a key if its value or version is the expected one
	Create *APIRequest `json:"create,omitempty"` // writes a key if it is absent
}

// An APIRequest is one request of a [KeyValueAPI], and the rules for reading its reply. Its path, header values and
// body may hold placeholders. An empty field selects the client's default for the operation.
type APIRequest struct {
	Method  string            `json:"method,omitempty"`
	Path    string            `json:"path"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    string            `json:"body,omitempty"`

	// These lists hold status codes such as 404, or classes such as 2xx.
	Status   []string `json:"status,omitempty"`   // the request succeeded
	Absent   []string `json:"absent,omitempty"`   // the key does not exist
	Conflict []string `json:"conflict,omitempty"` // the write's condition did not hold, so it had no effect
	Rejected []string `json:"rejected,omitempty"` // the write had no effect for another reason

	// Applied is the JSON field that is true if a write took effect. Found is the JSON field that a read's reply has if
	// the key exists. "." is the whole reply. Both apply only to a reply with a status in Status.
	Applied string `json:"applied,omitempty"`
	Found   string `json:"found,omitempty"`

	Field  string `json:"field,omitempty"`  // the JSON field with the value that a read found; "" for the whole body
	Base64 bool   `json:"base64,omitempty"` // whether that value is encoded in base64
	// A read returns the key's version in the JSON field VersionField, or else in the header VersionHeader.
	VersionField  string `json:"version_field,omitempty"`
	VersionHeader string `json:"version_header,omitempty"`
	// VersionFields replaces VersionField for a version with several parts, which a write names as {version.FIELD}.
	VersionFields []string `json:"version_fields,omitempty"`

	Success     *ReplyMatch `json:"success,omitempty"`      // the replies that acknowledge a write
	AbsentReply *ReplyMatch `json:"absent_reply,omitempty"` // replaces Absent for a read, if a status is not enough
	// RejectedReply describes the refusals of a read that have the status of a success.
	RejectedReply *ReplyMatch `json:"rejected_reply,omitempty"`
}

// Name returns [S3Client] or [HTTPClient].
func (a *ClientAPI) Name() string {
	if a.S3 != nil {
		return S3Client
	}
	return HTTPClient
}

// Supports reports whether the client can send the key-value operation called op.
func (a *ClientAPI) Supports(op string) bool {
	switch op {
	case "get", "put":
		return true
	case "delete":
		return a.HTTP == nil || a.HTTP.Delete != nil
	case "cas":
		return a.HTTP == nil || a.HTTP.CAS != nil
	}
	return false
}

// CanCreate reports whether the client can send a compare-and-swap that expects an absent key.
func (a *ClientAPI) CanCreate() bool { return a.HTTP == nil || a.HTTP.Create != nil }
