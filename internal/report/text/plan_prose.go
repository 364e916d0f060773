package text

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// DescribeHardware describes a host's CPUs, memory and kernel, for the methods section of a paper.
func DescribeHardware(host run.Host) string {
	release, _, _ := strings.Cut(host.Kernel, " ")
	return fmt.Sprintf("%s, %d CPUs, %.1f GiB of memory, Linux %s", host.CPUModel, host.CPUs,
		float64(host.MemoryBytes)/(1<<30), release)
}

// ClusterSentences describes a plan's nodes, network and resource limits, for the methods section of a paper.
func ClusterSentences(p *plan.Plan) string {
	target := p.Target
	nodes := quantity.Plural(target.Nodes, "node") + " of " + target.Kind
	if len(target.Groups) > 0 {
		var groups []string
		for _, g := range target.Groups {
			details := joinNonEmpty(", ", g.Kind, describeStore(g.Config, g.Env), programCommand(target.Of(g).Program))
			groups = append(groups, quantity.Plural(g.Count, "node")+" in group "+g.Name+inParentheses(details))
		}
		nodes = strings.Join(groups, " and ")
	}
	settings := joinNonEmpty("; ", describeStore(target.Config, target.Env), programCommand(target.Program),
		describeDeployment(target), withLabel("write-through cache: ", formatSettings(target.Downstream)))
	disk := ""
	if target.Disk == plan.DiskSlowFS || target.Disk == plan.DiskFUSE {
		disk = ", with their data on slowfs, brownout's FUSE file system"
	}
	links := joinNonEmpty("; ", append([]string{describeNetwork(p.Network)}, describePlannedLinks(p)...)...)
	network := "The links between the nodes were virtual, with no added delay."
	if links != "" {
		network = "The links between the nodes were emulated (" + links + ")."
	}
	return joinNonEmpty(" ",
		"The cluster had "+nodes+inParentheses(settings)+", in separate namespaces on one host"+disk+".",
		network, listSentence("Resource limits", describePlannedResources(p)))
}

func programCommand(p *plan.Program) string {
	if p == nil {
		return ""
	}
	return withLabel("command: ", QuoteCommand(p.Command...))
}

// LoadSentences describes a plan's load, for the methods section of a paper.
func LoadSentences(p *plan.Plan) string {
	if tool := p.Load.Tool; tool != nil {
		return "The load came from the command " + strings.Join(describePlannedTool(tool), "; it was ") + "."
	}

	words := newLoadWords(p.Load)
	article := "an "
	if p.Load.Closed {
		article = "a "
	}
	sentence := joinNonEmpty(" ",
		"The load was "+article+words.rate+inParentheses(words.workload)+".",
		fmt.Sprintf("It had %s, the routing “%s” and a timeout of %s%s.",
			words.clients, p.Load.Endpoints, quantity.Duration(p.Load.Timeout), inParentheses(words.retries)),
		fmt.Sprintf("Its operations (%s) used %s and values of %s.",
			words.mix, words.keys, quantity.Size(int64(p.Load.ValueSize))),
		listSentence("Its HTTP requests", describeHTTPRequests(p.Load.HTTP)))
	if p.Load.Closed {
		return sentence
	}
	arrivals := "as a Poisson process"
	if len(p.Load.Entries) > 0 {
		arrivals = "at uniformly random times"
	}
	if p.Load.Stratified {
		arrivals = fmt.Sprintf("at uniformly random times, exactly %[1]d within each %[1]d mean gaps",
			plan.ArrivalsPerStratum)
	}
	return sentence + " Requests arrived " + arrivals + ", and latency counts from the time at which a request was due."
}

// PhasesSentence describes the lengths of a plan's phases, for the methods section of a paper.
func PhasesSentence(p *plan.Plan) string {
	var phases []string
	for _, phase := range p.Phases {
		if phase.End > phase.Start {
			phases = append(phases, phase.Name+" "+quantity.Duration(phase.End-phase.Start))
		}
	}
	return "Each run had these phases: " + strings.Join(phases, ", ") + "."
}

// TimelineSentences describes a plan's faults, load changes, actions and fixes, for the methods section of a paper.
// Faults are timed from faultPhaseStart.
func TimelineSentences(p *plan.Plan, faultPhaseStart time.Duration) string {
	var sentences []string
	for _, f := range p.Faults {
		if f.ID == plan.EntryID(f.ID) {
			sentences = append(sentences, faultSentence(f, faultPhaseStart))
		}
	}
	return joinNonEmpty(" ", append(sentences,
		listSentence("Load changes, timed from the start of the run", describePlannedLoad(p)),
		listSentence("Operator actions, timed from the start of the run", describePlannedOperations(p.Actions)),
		listSentence("Fixes, timed from the start of the run", describePlannedOperations(p.Fixes)),
		listSentence("The timeline was repeated", describePlannedRepeat(p)))...)
}

func faultSentence(f plan.Fault, faultPhaseStart time.Duration) string {
	profile := ""
	if f.Profile != nil {
		profile = f.Profile.String()
	}
	details := joinNonEmpty(", ", withLabel("on ", f.On), withLabel("from ", f.From), withLabel("to ", f.To),
		withLabel("split ", f.Split), FormatRequested(f.Kind, f.Params), profile, withLabel("plane ", f.Plane),
		withLabel("follow ", f.Follow), withLabel("provider ", f.Provider))
	when := "at the start of the fault phase"
	if f.When != nil {
		when = fmt.Sprintf("on the trigger “%s”", f.When)
	} else if f.Start > faultPhaseStart {
		when = quantity.Duration(f.Start-faultPhaseStart) + " into the fault phase"
	}
	return "We injected " + f.Kind + inParentheses(details) + " " + when +
		labelIfNonZero(", for ", max(f.End-f.Start, 0), quantity.Duration) + "."
}

// listSentence returns "label: first; second.", or "" if there are no items. It removes the items' column padding.
func listSentence(label string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	words := strings.Fields(strings.Join(items, "; "))
	return label + ": " + strings.Join(words, " ") + "."
}

// inParentheses returns " (s)", or "" if s is empty.
func inParentheses(s string) string {
	if s == "" {
		return ""
	}
	return " (" + s + ")"
}
