package scenarios

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// schemaID is the $id of the JSON schema. The URL is never fetched.
const schemaID = "https://brownout.invalid/schema/scenario-1.json"

// Regular expressions for values in the JSON schema. They are written in lower case, and makeCaseInsensitive makes them
// match both cases. They accept everything that package quantity accepts, and reject the mistakes that an editor can
// detect.
const (
	numberPattern       = `\s*\+?[0-9.][0-9_,.]*(e[+-]?[0-9]+)?\s*`
	zeroPattern         = `^\s*[0.]+\s*$`
	timeUnitPattern     = `([nuµμm]?s(ecs?)?|(nano|micro|milli)?seconds?|millis?|m(in(ute)?s?)?|h((ou)?rs?)?|d(ays?)?)`
	timePattern         = `(` + numberPattern + timeUnitPattern + `\s*)+`
	percentValuePattern = numberPattern + `(%|percent|pct)\s*`
	perSecondPattern    = `\s*(ps|/\s*s(ec(ond)?)?)`

	durationPattern = `^` + timePattern + `$|` + zeroPattern
	// delayWithJitterPattern matches a duration with an optional jitter, such as 5ms ± 1ms.
	delayWithJitterPattern = `^(` + timePattern + `|0\s*)((±|\+/?-)(` + timePattern + `|\s*0))?$`
	sizePattern            = `^` + numberPattern + `(([kmgt]i?)?b(ytes?)?|[kmgt]i?)\s*$|` + zeroPattern
	bitRatePattern         = `^` + numberPattern + `([kmgt]i?)?(bits?(` + perSecondPattern + `)?|b(ytes?)?` +
		perSecondPattern +
		`)\s*$|` + zeroPattern
	byteRatePattern  = bitRatePattern
	percentPattern   = `^` + percentValuePattern + `$|` + zeroPattern
	cpuAmountPattern = `^` + numberPattern + `(%|percent|pct|m|(m|v|milli)?(cpu|core)s?)\s*$`
	ratioPattern     = `^` + numberPattern + `(x|×|\*|times)\s*$`
	ratePattern      = `^` + percentValuePattern + `of\s+(the\s+)?max(imum)?\s*$|^` +
		numberPattern + `\D*(ops|(/|per|p)\s*` + timeUnitPattern + `)\s*$`
	countPattern = `^` + numberPattern + `(k|m)?\s*$`
	// anyUnitPattern matches a number with any unit. The new limit of a fault has this form, because its unit depends
	// on the fault.
	anyUnitPattern         = `^` + numberPattern + `\D*$`
	cpuListPattern         = `^[0-9]+(-[0-9]+)?(, ?[0-9]+(-[0-9]+)?)*$`
	keyDistributionPattern = `^(uniform|sequential|zipf(ian)?(\s` + numberPattern + `)?|hot(spot)?(\s` +
		percentValuePattern + `)?)$`
	repeatsPattern  = `^\s*[0-9]+\s*((to|-|–|\.\.)\s*[0-9]+\s*)?$`
	variablePattern = `\$\{`
)

// sharedPatternNames maps each regular expression that many fields use to its key in the JSON schema's $defs.
var sharedPatternNames = map[string]string{
	durationPattern: "duration", delayWithJitterPattern: "spread", sizePattern: "size", bitRatePattern: "bandwidth",
	percentPattern: "percent", countPattern: "count", variablePattern: "variable",
}

// Schema returns the JSON schema (draft 2020-12) of scenario and sweep files, for editors. It is generated from the
// tables that the parser reads. The parser may reject a file that the schema accepts, because it also knows how fields
// depend on each other.
func Schema() ([]byte, error) {
	needsVary := jsonObject{}
	for _, f := range sweepSpec(new(Sweep)).fields {
		needsVary[f.name] = jsonObject{"anyOf": []any{requiredFieldSchema("vary"), requiredFieldSchema("extends")}}
	}
	s := schemaOf(fileSpec(), true)
	s["type"] = "object"
	s["if"], s["else"] = requiredFieldSchema("extends"), jsonObject{"required": s["required"]}
	delete(s, "required")
	s["dependentSchemas"] = needsVary
	s["patternProperties"] = jsonObject{"^x-": jsonObject{"description": "ignored: a place to define YAML anchors"}}
	defs := jsonObject{}
	for pattern, name := range sharedPatternNames {
		defs[name] = jsonObject{"type": "string", "pattern": makeCaseInsensitive(pattern)}
	}
	s["$defs"] = defs
	s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	s["$id"] = schemaID
	s["title"] = "brownout scenario"
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode schema: %w", err)
	}
	return append(b, '\n'), nil
}

// fileSpec returns a spec with the fields of both scenario and sweep files.
func fileSpec() *spec {
	whole := scenarioSpec(new(Scenario))
	for _, f := range sweepSpec(new(Sweep)).fields {
		f.spec.doc = "in a sweep, " + f.spec.doc
		whole.fields = append(whole.fields, field{f.name, false, f.spec})
	}
	return whole
}

// A jsonObject is a JSON object, such as a schema or a part of one.
type jsonObject = map[string]any

// requiredFieldSchema returns the schema of an object that must have the named field.
func requiredFieldSchema(name string) jsonObject { return jsonObject{"required": []string{name}} }

