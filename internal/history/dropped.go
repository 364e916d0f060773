package history

// DroppedByToolText is the error of a request that was due, but that a load tool never sent. Such a request fails at
// its due time. Stored histories contain this text, so it must not change.
const DroppedByToolText = "dropped by the load tool"

// DroppedByTool reports whether the operation stands for a request that a load tool never sent.
func (o *Op) DroppedByTool() bool { return o.Error == DroppedByToolText }
