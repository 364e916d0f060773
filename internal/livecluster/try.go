package livecluster

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"brownout/cluster"
	"brownout/internal/analysis/traffic"
	"brownout/internal/sys/access"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/testbed"
)

// Values of [Step.Kind].
const (
	StepInit     = "init"
	StepCommand  = "command"
	StepSetup    = "setup"
	StepNode     = "node" // a node started, exited or became ready
	StepReady    = "ready"
	StepLeader   = "leader"
	StepPosition = "position" // a replica's position in the replicated log
	StepClient   = "client"   // a client connected to the store, or a client program started
	StepWrite    = "write"
	StepRead     = "read"
	StepRequest  = "request" // a request of an HTTP workload
	StepLoad     = "load"    // the scenario's external load tool (workload.command) was run
	StepTraffic  = "traffic" // whether the replicas exchange data
	StepChecks   = "checks"  // what a run would have to check
	StepRun      = "run"     // a run's own steps before its load
)

// A Step is one action or observation of "brownout try", which starts a scenario's cluster to test its configuration.
type Step struct {
	At             time.Duration `json:"at_ns"`
	Kind           string        `json:"kind"`
	Node           string        `json:"node,omitempty"`
	Argv           []string      `json:"argv,omitempty"`    // the command line, for a command that runs once
	Request        string        `json:"asked,omitempty"`   // the probe or request that was sent
	RawOutput      string        `json:"raw,omitempty"`     // the raw output or response
	Interpretation string        `json:"reading,omitempty"` // brownout's interpretation of the output
	Error          string        `json:"error,omitempty"`
	ErrorSummary   string        `json:"-"` // Error as a single line, without the output that it quotes
}

// TryResult is the result of "brownout try".
type TryResult struct {
	OK     bool              `json:"ok"`
	Steps  []Step            `json:"steps"`
	Error  string            `json:"error,omitempty"`
	Remedy string            `json:"remedy,omitempty"`
	Logs   map[string]string `json:"logs,omitempty"` // the end of each node's log; set only after a failure

	Warnings []string `json:"warnings,omitempty"`
	// CanSelectLeader is set if a timeline that selects the leader would find it.
	CanSelectLeader bool `json:"can_select_leader,omitempty"`
	// SuggestedRate is a rate that the store can serve, in operations per second, if the load's own is too high.
	SuggestedRate float64 `json:"suggested_rate_per_s,omitempty"`
}

// suggestRemedy returns advice on what the user should check after a failure with err, given the steps that preceded
// it.
func suggestRemedy(err error, steps []Step) string {
	failed := func(kind, node string) bool {
		for _, s := range slices.Backward(steps) {
			if s.Kind == kind && (node == "" || s.Node == node) {
				return s.Error != ""
			}
		}
		return false
	}
	step, isStep := errors.AsType[*cluster.StepError](err)
	node, notReady := errors.AsType[*cluster.NotReadyError](err)
	_, isClientSetup := errors.AsType[*kvapi.SetupError](err)
	_, isLeaderUnknown := errors.AsType[*program.UnknownLeaderError](err)
	_, isNoCluster := errors.AsType[*testbed.NoClusterError](err)
	switch {
	case access.IsRefused(err), isClientSetup, isLeaderUnknown: // the error already includes a remedy
	case isStep && (step.Step == StepInit || strings.HasPrefix(step.Step, StepSetup)):
		return "correct the command of " + step.Step + ". It runs in the node as an unprivileged user, " +
			"can write to {data} and /tmp, and has to finish within target.start_timeout"
	case notReady && node.Group != nil && node.Group.Rivals() != nil:
		return "check the store's replication settings and target.leader. If several leaders are intended, " +
			"write target.leaders: many, or give each replica set's groups a set"
	case notReady && node.Group != nil && uniqueRoleAnswer(node.Group.Statuses).Node != "":
		odd := uniqueRoleAnswer(node.Group.Statuses)
		return fmt.Sprintf("only %s gives this answer. If it means that %[1]s leads, add to target.leader: match: %q",
			odd.Node, "^"+regexp.QuoteMeta(odd.RoleAnswer)+"$")
	case notReady && node.Group != nil:
		return "one node's leader answer has to be a word such as leader, primary or true, or all answers have to " +
			"name the same node. For a fixed primary, write leader: " + node.Group.Statuses[0].Node +
			"; for a store without one, remove leader"
	case notReady && failed(StepNode, node.Node):
		return "correct the node's command as its log suggests. The program has to stay in the foreground, " +
			"runs as an unprivileged user, and can write to {data} and /tmp. target.show lets it see further files"
	case notReady && failed(StepLeader, node.Node) && !failed(StepReady, node.Node):
		return "correct target.leader: its probe has to succeed on every node, followers included"
	case notReady:
		return "the program has to listen on {ip} or 0.0.0.0 at target.port, and pass target.ready. " +
			"If it starts slowly, raise target.start_timeout"
	case errors.Is(err, testbed.ErrNoPosition):
		return "correct target.position: its answer has to be a number, such as the index of the last applied entry"
	case isNoCluster:
		return traffic.Remedy
	case failed(StepLoad, ""):
		return "correct workload.command. To run it by hand: brownout up FILE, then brownout enter client"
	case failed(StepRequest, ""):
		return "correct the request in workload.requests, or add the response's code to its status. " +
			"workload.endpoints and workload.port select the server"
	case failed(StepClient, ""), failed(StepWrite, ""), failed(StepRead, ""):
		return "target.client has to speak the protocol of target.port, and a read has to return the value of the " +
			"last write. If the store needs a table, a stream or a user first, add a step to target.setup"
	}
	return ""
}

// missingFilePattern matches the lines in which programs report a file or a module that they cannot find.
var missingFilePattern = regexp.MustCompile(`(?im)^.*(no such file|no module named|not found` +
	`|(cannot|can't|could not|unable to) (find|open|load|locate|read)).*$`)

// suggestShow returns the remedy for a node whose log misses an entry of the scenario's directory, or else "". A
// module's name lacks the extension of its file. shown has the paths that the node sees already.
func suggestShow(log string, scenarioDir fs.FS, shown []string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '-' }
	words := strings.FieldsFunc(strings.Join(missingFilePattern.FindAllString(log, -1), " "), isSeparator)

	entries, _ := fs.ReadDir(scenarioDir, ".") // Without them, the general remedy remains.
	for _, entry := range entries {
		stem, _, _ := strings.Cut(entry.Name(), ".")
		isEntry := func(arg string) bool { return path.Base(arg) == entry.Name() }
		if slices.Contains(words, stem) && !slices.ContainsFunc(shown, isEntry) {
			return fmt.Sprintf("a node sees only the files that its scenario names. If it needs %s, "+
				"add to target: show: [./%[1]s]", entry.Name())
		}
	}
	return ""
}

// suggestRate returns about a third of a capacity, rounded down to one significant digit.
func suggestRate(capacity float64) float64 {
	third := max(capacity/3, 1)
	unit := math.Pow(10, math.Floor(math.Log10(third)))
	return math.Floor(third/unit) * unit
}

// uniqueRoleAnswer returns the first status with a short, unknown role that no other node has, or the zero value.
func uniqueRoleAnswer(statuses []cluster.Status) cluster.Status {
	const maxRoleLength = 40
	counts := map[string]int{}
	for _, s := range statuses {
		counts[s.RoleAnswer]++
	}

	for _, s := range statuses {
		if s.RoleAnswer != "" && len(s.RoleAnswer) <= maxRoleLength && counts[s.RoleAnswer] == 1 {
			return s
		}
	}
	return cluster.Status{}
}