// schemaOf returns the JSON schema for the values that s describes. inheritable is true if a file can inherit the value
// through extends. Such a value may be null, which removes the inherited value.
func schemaOf(s *spec, inheritable bool) jsonObject {
	var forms []any
	if s.schemaAcceptsAny {
		return jsonObject{"description": s.doc}
	}
	if s.scalar != nil {
		forms = s.scalar.schemaAlternatives()
	}
	if len(s.fields) > 0 {
		forms = append(forms, s.mappingSchema(inheritable))
	}
	if s.specForKey != nil {
		forms = append(forms, jsonObject{
			"type":                 "object",
			"additionalProperties": schemaOf(s.specForKey(""), inheritable),
		})
	}
	for _, other := range s.extraSchemaForms {
		forms = append(forms, schemaOf(other, false))
	}
	if s.itemSpec != nil {
		forms = append(forms, jsonObject{
			"type": "array", "items": schemaOf(s.itemSpec(0), false),
			"maxItems": s.maxItems,
		})
	}
	out := forms[0].(jsonObject)
	switch {
	case len(forms) > 1 && inheritable:
		out = jsonObject{"anyOf": append(forms, jsonObject{"type": "null"})}
	case len(forms) > 1:
		out = jsonObject{"anyOf": forms}
	case inheritable:
		out["type"] = []any{out["type"], "null"}
	}
	out["description"] = s.doc
	return out
}

// mappingSchema returns the JSON schema of a mapping with the fields of s. inheritable has the same meaning as for
// [schemaOf].
func (s *spec) mappingSchema(inheritable bool) jsonObject {
	properties := jsonObject{}
	patterns := jsonObject{}
	required := []string{}
	out := jsonObject{"type": "object", "properties": properties, "additionalProperties": false}
	for _, f := range s.fields {
		properties[f.name] = schemaOf(f.spec, inheritable)
		if s.ignoreCase {
			patterns[makeCaseInsensitive("^"+f.name+"$")] = properties[f.name]
		}
		if f.spec.optionalWithField != "" {
			out["anyOf"] = []any{requiredFieldSchema(f.name), requiredFieldSchema(f.spec.optionalWithField)}
		} else if f.required && !f.spec.mayBeImplied {
			required = append(required, f.name)
		}
	}
	if s.ignoreCase {
		out["patternProperties"] = patterns
	}
	if len(required) > 0 {
		out["required"] = required
	}
	if either := slices.Concat(s.oneOf, s.oneOfCheckedByValidation); len(either) > 0 {
		var one []any
		for _, name := range either {
			one = append(one, requiredFieldSchema(name))
		}
		out["oneOf"] = one
	}
	return out
}

// schemaAlternatives returns one JSON schema for each way in which the scalar may be written.
func (s *scalarSpec) schemaAlternatives() (out []any) {
	switch {
	case len(s.enum) > 0:
		out = s.enumSchemaAlternatives()
	case s.isNumber:
		number := jsonObject{"type": "number", "minimum": s.minValue, "maximum": s.maxValue}
		if v, err := strconv.ParseInt(s.example, 10, 64); err == nil {
			number["examples"] = []int64{v}
		}
		out = []any{number, patternSchema(cmp.Or(s.pattern, countPattern), s.example)}
	case s.pattern == "":
		out = []any{jsonObject{"type": []string{"string", "number", "boolean"}, "examples": []string{s.example}}}
	default:
		out = []any{patternSchema(s.pattern, s.example)}
		if strings.HasSuffix(s.pattern, zeroPattern) || s.pattern == delayWithJitterPattern {
			out = append(out, jsonObject{"type": "number", "minimum": 0, "maximum": 0})
		}
	}
	if s.separators != nil {
		out = append(out, jsonObject{"type": "array", "minItems": 1})
	}
	return append(out, jsonObject{"$ref": "#/$defs/variable"})
}

// enumSchemaAlternatives returns the JSON schemas of an enumeration. One schema lists the allowed values, for
// completion in an editor, and the other schemas accept alternative spellings of these values.
func (s *scalarSpec) enumSchemaAlternatives() []any {
	out := []any{jsonObject{"type": "string", "enum": s.enum}}
	if s.isBool {
		out = nil
	}
	var spellings []string
	for _, w := range slices.Concat(s.enum, boolSpellings[0], boolSpellings[1]) {
		if _, ok := matchEnum(w, s.enum); ok {
			spellings = append(spellings, regexp.QuoteMeta(strings.ToLower(w)))
		}
	}
	if len(spellings) > len(s.enum) {
		out = append(out, jsonObject{"type": "boolean"})
	}
	return append(out, jsonObject{
		"type":    "string",
		"pattern": makeCaseInsensitive("^(" + strings.Join(spellings, "|") + ")$"),
	})
}

// patternSchema returns the schema of a string that matches pattern.
func patternSchema(pattern, example string) jsonObject {
	if name, ok := sharedPatternNames[pattern]; ok {
		return jsonObject{"$ref": "#/$defs/" + name, "examples": []string{example}}
	}
	return jsonObject{"type": "string", "pattern": makeCaseInsensitive(pattern), "examples": []string{example}}
}

// makeCaseInsensitive makes the lower-case letters of a pattern match both cases, since JSON Schema has no flag for
// that. A character class with a range of letters must list both cases itself.
func makeCaseInsensitive(pattern string) string {
	var b strings.Builder
	inClass := false
	for i, r := range pattern {
		escaped := i > 0 && pattern[i-1] == '\\'
		switch {
		case r < 'a' || r > 'z' || escaped || (inClass && (pattern[i-1] == '-' || pattern[i+1] == '-')):
			b.WriteRune(r)
			inClass = (inClass || (r == '[' && !escaped)) && r != ']'
		case inClass:
			b.WriteString(string([]rune{r, unicode.ToUpper(r)}))
		default:
			b.WriteString(string([]rune{'[', r, unicode.ToUpper(r), ']'}))
		}
	}
	return b.String()
}
