package run

import (
	"fmt"
	"strings"
)

// WaitsReport lists how long nodes have waited for dropped replies. Data is a [WaitsData].
const WaitsReport EventType = "waits.report"

// WaitsData is the data of a [WaitsReport] event.
type WaitsData struct {
	Longest []Wait `json:"longest"` // the longest wait for each call, in the order in which they began
}

// A Wait is the time during which a node has waited for a reply that a fault dropped.
type Wait struct {
	From string `json:"from"`
	To   string `json:"to"`
	Port int    `json:"port"`
	// Method and Path are the globs by which the fault selected its requests.
	Method string `json:"method,omitempty"`
	Path   string `json:"path,omitempty"`
	Since  int64  `json:"since_ns"`
	Until  int64  `json:"until_ns"` // when the wait ended, or when the run stopped waiting for that
	// CutShort is set unless the caller's side ended the wait, by closing its connection or stream.
	CutShort bool `json:"cut_short,omitempty"`
	// Shorter holds the next longest waits for the same call that the caller's side ended.
	Shorter []Span `json:"shorter,omitempty"`
}

// Describe names the request, as in "orders:8000 POST /orders/*".
func (w Wait) Describe() string {
	return strings.Join(strings.Fields(fmt.Sprintf("%s:%d %s %s", w.To, w.Port, w.Method, w.Path)), " ")
}
