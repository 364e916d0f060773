package program

// ProbeReport is the latest result of a node's readiness probe or leader probe.
type ProbeReport struct {
	Probe    string // "ready" or "leader"
	Request  string // the request or command, with placeholders expanded
	Response string // the response or output
	// Interpretation is brownout's interpretation of the response, such as "ready" or "follower of n1". It is "" if Err
	// is set.
	Interpretation string
	Err            error
}

// ProbeReporter is a target that keeps the latest results of its readiness and leader probes.
type ProbeReporter interface {
	// Answers returns the latest result of each of a node's probes. It also works after the cluster failed to start.
	Answers(node string) []ProbeReport
}
