package payload

// A Transaction is the request of the operations transact and query. Each key holds a list of integers, which is empty
// at first.
type Transaction struct {
	Steps []Step `json:"steps"`
}

// A Step reads a key's list or appends a value to it. In one history, each value is appended to a key at most once.
type Step struct {
	Op    string `json:"op"` // StepRead or StepAppend
	Key   string `json:"key"`
	Value int64  `json:"value,omitempty"`
}

// These are the values of [Step.Op].
const (
	StepRead   = "read"
	StepAppend = "append"
)

// Committed is the reply to a [Transaction]. It has one list for each read, in the order of the steps. A missing key is
// an empty list, or null.
type Committed struct {
	Reads [][]int64 `json:"reads"`
}
