package program

// An Answer is the latest result of one of a node's probes.
type Answer struct {
	Probe   string // "ready" or "leader"
	Asked   string // the request or command, with placeholders expanded
	Raw     string // the response or output
	Reading string // how brownout interpreted Raw, such as "ready" or "follower of n1"; "" if Err is set
	Err     error
}

// An Answerer is a target that keeps its probes' results.
type Answerer interface {
	// Answers returns the latest results for a node. It also works after the cluster failed to start.
	Answers(node string) []Answer
}
