package doctest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

const faultsPage = docsDir + "reference/fault-kinds.md"

func TestGeneratedDocsDescribeEveryFault(t *testing.T) {
	var b strings.Builder
	first := map[string]string{} // maps a parameter's description to the first fault that has it
	for _, k := range plan.Kinds {
		fmt.Fprintf(&b, "\n## %s\n\n%s", k.Name, AsSentence(k.Doc))
		if k.Met != "" {
			fmt.Fprintf(&b, " This fault has an effect only if %s.", k.Met)
		}
		if k.Instant {
			b.WriteString(" " + describeInstantDuration(k))
		}
		fmt.Fprintf(&b, "\n\n**How it is injected.** %s\n\n", AsSentence(k.Mechanism))
		fmt.Fprintf(&b, "**How it is verified.** %s\n\n", AsSentence(k.Probe))
		fmt.Fprintf(&b, "**[Providers](providers.md):** %s.\n\n", CodeSpans(plan.Providers[k.Name]...))
		b.WriteString("**Parameters.**")
		if k.OneOf != nil {
			fmt.Fprintf(&b, " Set exactly one of %s.", CodeSpans(k.OneOf...))
		}
		if k.AnyOf != nil {
			fmt.Fprintf(&b, " Set at least one of %s.", CodeSpans(k.AnyOf...))
		}
		b.WriteString("\n\n" + formatFaultParameters(k, first))
	}
	CheckGenerated(t, faultsPage, "faults", b.String())
}

// describeInstantDuration returns the sentences that say when an instantaneous fault needs the field "for".
func describeInstantDuration(k plan.Kind) string {
	has := func(name string) bool {
		return slices.ContainsFunc(k.Params, func(p plan.Param) bool { return p.Name == name })
	}
	switch {
	case has("restart") && !k.RestartsByDefault:
		return "Set how long the node stays down with `restart` or with the fault's duration (`for`). If the " +
			"fault waits for an event (`when`), you can leave out both, and the node then stays down for 1s."
	case has("idle"):
		return "This fault needs a duration (`for`) only if you set `every` or `idle`."
	case has("every"):
		return "This fault needs a duration (`for`) only if you set `every`."
	}
	return "You do not have to give this fault a duration (`for`)."
}

func TestGeneratedDocsIndexLinksToEveryFault(t *testing.T) {
	families := map[string][]string{}
	for _, k := range plan.Kinds {
		family, _, _ := strings.Cut(k.Name, ".")
		families[family] = append(families[family], faultLink(k.Name))
	}
	list := ""
	for _, family := range sortedKeys(families) {
		list += "- " + strings.Join(families[family], ", ") + "\n"
	}
	CheckGenerated(t, faultsPage, "index", list)
}

func faultLink(name string) string {
	return "[" + name + "](#" + strings.ReplaceAll(name, ".", "") + ")"
}

// formatFaultParameters lists the parameters of a fault. For a parameter that an earlier fault also has, it only links
// to that fault.
func formatFaultParameters(k plan.Kind, first map[string]string) (list string) {
	if k.SelectorForm == plan.OnPartition {
		list = ListItem("split", "The groups of nodes that cannot reach each other, as in `\"n1 | n2,n3\"`. "+
			"A node that is in no group can still reach all nodes.")
	}
	shared := map[string][]string{}
	for _, p := range k.Params {
		if k.Instant { // an instantaneous fault cannot have a profile, so no arrow applies
			p.Worse = ""
		}
		item := formatParameter(p)
		if earlier := first[item]; earlier != "" {
			shared[earlier] = append(shared[earlier], p.Name)
			continue
		}
		first[item] = k.Name
		list += item
	}
	for _, earlier := range sortedKeys(shared) {
		list += fmt.Sprintf("- %s: The same meaning as in %s.\n", CodeSpans(shared[earlier]...), faultLink(earlier))
	}
	return list
}

func formatParameter(p plan.Param) string {
	values := string(p.Type)
	switch {
	case p.Type == plan.Flag:
		values = "true or false"
	case p.Words != nil:
		values = strings.Join(p.Words, ", ")
	case p.Type == plan.Durations:
		values = "the longest must be " + p.Min + "–" + p.Max
	case p.Min != "" && p.Max != "":
		values = p.Min + "–" + p.Max
	case p.Max != "":
		values = "up to " + p.Max
	}
	if p.Required {
		values += "; required"
	}
	if p.Default != "" {
		values += "; default " + p.Default
	}
	mark := map[plan.WorseDirection]string{plan.HigherIsWorse: "↑", plan.LowerIsWorse: "↓"}[p.Worse]
	return fmt.Sprintf("- `%s`%s (%s): %s\n", p.Name, mark, EscapeMarkdown(values),
		EscapeMarkdown(AsSentence(p.Doc)))
}

func TestGeneratedDocsListFaultInjectionLimitations(t *testing.T) {
	table := TableHeader("fault", "provider", "parameter", "why some values are refused", "what to write instead")
	for _, k := range plan.Kinds {
		for _, provider := range plan.Providers[k.Name] {
			for _, r := range plan.Refusals(k.Name, provider) {
				table += TableRow(CodeSpans(k.Name), CodeSpans(provider), CodeSpans(r.Param), r.Why, r.Cure)
			}
		}
	}
	CheckGenerated(t, docsDir+"reference/providers.md", "refusals", table)
}

func TestGeneratedDocsDescribeEveryMitigation(t *testing.T) {
	list := ""
	for _, k := range plan.FixKinds {
		about := AsSentence(k.Doc) + " To verify this, " + k.Probe + "."
		if k.DefaultSelector != "" {
			about += " The parameter `on` selects the nodes, and defaults to " + CodeSpans(k.DefaultSelector) + "."
		}
		if !slices.ContainsFunc(plan.ActionKinds, func(a plan.FixKind) bool { return a.Name == k.Name }) {
			about += " You can use it in `timeline.fixes`, but not in `timeline.actions`."
		}
		list += ListItem(k.Name+": "+k.Example, about)
		for _, p := range k.Params {
			list += "  " + formatParameter(p)
		}
	}
	CheckGenerated(t, docsDir+"reference/actions.md", "fixes", list)
}

// describeNeeds returns what a fault needs with its preferred provider. For a fault that also works without a hook in
// the target, it adds the other providers.
func describeNeeds(k plan.Kind) string {
	const nothing = "no special feature of the host"
	text := cmp.Or(k.Providers[0].Needs, nothing)
	if k.Emulated {
		for _, p := range k.Providers[1:] {
			text += fmt.Sprintf("; or, with the provider `%s`, %s", p.Name, cmp.Or(p.Needs, nothing))
		}
	}
	return text
}

func TestGeneratedDocsListHostRequirementsOfEveryFault(t *testing.T) {
	kinds := map[string][]string{}
	for _, k := range plan.Kinds {
		need := describeNeeds(k)
		kinds[need] = append(kinds[need], k.Name)
	}
	table := TableHeader("faults", "what they need")
	for _, need := range sortedKeys(kinds) {
		table += TableRow(CodeSpans(kinds[need]...), need)
	}
	CheckGenerated(t, docsDir+"reference/host.md", "needs", table)
}
