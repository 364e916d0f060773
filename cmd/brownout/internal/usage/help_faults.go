package usage

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/scenarios"
)

// PrintFaultHelp prints the help for topic if topic is "faults", a fault family such as disk, or a fault. It reports
// whether it printed anything.
func PrintFaultHelp(w io.Writer, topic string) bool {
	if k, ok := plan.LookupKind(topic); ok {
		printFaultDescription(w, k)
		return true
	}
	first := ""
	for _, k := range plan.Kinds {
		if topic == "faults" || strings.HasPrefix(k.Name, topic+".") {
			printListRow(w, 19, k.Name, k.Doc)
			first = cmp.Or(first, k.Name)
		}
	}
	if first != "" && console.IsTerminal(os.Stdout) {
		fmt.Fprintf(w, "\nParameters and an example: brownout help %s\n", first)
	}
	return first != ""
}

// printListRow is like [PrintHelpRow] for a record of a listing, which stays on one line in a pipe.
func printListRow(w io.Writer, indent int, name, description string) {
	if console.IsTerminal(os.Stdout) {
		PrintHelpRow(w, indent, name, description)
		return
	}
	fmt.Fprintf(w, "%-*s%s\n", indent, name+" ", strings.ReplaceAll(description, "`", ""))
}

// PrintHelpRow prints a name and its description, which is wrapped and starts at column indent.
func PrintHelpRow(w io.Writer, indent int, name, description string) {
	width := min(cmp.Or(console.OutputWidth(os.Stdout), console.DefaultWidth), 100)
	line := fmt.Sprintf("%-*s%s", indent, name+" ", strings.ReplaceAll(description, "`", ""))
	fmt.Fprintln(w, text.Wrap(line, width, indent))
}

// printFaultDescription prints the help for one kind of fault: an example, its parameters and how it is verified.
func printFaultDescription(w io.Writer, k plan.Kind) {
	const indent = 16
	row := func(name, description string) {
		if description != "" {
			PrintHelpRow(w, indent, name, description)
		}
	}
	PrintHelpRow(w, 0, k.Name+":", k.Doc)
	if name, entry := faultExample(k.Name); entry != "" {
		fmt.Fprintf(w, "\nExample for timeline.faults (brownout list %s):\n  %s\n", name, entry)
	}
	fmt.Fprintln(w, "\nParameters:")
	switch k.SelectorForm {
	case plan.OnNodes:
		row("  on", "nodes, such as leader, one follower, majority, all or n1 (required)")
	case plan.OnCalls:
		row("  from", "callers, such as client, n1 or a service (default: all nodes and the client)")
		row("  to", "callees, such as leader, all, n1 or a service (required)")
	default:
		row("  from, to", "senders and receivers, such as leader, followers, n1 or client; or from: every pair")
		row("  plane", "affected traffic (peer, client, both; default peer)")
	}
	if k.SelectorForm == plan.OnPartition {
		row("  split", `groups that cannot reach each other, such as "n1 | n2,n3"; instead of from and to`)
		row("  shape", "another name for graph")
	}
	for _, p := range k.Params {
		row("  "+p.Name, p.Doc+" ("+describeParam(p)+")")
	}
	row("  follow", "role: move the fault when the role moves")
	row("  provider", strings.Join(plan.Providers[k.Name], ", ")+" ("+plan.DefaultProviderDoc+")")
	fmt.Fprintln(w)
	row("Exactly one of", strings.Join(k.OneOf, ", "))
	row("One or more of", strings.Join(k.AnyOf, ", "))
	row("Verification", k.Probe)
	row("Effective if", k.Met)
}

// describeParam returns a parameter's type or values, its range and its default.
func describeParam(p plan.Param) string {
	facts := []string{cmp.Or(strings.Join(p.Words, ", "), string(p.Type))}
	if p.Max != "" {
		facts = append(facts, cmp.Or(p.Min, "up")+" to "+p.Max)
	}
	if p.Required {
		facts = append(facts, "required")
	}
	if p.Default != "" {
		facts = append(facts, "default "+p.Default)
	}
	return strings.Join(facts, "; ")
}

// builtinScenarios lists the built-in scenarios once, because that parses each of them.
var builtinScenarios = sync.OnceValue(scenarios.List)

// faultExample returns the shortest one-line timeline entry for a kind of fault among the built-in scenarios, and the
// name of its scenario. Both are empty if there is none.
func faultExample(kind string) (scenario, entry string) {
	for _, s := range builtinScenarios() {
		source, _ := scenarios.Get(s.Name)
		for line := range strings.Lines(string(source)) {
			line = strings.TrimSpace(line)
			whole := strings.HasPrefix(line, "- {") && strings.HasSuffix(line, "}")
			if whole && strings.Contains(line, " "+kind+":") && (entry == "" || len(line) < len(entry)) {
				scenario = s.Name
				entry = line
			}
		}
	}
	return scenario, entry
}
