package scenarios

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// decodedSchema returns the result of [Schema] as a decoded JSON object.
func decodedSchema(t testing.TB) spec.JSONObject {
	t.Helper()
	b, err := Schema()
	if err != nil {
		t.Fatal(err)
	}
	var s spec.JSONObject
	if err := json.Unmarshal(b, &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestJSONSchemaAcceptsAllBuiltInScenarios(t *testing.T) {
	s := decodedSchema(t)
	sources := map[string]string{"small": smallScenario, "styled": strings.Replace(mixedStyleScenario, "  keys:\n", "  keys: {}\n", 1)}
	names := builtinNames()
	for _, e := range slices.Concat(ListBugs(), ListLessons()) {
		names = append(names, e.Name)
	}
	for _, name := range names {
		src, _ := Get(name)
		sources[name] = string(src)
	}
	for name, src := range sources {
		n, err := yamldoc.Parse(src)
		if err != nil {
			t.Fatal(err)
		}
		if why := schemaViolation(s, s, n, ""); why != "" {
			t.Errorf("%s: %s", name, why)
		}
	}
}

// TestJSONSchemaRejectsUnknownFieldsAndMalformedValues applies the invalidEdits that a schema can detect, such as
// unknown fields and missing units. The schema need not reject errors that depend on the meaning of the values.
func TestJSONSchemaRejectsUnknownFieldsAndMalformedValues(t *testing.T) {
	s := decodedSchema(t)
	refused := 0
	for _, m := range invalidEdits {
		n, err := yamldoc.Parse(strings.Replace(smallScenario, m.old, m.new, 1))
		if err != nil {
			continue
		}
		detectable := strings.Contains(m.msg, "unknown field") || strings.Contains(m.msg, " has no unit") ||
			strings.Contains(m.msg, "not one of") ||
			(strings.Contains(m.msg, "has no ") && !strings.Contains(m.msg, "workload has no")) ||
			strings.Contains(m.msg, "unknown unit") ||
			(strings.Contains(m.msg, "is not in this version") && strings.Contains(m.new, "."))
		// The JSON schema cannot express the rules for endpoints and for closed loads.
		if strings.Contains(m.new, "endpoints") || strings.Contains(m.msg, "closed load") {
			detectable = false
		}
		why := schemaViolation(s, s, n, "")
		if detectable && why == "" {
			t.Errorf("%q for %q is accepted", m.new, m.old)
		}
		if why != "" {
			refused++
		}
	}
	if refused < 30 {
		t.Errorf("only %d mistakes refused", refused)
	}
}

// schemaViolation returns why n is not valid against s, a subschema of root, or "" if n is valid. It implements only
// the part of JSON Schema that Schema uses.
func schemaViolation(root, s spec.JSONObject, n *yamldoc.Node, path string) string {
	valid := func(s any) bool { return schemaViolation(root, s.(spec.JSONObject), n, path) == "" }
	if ref, ok := s["$ref"].(string); ok {
		s = root["$defs"].(spec.JSONObject)[strings.TrimPrefix(ref, "#/$defs/")].(spec.JSONObject)
	}
	if forms, ok := s["anyOf"].([]any); ok && !slices.ContainsFunc(forms, valid) {
		return path + " has none of its forms; the first: " + schemaViolation(root, forms[0].(spec.JSONObject), n, path)
	}
	if cond, ok := s["if"]; ok && !valid(cond) && !valid(s["else"]) {
		return path + " lacks a field"
	}
	nodeType, number := jsonType(n)
	if types, _ := s["type"].([]any); s["type"] != nil && s["type"] != nodeType && !slices.Contains(types, any(nodeType)) {
		return fmt.Sprintf("%s is %s, not %v", path, nodeType, s["type"])
	}
	if minimum, ok := s["minimum"].(float64); ok && (number < minimum || number > s["maximum"].(float64)) {
		return path + " is out of range"
	}
	if p, ok := s["pattern"].(string); ok && !regexp.MustCompile(p).MatchString(n.Text) {
		return fmt.Sprintf("%s: %q does not match %s", path, n.Text, p)
	}
	if words, ok := s["enum"].([]any); ok && !slices.Contains(words, any(n.Text)) {
		return fmt.Sprintf("%s: %q is not one of %v", path, n.Text, words)
	}
	if items, ok := s["items"].(spec.JSONObject); ok {
		if float64(len(n.Items)) > s["maxItems"].(float64) {
			return path + " is too long"
		}
		for i, item := range n.Items {
			if why := schemaViolation(root, items, item, fmt.Sprintf("%s[%d]", path, i)); why != "" {
				return why
			}
		}
	}
	if n.Kind != yamldoc.Mapping {
		return ""
	}
	if one, ok := s["oneOf"].([]any); ok && len(slices.DeleteFunc(slices.Clone(one), valid)) != len(one)-1 {
		return fmt.Sprintf("%s has not exactly one of %v", path, one)
	}
	return fieldsViolation(root, s, n, path)
}

// jsonType returns the JSON type of the YAML node n and, for a number, its value.
func jsonType(n *yamldoc.Node) (string, float64) {
	v, err := strconv.ParseFloat(n.Raw, 64)
	switch {
	case n.Kind != yamldoc.Scalar:
		return map[yamldoc.Kind]string{yamldoc.Mapping: "object", yamldoc.List: "array", yamldoc.Null: "null"}[n.Kind], 0
	case err == nil:
		return "number", v
	case strings.EqualFold(n.Raw, "true") || strings.EqualFold(n.Raw, "false"):
		return "boolean", 0
	}
	return "string", 0
}

// fieldsViolation returns why the fields of the mapping n are not valid against s, a subschema of root, or "" if they
// are valid.
func fieldsViolation(root, s spec.JSONObject, n *yamldoc.Node, path string) string {
	properties, _ := s["properties"].(spec.JSONObject)
	patterns, _ := s["patternProperties"].(spec.JSONObject)
	dependent, _ := s["dependentSchemas"].(spec.JSONObject)
	for _, e := range n.Keys {
		p, limited := s["additionalProperties"]
		if !limited {
			p = spec.JSONObject{}
		}
		for pattern, matched := range patterns {
			if regexp.MustCompile(pattern).MatchString(e.Key) {
				p = matched
			}
		}
		if named, ok := properties[e.Key]; ok {
			p = named
		}
		if d, ok := dependent[e.Key].(spec.JSONObject); p == false || (ok && schemaViolation(root, d, n, path) != "") {
			return path + " may not have " + e.Key
		}
		if why := schemaViolation(root, p.(spec.JSONObject), e.Value, spec.JoinPath(path, e.Key)); why != "" {
			return why
		}
	}
	required, _ := s["required"].([]any)
	for _, r := range required {
		if n.Entry(r.(string)) == nil {
			return path + " has no " + r.(string)
		}
	}
	return ""
}

// TestEveryScenarioFieldHasADescriptionAndAValidExample walks the specs of all scenario fields.
func TestEveryScenarioFieldHasADescriptionAndAValidExample(t *testing.T) {
	var walk func(s *spec.Spec, path string)
	walk = func(s *spec.Spec, path string) {
		if s.Doc == "" {
			t.Errorf("%s has no words of explanation", path)
		}
		if s.BeforeDecode != nil {
			s.BeforeDecode(&yamldoc.Node{})
		}
		for _, f := range s.Fields {
			walk(f.Spec, spec.JoinPath(path, f.Name))
		}
		if s.ItemSpec != nil {
			walk(s.ItemSpec(0), path+"[]")
		}
		if s.Scalar != nil && len(s.Scalar.Enum) == 0 && path != "extends" {
			if err := s.Scalar.Parse(s.Scalar.Example); err != nil {
				t.Errorf("%s: the example %q is refused: %s", path, s.Scalar.Example, err)
			}
			if p := s.Scalar.Pattern; p != "" &&
				!regexp.MustCompile(spec.MakeCaseInsensitive(p)).MatchString(s.Scalar.Example) {
				t.Errorf("%s: the example %q does not match the schema's %s", path, s.Scalar.Example, p)
			}
		}
	}
	walk(scenarioSpec(new(Scenario)), "")
}
