package doctest

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/scenarios"
)

// A schema is a node of the scenario's JSON schema.
type schema struct {
	Description          string
	Enum                 []any
	Properties           map[string]schema
	AnyOf                []schema
	Items                *schema
	AdditionalProperties *schema
}

// UnmarshalJSON also accepts the schemas true and false.
func (s *schema) UnmarshalJSON(b []byte) error {
	if b[0] != '{' {
		return nil
	}
	type plain schema
	return json.Unmarshal(b, (*plain)(s))
}

// fields returns the fields that s allows, whether it describes a mapping, a list of mappings, or mappings by name.
func (s *schema) fields() map[string]schema {
	all := map[string]schema{}
	if s == nil {
		return all
	}
	maps.Copy(all, s.Properties)
	maps.Copy(all, s.Items.fields())
	maps.Copy(all, s.AdditionalProperties.fields())
	for _, form := range s.AnyOf {
		maps.Copy(all, form.fields())
	}
	return all
}

// describe returns the schema's description, followed by its allowed values.
func (s *schema) describe() string {
	var words []string
	for _, form := range append([]schema{*s}, s.AnyOf...) {
		for _, value := range form.Enum {
			word, ok := value.(string)
			if ok {
				words = append(words, word)
			}
		}
	}
	if slices.Contains(words, "yes") { // a boolean, whose values need no list
		return s.Description
	}
	if len(s.fields()) > 0 {
		if len(words) == 1 { // the description itself explains a single word
			return s.Description
		}
		return appendValues(s.Description, "Instead of its fields, you can write one of", words)
	}
	return appendValues(s.Description, allowedValuesIntroduction, words)
}

const allowedValuesIntroduction = "The allowed values are"

// appendValues adds a sentence that lists the words to a description that does not already have them all as code
// spans. A value that occurs only as an ordinary word, as "leader" may, does not count.
func appendValues(description, introduction string, words []string) string {
	if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(description, CodeSpans(w)) }) {
		return description + ". " + introduction + " " + CodeSpans(words...)
	}
	return description
}

// formatFieldList describes fields as a nested Markdown list. seen maps each field that has been described to the path
// of its section. For such a field, the list only refers to that section.
func formatFieldList(fields map[string]schema, path, indent string, seen map[string]string) (list string) {
	var fresh []string
	repeated := map[string][]string{}
	for _, name := range sortedKeys(fields) {
		id := name + fields[name].Description
		switch {
		case strings.Contains(name, "."): // skip faults and actions, which have their own page
		case seen[id] != "":
			repeated[seen[id]] = append(repeated[seen[id]], name)
		default:
			seen[id] = path
			fresh = append(fresh, name)
		}
	}
	for _, name := range fresh {
		field := fields[name]
		if isUnderItsHeading := indent == "" && name != "services"; isUnderItsHeading {
			field.Description = scopePattern.ReplaceAllString(field.Description, "")
		}
		list += indent + ListItem(name, AsSentence(field.describe()))
		if name != "config" && name != "mix" { // the pages on targets and workloads describe their fields
			list += formatFieldList(field.fields(), path+"."+name, indent+"  ", seen)
		}
	}
	for _, earlier := range sortedKeys(repeated) {
		list += fmt.Sprintf("%s- %s: The same meaning as under `%s`.\n",
			indent, CodeSpans(repeated[earlier]...), earlier)
	}
	return list
}

// scopePattern matches the opening words of a field that serves only one command, workload or kind of target.
var scopePattern = regexp.MustCompile("^(in a sweep|in the `\\w+` workload|with `kind: \\w+`(?: or `\\w+`)?), ")

// formatGroupedFields lists the general fields, and then the others under a heading for what they serve.
func formatGroupedFields(fields map[string]schema, path string, seen map[string]string) (text string) {
	const groupsHeading = "Groups and services"
	byHeading := map[string]map[string]schema{}
	for name, field := range fields {
		heading := ""
		if name == "groups" || name == "services" {
			heading = groupsHeading
		} else if match := scopePattern.FindStringSubmatch(field.Description); match != nil {
			heading = strings.TrimSuffix(AsSentence(match[1]), ".")
		}

		if byHeading[heading] == nil {
			byHeading[heading] = map[string]schema{}
		}
		byHeading[heading][name] = field
	}

	// Groups and services repeat the target's fields, so they come last.
	headings := sortedKeys(byHeading)
	if i := slices.Index(headings, groupsHeading); i >= 0 {
		headings = append(slices.Delete(headings, i, i+1), groupsHeading)
	}
	for _, heading := range headings {
		if heading != "" {
			text += "\n### " + heading + "\n\n"
		}
		text += formatFieldList(byHeading[heading], path, "", seen)
	}
	return text
}

func TestGeneratedDocsDescribeEveryScenarioField(t *testing.T) {
	encoded, err := scenarios.Schema()
	if err != nil {
		t.Fatal(err)
	}
	var root schema
	if err := json.Unmarshal(encoded, &root); err != nil {
		t.Fatal(err)
	}
	top := root.fields()
	seen := map[string]string{}
	sections := ""
	for _, name := range []string{"target", "network", "workload", "timeline", "checks"} {
		section := top[name]
		sections += "\n## " + name + "\n\n" + AsSentence(section.Description) + "\n\n" +
			formatGroupedFields(section.fields(), name, seen)
		top[name] = schema{Description: section.Description}
	}
	CheckGenerated(t, docsDir+"reference/scenario.md", "fields",
		"## Top level\n\n"+formatGroupedFields(top, "", seen)+sections)
}
