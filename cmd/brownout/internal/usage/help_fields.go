package usage

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/scenarios"
)

// ScenarioTopic is the help topic for a whole scenario file. As a prefix, it selects a field that has the name of a
// command, as in scenario.target.
const ScenarioTopic = scenarios.ScenarioTopic

// maxOtherFields is the number of further fields with the same name that the help of a field lists.
const maxOtherFields = 6

// FieldPath returns the path of the scenario field that a help topic names.
func FieldPath(topic string) string {
	if slices.Contains([]string{ScenarioTopic, "scenarios", "yaml", "fields"}, topic) {
		return ""
	}
	return strings.TrimPrefix(topic, ScenarioTopic+".")
}

// PrintFieldHelp prints the help for topic if it names a field of scenario files, an action or a fix. It reports
// whether it printed anything.
func PrintFieldHelp(w io.Writer, topic string) bool {
	found := scenarios.DescribeFields(FieldPath(topic))
	if found == nil {
		return false
	}
	f, others := found[0], found[1:]
	if k, ok := plan.LookupKind(f.Name); ok && f.InTimeline {
		printFaultDescription(w, k)
		return true
	}

	PrintHelpRow(w, 0, cmp.Or(f.Path, ScenarioTopic)+":", describeField(f))
	if f.Forms != nil {
		fmt.Fprintln(w)
		PrintHelpRow(w, 14, "Written as", strings.Join(f.Forms, "; or "))
	}
	if k, ok := plan.LookupFixKind(f.Name); ok && f.InTimeline {
		PrintHelpRow(w, 14, "Example", fmt.Sprintf("- {at: 2s, %s: %s}", k.Name, k.Example))
		PrintHelpRow(w, 14, "Verification", k.Probe)
	}
	if f.Path == "expect" {
		fmt.Fprintf(w, "\nExamples:\n  - %s\n", strings.Join(exampleExpectations(), "\n  - "))
	}
	printInnerFields(w, f)

	if len(others) > 0 {
		fmt.Fprintln(w, "\nWith the same name:")
	}
	for _, other := range others[:min(len(others), maxOtherFields)] {
		fmt.Fprintf(w, "  %s\n", other.Topic())
	}
	if len(others) > maxOtherFields {
		fmt.Fprintf(w, "  and %d more\n", len(others)-maxOtherFields)
	}
	return true
}

// exampleExpectations returns an expectation for the checks of a key-value workload, and one for each statistic.
func exampleExpectations() []string {
	examples := []string{"linearizable", "no acknowledged write is lost"}
	for _, s := range metric.Statistics {
		examples = append(examples, s.Example+" "+s.Limit)
	}
	return examples
}

// printInnerFields lists the fields below f, each with the first sentence of its description.
func printInnerFields(w io.Writer, f scenarios.FieldHelp) {
	if f.Fields == nil {
		return
	}
	indent := 0
	for _, inner := range f.Fields {
		indent = max(indent, len(inner.Name)+4)
	}

	fmt.Fprintln(w, "\nFields:")
	for _, inner := range f.Fields {
		if f.OneOf != nil && inner.Name == f.OneOf[0] {
			fmt.Fprintln(w, "Exactly one of:")
		}
		inner.Doc, _, _ = strings.Cut(inner.Doc, ". ")
		PrintHelpRow(w, indent, "  "+inner.Name, describeField(inner))
	}
	fmt.Fprintf(w, "\nMore on a field:\n  brownout help %s\n", f.Fields[0].Topic())
}

func describeField(f scenarios.FieldHelp) string {
	switch {
	case f.Param != nil:
		return f.Doc + " (" + describeParam(*f.Param) + ")"
	case f.Required:
		return f.Doc + " (required)"
	}
	return f.Doc
}

// PrintFieldPointer points to the scenario field that has the name of a command or a fault family, if there is one.
func PrintFieldPointer(w io.Writer, name string) {
	found := scenarios.DescribeFields(name)
	if found != nil && strings.Count(found[0].Path, ".") <= 1 {
		fmt.Fprintf(w, "\nFor the scenario field: brownout help %s\n", found[0].Topic())
	}
}
