package text

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// A NodeCommand is the command line of one node, with its placeholders expanded.
type NodeCommand struct {
	Node string
	Argv []string
	Init []string // command that runs before Argv if the node's disk is empty
}

// PrintPlan prints a plan in readable form: the cluster, each node's command, the load, the timeline and the
// expectations.
func (t Terminal) PrintPlan(w io.Writer, p *plan.Plan, commands []NodeCommand) error {
	b := t.newPrinter()
	b.printField("Scenario", "%s (%s), seed %d", p.Scenario, p.File, p.Seed)
	if p.Description != "" {
		b.printField("", "%s", shorten(p.Description, 200))
	}
	if len(p.Tags) > 0 {
		b.printField("", "tags: %s", strings.Join(p.Tags, ", "))
	}
	printPlanCluster(b, p)
	printPlanResources(b, p)
	userDefined := p.Target.Program != nil || len(p.Target.Groups) > 0 // the user's commands are never shortened
	b.printList("Commands", formatNodeCommands(commands, t.Details || userDefined))
	printPlanSetup(b, p.Target, commands)
	b.printList("Load", append(describePlanLoad(p.Load), describePlannedLoad(p)...))
	var phases []string
	var total, baselineEnd time.Duration
	for _, ph := range p.Phases {
		total = ph.End
		if ph.Name == "warmup" || ph.Name == "baseline" {
			baselineEnd = ph.End
		}
		if ph.End > ph.Start {
			phases = append(phases, ph.Name+" "+quantity.Duration(ph.End-ph.Start))
		}
	}

	var faults, expect []string
	duration := quantity.Duration(total)
	if p.Load.IsSteered() {
		faults = []string{"those that the load tool requests"}
		duration = "at most " + duration
	} else {
		b.printField("Phases", "%s", strings.Join(phases, " → "))
	}
	for _, f := range p.Faults {
		if f.ID == plan.EntryID(f.ID) {
			faults = append(faults, describePlannedFault(f, baselineEnd)+networkIsolationNote(f, p.Target))
		}
	}
	for _, e := range p.Expect {
		expect = append(expect, e.Text)
	}
	if faults == nil {
		faults = []string{"none"}
	}
	if expect == nil {
		expect = []string{"only the checks that every run makes"}
	}
	b.printList("Faults", faults)
	b.printList("Actions", describePlannedOperations(p.Actions))
	b.printList("Fixes", describePlannedOperations(p.Fixes))
	b.printList("Repeat", describePlannedRepeat(p))
	b.printList("Expect", expect)
	b.printList("Checks", describePlannedChecks(p.Checks))
	plus := "cluster start and checks"
	if p.HasTriggers() {
		plus = "the wait for triggers, " + plus
	}
	b.printField("Duration", "%s, plus %s", duration, plus)
	b.printField("Disk", "%s", p.Space())
	return b.writeWrapped(w)
}

func printPlanCluster(b *printer, p *plan.Plan) {
	t := p.Target
	b.printField("Cluster", "%s of %s%s", quantity.Plural(t.Nodes, "node"), t.Kind,
		withLabel("; ", describeStore(t.Config, t.Env)))
	printPlanGroups(b, t)
	if t.Downstream != nil {
		b.printField("", "write-through cache%s", withLabel(": ", formatSettings(t.Downstream)))
	}
	if network := describeNetwork(p.Network); network != "" {
		b.printField("Network", "%s", network)
	}
}

// describeNetwork describes the properties that all links have, or returns "" if the links are not shaped.
func describeNetwork(network plan.Network) string {
	n := network.WithProfile()
	return joinNonEmpty(", ", n.Profile,
		labelIfNonZero("delay ", n.Delay, quantity.Duration), labelIfNonZero("jitter ", n.Jitter, quantity.Duration),
		labelIfNonZero("rate ", n.Rate, quantity.BitRate), labelIfNonZero("queue ", n.Queue, quantity.Size),
		withLabel("congestion control ", n.Congestion), labelIfNonZero("MTU ", int64(n.MTU), quantity.Count))
}

// formatNodeCommands returns one line per distinct command, with the nodes that run it. Unless full is set, it
// shortens long commands.
func formatNodeCommands(commands []NodeCommand, full bool) (lines []string) {
	const maxLen = 115
	var order []string
	nodes := map[string][]string{}
	for _, c := range commands {
		line := QuoteCommand(c.Argv...)
		if nodes[line] == nil {
			order = append(order, line)
		}
		nodes[line] = append(nodes[line], c.Node)
	}
	shortened := false
	for _, line := range order {
		on := strings.Join(nodes[line], ", ")
		if !full && len(line) > maxLen {
			line = line[:strings.LastIndex(line[:maxLen], " ")+1] + "…"
			shortened = true
		}
		lines = append(lines, on+": "+line)
	}
	if shortened {
		lines = append(lines, "(--details prints the full commands)")
	}
	return lines
}

var shellSafePattern = regexp.MustCompile(`^[\pL\pN_@%+=:,./-]+$`)

