package run

import "fmt"

// LoadLogFile is the name of the file that holds the output of the load tool, or of the load generator and its client
// programs.
const LoadLogFile = "load.log"

// TimelineFile is the name of the scenario that repeats the faults and actions of a steered run at fixed times.
const TimelineFile = "timeline.yaml"

// RefusedStepNote is the [Event.Kind] of a [Note] about a fault or action that a steered run refused.
const RefusedStepNote = "refused_step"

// SteeringCheck is the name of the check that holds the exit of the load tool in a steered run.
const SteeringCheck = "test"

// Event types of load tools and check commands.
const (
	// ToolExited records that the load tool exited early and is restarted. It sets Text, and Data is a [ToolExitData].
	ToolExited EventType = "tool.exited"
	ToolFailed EventType = "tool.failed" // ToolFailed records that the load tool never worked. It sets Text and Tail.
	ToolReport EventType = "tool.report" // ToolReport records a summary of the load tool's run. Data is a [Tool].
	// CheckRan records the result of a check command. It sets Text, and Node if the command ran on a node. Data is a
	// [CheckData].
	CheckRan EventType = "check.ran"
)

// ToolExitData is the data of a [ToolExited] event.
type ToolExitData struct {
	ExitCode int    `json:"code"`             // exit code, or 128 plus the number of a fatal signal
	Output   string `json:"output,omitempty"` // the last lines of output, if ExitCode is not 0
}

// A Source identifies where the latency and throughput measurements of a load tool come from.
type Source string

// Values of [Source].
const (
	FromLink         Source = "link"      // requests and replies captured on the clients' network link
	FromRequestLines Source = "output"    // the tool's output, which has one line for each request
	FromIntervals    Source = "intervals" // the tool's output, one line per interval; percentiles are unknown
)

// String describes the source in a phrase.
func (s Source) String() string {
	switch s {
	case FromRequestLines:
		return "the tool's output, one line per request"
	case FromIntervals:
		return "the tool's output, one summary per interval (percentiles unknown)"
	}
	return "requests and replies on the clients' link (one request is one TCP round trip)"
}

// Tool describes the run of an external load tool, which the scenario names in workload.command.
type Tool struct {
	Command  string `json:"command"` // command line of the first start, with placeholders replaced
	Source   Source `json:"source"`
	Restarts int    `json:"restarts"`
	Failures int    `json:"failures"`              // restarts after a non-zero exit code
	Interval int64  `json:"interval_ns,omitempty"` // median time between two summaries that the tool printed
	Packets  int64  `json:"packets,omitempty"`     // packets captured on the clients' link
	// Dropped counts the packets that the capture missed.
	Dropped int64 `json:"dropped_packets,omitempty"`
	// Multiplexed is set if the link may have carried HTTP/2, whose replies cannot be matched to requests.
	Multiplexed bool `json:"multiplexed,omitempty"`
	// OpaqueReplies is set if the link carried replies in which brownout cannot recognize an error.
	OpaqueReplies bool `json:"opaque_replies,omitempty"`
	// LinkLatency is set if the latency percentiles come from a packet capture on the clients' link. The history then
	// holds the captured round trips as background operations, in addition to the tool's summaries.
	LinkLatency bool `json:"link_latency,omitempty"`
	// LinkMean is set if the mean latency also comes from the capture, because the tool's summaries had no mean.
	LinkMean bool `json:"link_mean,omitempty"`

	// Exit says how a tool ended that steered the run. It is nil for other tools, and after an interrupt.
	Exit *CheckData `json:"exit,omitempty"`
}

// MaxDroppedPacketShare is the share of the packets that the capture on the clients' link may miss.
const MaxDroppedPacketShare = 0.001

// UnreliableLatency returns why the times of the tool's requests are known to be wrong, or "". t may be nil.
func (t *Tool) UnreliableLatency() string {
	switch {
	case t == nil:
		return ""
	case t.Multiplexed:
		return "the load tool speaks or offers HTTP/2, whose replies cannot be matched to requests on the clients' link"
	case float64(t.Dropped) > MaxDroppedPacketShare*float64(t.Packets+t.Dropped):
		return fmt.Sprintf("the capture on the clients' link dropped %d of %d packets, so requests are missing",
			t.Dropped, t.Packets+t.Dropped)
	}
	return ""
}

// UnreliableCounts is like [Tool.UnreliableLatency] for the numbers of requests and errors.
func (t *Tool) UnreliableCounts() string {
	if t == nil || t.Source != FromLink {
		return ""
	}
	return t.UnreliableLatency()
}

// CheckData is the data of a [CheckRan] event.
type CheckData struct {
	Index      int    `json:"index"` // index of the command among the plan's checks
	ExitCode   int    `json:"code"`
	Error      string `json:"error,omitempty"`  // the reason why the command produced no exit code
	Output     string `json:"output,omitempty"` // the last lines of the command's output
	DurationNS int64  `json:"took_ns"`
}

// PerRequest reports whether the history has the latency of each request, and not only the means of intervals.
func (l Load) PerRequest() bool {
	return l.Tool == nil || l.Tool.Source != FromIntervals || l.Tool.LinkLatency
}

// Keyed reports whether the load's keys and values are known, so that its operations are reads and writes.
func (l Load) Keyed() bool { return l.Tool == nil && !l.HTTP }

// Origin describes where the measurements of a load tool come from. It is "" if brownout sent the load itself.
func (l Load) Origin() string {
	switch t := l.Tool; {
	case t == nil:
		return ""
	case t.LinkMean:
		return "the tool's summaries (rate, errors) and TCP round trips on the clients' link (latency)"
	case t.LinkLatency:
		return "the tool's summaries (rate, errors, mean) and TCP round trips on the clients' link (percentiles)"
	}
	return l.Tool.Source.String()
}
