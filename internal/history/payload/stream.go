package payload

// A Fetch requests up to Max messages, beginning with the first one whose offset is at least From.
type Fetch struct {
	From   int64 `json:"from"`
	Max    int   `json:"max"`
	WaitMS int64 `json:"wait_ms"` // how long the store may wait for a first message
}

// A Batch is the reply to a [Fetch]. It may hold fewer messages than are available, or none.
type Batch struct {
	Messages []Message `json:"messages"`
}

// A Message is a value at its position in a stream. Offsets need not be consecutive.
type Message struct {
	Offset int64  `json:"offset"`
	Value  string `json:"value,omitempty"`
}