// QuoteCommand joins arguments into a command line, quoted for a POSIX shell.
func QuoteCommand(argv ...string) string {
	words := slices.Clone(argv)
	for i, a := range words {
		if !shellSafePattern.MatchString(a) {
			words[i] = "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

func describePlanLoad(l plan.Load) []string {
	if l.Tool != nil {
		return describePlannedTool(l.Tool)
	}

	words := newLoadWords(l)
	return append([]string{
		joinNonEmpty(", ", words.workload, words.rate, words.clients, "endpoints "+l.Endpoints,
			"timeout "+quantity.Duration(l.Timeout), words.retries),
		fmt.Sprintf("%s; %s, %s values", words.mix, words.keys, quantity.Size(int64(l.ValueSize))),
	}, describeHTTPRequests(l.HTTP)...)
}

// loadWords holds the phrases that describe a built-in load, for a plan's summary and for prose.
type loadWords struct{ workload, rate, clients, retries, mix, keys string }

func newLoadWords(l plan.Load) (words loadWords) {
	percent := func(share float64) string { return quantity.ThreeDigits(100*share) + "%" }
	words.workload = joinNonEmpty(", ", withLabel("workload ", l.Kind), formatSettings(l.Settings))

	switch {
	case l.Closed:
		words.rate = "closed loop"
	case l.OfMax > 0:
		words.rate = "open loop at " + percent(l.OfMax) + " of the measured maximum"
	default:
		words.rate = "open loop at " + quantity.PerSecond(l.Rate)
	}
	if l.Stratified {
		words.rate += " with stratified arrivals"
	}

	words.clients = quantity.Plural(l.Clients, "client")
	if l.PoolSize() > l.Clients {
		words.clients += fmt.Sprintf(" (up to %d)", l.PoolSize())
	}
	if l.Retries > 0 {
		words.retries = joinNonEmpty(", ", fmt.Sprint("retries ", l.Retries),
			labelIfNonZero("backoff ", l.Backoff, quantity.Duration),
			labelIfNonZero("jitter ", l.Jitter, percent), labelIfNonZero("retry budget ", l.RetryBudget, percent))
	}

	for _, s := range l.Mix {
		words.mix = joinNonEmpty(", ", words.mix, s.Kind+" "+percent(s.P))
	}
	distribution := l.Dist
	if l.Preload {
		distribution += ", preloaded"
	}
	words.keys = quantity.Plural(l.Keys, "key") + " (" + distribution + ")"
	return words
}

// describeHTTPRequests describes the requests of an HTTP load, which may be nil.
func describeHTTPRequests(h *plan.HTTPLoad) (lines []string) {
	if h == nil {
		return nil
	}
	port := ""
	if h.Port != 0 {
		port = fmt.Sprint(":", h.Port)
	}
	for _, r := range h.Requests {
		accepted := strings.Join(r.Status, ", ")
		lines = append(lines, fmt.Sprintf("%s: %s %s%s, accepts %s", r.Name, r.Method, port, r.Path, accepted))
		for _, v := range r.Verify {
			lines = append(lines, r.Name+" is read back: "+joinNonEmpty(", ", "GET "+v.Path, withLabel("on ", v.On),
				withLabel("field ", v.Field), withLabel("value ", v.Value), withLabel("count ", v.Count)))
		}
	}
	if h.ReadsBack() {
		return lines
	}
	return append(lines, "consistency and durability are not checked; add verify to a request to check its effect")
}

// networkIsolationNote returns a note for a fault that isolates a node, or "" if no note is needed. The note lists the
// node groups from which the node is cut off. It names groups instead of nodes, because a fault may select its node by
// role, and roles are known only at run time.
func networkIsolationNote(f plan.Fault, t plan.Target) string {
	if !f.Params.Has("isolate") || f.Params.Has("bridge") || f.Plane == "client" || len(t.Groups) < 2 {
		return ""
	}
	var names []string
	for _, g := range t.Groups {
		names = append(names, g.Name)
	}
	return "; cuts the links to every other node of " + strings.Join(names, ", ")
}

// describePlannedFault describes a planned fault in one line. baselineEnd is the time at which the baseline phase ends.
func describePlannedFault(f plan.Fault, baselineEnd time.Duration) string {
	when := "at " + quantity.Duration(f.Start) + " " + formatBaselineOffset(f.Start-baselineEnd)
	if f.When != nil {
		when = fmt.Sprintf("when %s (armed %s, for up to %s), then", f.When, when, quantity.Duration(f.When.Within))
	}
	if f.End > f.Start {
		when += " for " + quantity.Duration(f.End-f.Start)
	}
	profile := ""
	if f.Profile != nil {
		profile = f.Profile.String()
	}
	what := joinNonEmpty(" ", f.Name, f.Kind, withLabel("on ", f.On), withLabel("from ", f.From),
		withLabel("to ", f.To), withLabel("split ", f.Split))
	return joinNonEmpty(": ", f.ID+"  "+when+"  "+what, joinNonEmpty(", ", FormatRequested(f.Kind, f.Params), profile,
		withLabel("plane ", f.Plane), withLabel("follow ", f.Follow), withLabel("provider ", f.Provider)))
}

// formatSettings formats a target's configuration as "log=wal, reads=lease".
func formatSettings(config map[string]string) string {
	var all []string
	for _, k := range slices.Sorted(maps.Keys(config)) {
		all = append(all, k+"="+cmp.Or(shorten(config[k], 60), `""`))
	}
	return strings.Join(all, ", ")
}

// joinNonEmpty joins the parts that are not empty with sep.
func joinNonEmpty(sep string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), sep)
}

// withLabel returns label+value, or "" if value is empty.
func withLabel(label, value string) string {
	if value == "" {
		return ""
	}
	return label + value
}

// labelIfNonZero returns label followed by the formatted value, or "" if the value is 0.
func labelIfNonZero[T ~int64 | ~float64](label string, v T, format func(T) string) string {
	if v == 0 {
		return ""
	}
	return label + format(v)
}
