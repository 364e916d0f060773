package doctest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
)

const faultsPage = docsDir + "reference/faults.md"

func TestGeneratedDocsDescribeEveryFault(t *testing.T) {
	var b strings.Builder
	first := map[string]string{} // maps a parameter's description to the first fault that has it
	for _, k := range plan.Kinds {
		mechanism := k.Mechanism
		for note, short := range plan.SharedNotes {
			mechanism = strings.ReplaceAll(mechanism, note, short)
		}
		fmt.Fprintf(&b, "\n## %s\n\n%s.", k.Name, strings.ToUpper(k.Doc[:1])+k.Doc[1:])
		if k.Met != "" {
			fmt.Fprintf(&b, " It has an effect only if %s.", k.Met)
		}
		if k.Instant {
			b.WriteString(" It needs no `for`.")
		}
		fmt.Fprintf(&b, "\n\n**Mechanism** (%s): %s.\n\n", CodeSpans(plan.Providers[k.Name]...), mechanism)
		fmt.Fprintf(&b, "**Verified by** %s.\n\n%s", k.Probe, formatFaultParameters(k, first))
	}
	CheckGenerated(t, faultsPage, "faults", b.String())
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
		list = ListItem("split",
			"groups between which no packet passes, as in `\"n1 | n2,n3\"`; others keep their links")
	}
	shared := map[string][]string{}
	for _, p := range k.Params {
		item := formatParameter(p)
		if earlier := first[item]; earlier != "" {
			shared[earlier] = append(shared[earlier], p.Name)
			continue
		}
		first[item] = k.Name
		list += item
	}
	for _, earlier := range sortedKeys(shared) {
		list += fmt.Sprintf("- %s: as for %s\n", CodeSpans(shared[earlier]...), faultLink(earlier))
	}
	return list
}

func formatParameter(p plan.Param) string {
	values := string(p.Type)
	switch {
	case p.Words != nil:
		values = strings.Join(p.Words, ", ")
	case p.Type == plan.Durations:
		values = "longest " + p.Min + "–" + p.Max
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
	return fmt.Sprintf("- `%s`%s (%s): %s\n", p.Name, mark, EscapeMarkdown(values), EscapeMarkdown(p.Doc))
}

func TestGeneratedDocsListFaultInjectionLimitations(t *testing.T) {
	reasons := map[string][]string{}
	for _, k := range plan.Kinds {
		for _, provider := range plan.Providers[k.Name] {
			for _, r := range plan.Refusals(k.Name, provider) {
				if !slices.Contains(reasons[provider], r.Why) {
					reasons[provider] = append(reasons[provider], r.Why)
				}
			}
		}
	}
	list := ""
	for _, provider := range sortedKeys(reasons) {
		list += ListItem(provider, strings.Join(reasons[provider], "; "))
	}
	CheckGenerated(t, faultsPage, "refusals", list)
}

func TestGeneratedDocsDescribeEveryMitigation(t *testing.T) {
	list := ""
	for _, k := range plan.FixKinds {
		about := k.Doc + ". Verified by " + k.Probe + "."
		if k.DefaultSelector != "" {
			about += " `on` defaults to " + CodeSpans(k.DefaultSelector) + "."
		}
		if !slices.ContainsFunc(plan.ActionKinds, func(a plan.FixKind) bool { return a.Name == k.Name }) {
			about += " Only in `fixes`."
		}
		list += ListItem(k.Name+": "+k.Example, about)
		for _, p := range k.Params {
			list += "  " + formatParameter(p)
		}
	}
	CheckGenerated(t, faultsPage, "fixes", list)
}

// providerNeeds maps each mechanism that is the preferred way to inject some fault to what it requires of the host, as
// "brownout doctor" checks it.
var providerNeeds = map[string]string{
	"wire":       "eBPF and `/dev/net/tun`",
	"ebpf":       "eBPF",
	"sock_diag":  "`CONFIG_INET_DIAG_DESTROY`",
	"fuse":       "`/dev/fuse`",
	"cgroup1":    "the cgroup controller for the resource",
	"cgroup2":    "the cgroup controller for the resource",
	"freezer2":   "the cgroup v2 freezer",
	"timens":     "time namespaces",
	"agent":      "a hook in the target, as kvserver has",
	"nameserver": "nothing more",
	"flows":      "nothing more",
	"files":      "nothing more",
	"tenant":     "nothing more",
	"signal":     "nothing more",
}

func TestGeneratedDocsListHostRequirementsOfEveryFault(t *testing.T) {
	kinds := map[string][]string{}
	for _, k := range plan.Kinds {
		need := providerNeeds[plan.Providers[k.Name][0]]
		if need == "" {
			t.Errorf("providerNeeds lacks the first provider of %s", k.Name)
		}
		kinds[need] = append(kinds[need], k.Name)
	}
	table := TableHeader("faults", "need")
	for _, need := range sortedKeys(kinds) {
		table += TableRow(CodeSpans(kinds[need]...), need)
	}
	CheckGenerated(t, docsDir+"start/install.md", "needs", table)
}
