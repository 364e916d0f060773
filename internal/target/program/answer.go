package program

// Answer is the latest result of a node's readiness probe or leader probe.
type Answer struct {
	Probe string // "ready" or "leader"
	Asked string // the request or command, with placeholders expanded
	Raw   string // the response or output
	// Reading is brownout's interpretation of the response, such as "ready" or "follower of n1". It is "" if Err is
	// set.
	Reading string
	Err     error
}

// Answerer is a target that keeps the latest results of its readiness and leader probes.
type Answerer interface {
	// Answers returns the latest results for a node. It also works after the cluster failed to start.
	Answers(node string) []Answer
}
