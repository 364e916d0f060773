package payload

// A Pull is the request of a dequeue. It asks for up to Max messages that no other consumer holds.
type Pull struct {
	Max          int   `json:"max"`
	WaitMS       int64 `json:"wait_ms"`         // how long the store may wait for a first message
	AckTimeoutMS int64 `json:"ack_timeout_ms"`  // time after which an unacknowledged message is redelivered
	Drain        bool  `json:"drain,omitempty"` // the load has ended and the queue is being emptied; see [Pulled.Empty]
}

// A Pulled is the reply to a [Pull].
type Pulled struct {
	Messages []Item `json:"messages"`
	// Empty reports whether the queue holds no message at all, not even a message that a consumer has yet to
	// acknowledge. It matters only if [Pull.Drain] was set and the reply has no messages. It is nil if the client
	// cannot determine it.
	Empty *bool `json:"empty,omitempty"`
}

// An Item is one delivery of a message.
type Item struct {
	ID    string `json:"id,omitempty"` // the ID to ack or nack; if empty, the delivery itself removed the message
	Value string `json:"value"`
}

// A Receipt is the request of an ack or a nack. It lists the IDs of deliveries that the same client received.
type Receipt struct {
	IDs []string `json:"ids"`
}
