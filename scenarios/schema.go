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
	numberPattern   = `\s*\+?[0-9.][0-9_,.]*(e[+-]?[0-9]+)?\s*`
	zeroPattern     = `^\s*[0.]+\s*$`
	timeUnitPattern = `([nuµμm]?s(ecs?)?|(nano|micro|milli)?seconds?|millis?|m(in(ute)?s?)?|h((ou)?rs?)?|d(ays?)?)`
	timePattern     = `(` + numberPattern + timeUnitPattern + `\s*)+`
	sharePattern    = numberPattern + `(%|percent|pct)\s*`
	perSecond       = `\s*(ps|/\s*s(ec(ond)?)?)`

	durationPattern = `^` + timePattern + `$|` + zeroPattern
	// delayWithJitterPattern matches a duration with an optional jitter, such as 5ms ± 1ms.
	spreadPattern  = `^(` + timePattern + `|0\s*)((±|\+/?-)(` + timePattern + `|\s*0))?$`
	sizePattern    = `^` + numberPattern + `(([kmgt]i?)?b(ytes?)?|[kmgt]i?)\s*$|` + zeroPattern
	bitRatePattern = `^` + numberPattern + `([kmgt]i?)?(bits?(` + perSecond + `)?|b(ytes?)?` + perSecond +
		`)\s*$|` + zeroPattern
	byteRatePattern = bitRatePattern
	percentPattern  = `^` + sharePattern + `$|` + zeroPattern
	cpuPattern      = `^` + numberPattern + `(%|percent|pct|m|(m|v|milli)?(cpu|core)s?)\s*$`
	ratioPattern    = `^` + numberPattern + `(x|×|\*|times)\s*$`
	ratePattern     = `^` + sharePattern + `of\s+(the\s+)?max(imum)?\s*$|^` +
		numberPattern + `\D*(ops|(/|per|p)\s*` + timeUnitPattern + `)\s*$`
	countPattern = `^` + numberPattern + `(k|m)?\s*$`
	// anyUnitPattern matches a number with any unit. The new limit of a fault has this form, because its unit depends
	// on the fault.
	limitPattern    = `^` + numberPattern + `\D*$`
	cpusPattern     = `^[0-9]+(-[0-9]+)?(, ?[0-9]+(-[0-9]+)?)*$`
	distPattern     = `^(uniform|sequential|zipf(ian)?(\s` + numberPattern + `)?|hot(spot)?(\s` + sharePattern + `)?)$`
	repeatsPattern  = `^\s*[0-9]+\s*((to|-|–|\.\.)\s*[0-9]+\s*)?$`
	variablePattern = `\$\{`
)

// sharedPatternNames maps each regular expression that many fields use to its key in the JSON schema's $defs.
var patternNames = map[string]string{
	durationPattern: "duration", spreadPattern: "spread", sizePattern: "size", bitRatePattern: "bandwidth",
	percentPattern: "percent", countPattern: "count", variablePattern: "variable",
}

// Schema returns the JSON schema (draft 2020-12) of scenario and sweep files, for editors. It is generated from the
// tables that the parser reads. The parser may reject a file that the schema accepts, because it also knows how fields
// depend on each other.
func Schema() ([]byte, error) {
	whole := scenarioSpec(new(Scenario))
	sweep := sweepSpec(new(Sweep))
	needsVary := object{}
	for _, f := range sweep.fields {
		f.spec.doc = "sweep: " + f.spec.doc
		whole.fields = append(whole.fields, field{f.name, false, f.spec})
		needsVary[f.name] = object{"anyOf": []any{requires("vary"), requires("extends")}}
	}
	s := schemaOf(whole, true)
	s["type"] = "object"
	s["if"], s["else"] = requires("extends"), object{"required": s["required"]}
	delete(s, "required")
	s["dependentSchemas"] = needsVary
	s["patternProperties"] = object{"^x-": object{"description": "ignored: a place to define YAML anchors"}}
	defs := object{}
	for pattern, name := range patternNames {
		defs[name] = object{"type": "string", "pattern": caseInsensitive(pattern)}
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

// A jsonObject is a JSON object, such as a schema or a part of one.
type object = map[string]any

// requiredFieldSchema returns the schema of an object that must have the named field.
func requires(name string) object { return object{"required": []string{name}} }

// schemaOf returns the JSON schema for the values that s describes. inheritable is true if a file can inherit the value
// through extends. Such a value may be null, which removes the inherited value.
func schemaOf(s *spec, inherited bool) object {
	var forms []any
	if s.schemaAcceptsAny {
		return object{"description": s.doc}
	}
	if s.leaf != nil {
		forms = s.leaf.schemaForms()
	}
	if len(s.fields) > 0 {
		forms = append(forms, s.mappingSchema(inherited))
	}
	if s.valueForKey != nil {
		forms = append(forms, object{"type": "object", "additionalProperties": schemaOf(s.valueForKey(""), inherited)})
	}
	for _, other := range s.otherForms {
		forms = append(forms, schemaOf(other, false))
	}
	if s.item != nil {
		forms = append(forms, object{"type": "array", "items": schemaOf(s.item(0), false), "maxItems": s.maxItems})
	}
	out := forms[0].(object)
	switch {
	case len(forms) > 1 && inherited:
		out = object{"anyOf": append(forms, object{"type": "null"})}
	case len(forms) > 1:
		out = object{"anyOf": forms}
	case inherited:
		out["type"] = []any{out["type"], "null"}
	}
	out["description"] = s.doc
	return out
}

// mappingSchema returns the JSON schema of a mapping with the fields of s. inheritable has the same meaning as for
// [schemaOf].
func (s *spec) mappingSchema(inherited bool) object {
	properties := object{}
	patterns := object{}
	required := []string{}
	out := object{"type": "object", "properties": properties, "additionalProperties": false}
	for _, f := range s.fields {
		properties[f.name] = schemaOf(f.spec, inherited)
		if s.ignoreCase {
			patterns[caseInsensitive("^"+f.name+"$")] = properties[f.name]
		}
		if f.spec.optionalWith != "" {
			out["anyOf"] = []any{requires(f.name), requires(f.spec.optionalWith)}
		} else if f.required {
			required = append(required, f.name)
		}
	}
	if s.ignoreCase {
		out["patternProperties"] = patterns
	}
	if len(required) > 0 {
		out["required"] = required
	}
	if either := slices.Concat(s.oneOf, s.validatedOneOf); len(either) > 0 {
		var one []any
		for _, name := range either {
			one = append(one, requires(name))
		}
		out["oneOf"] = one
	}
	return out
}

// schemaAlternatives returns one JSON schema for each way in which the scalar may be written.
func (l *leaf) schemaForms() (out []any) {
	switch {
	case len(l.enum) > 0:
		out = l.enumForms()
	case l.isNumber:
		number := object{"type": "number", "minimum": l.minValue, "maximum": l.maxValue}
		if v, err := strconv.ParseInt(l.example, 10, 64); err == nil {
			number["examples"] = []int64{v}
		}
		out = []any{number, patternSchema(cmp.Or(l.pattern, countPattern), l.example)}
	case l.pattern == "":
		out = []any{object{"type": []string{"string", "number", "boolean"}, "examples": []string{l.example}}}
	default:
		out = []any{patternSchema(l.pattern, l.example)}
		if strings.HasSuffix(l.pattern, zeroPattern) || l.pattern == spreadPattern {
			out = append(out, object{"type": "number", "minimum": 0, "maximum": 0})
		}
	}
	if l.separators != nil {
		out = append(out, object{"type": "array", "minItems": 1})
	}
	return append(out, object{"$ref": "#/$defs/variable"})
}

// enumSchemaAlternatives returns the JSON schemas of an enumeration. One schema lists the allowed values, for
// completion in an editor, and the other schemas accept alternative spellings of these values.
func (l *leaf) enumForms() []any {
	out := []any{object{"type": "string", "enum": l.enum}}
	if l.isBool {
		out = nil
	}
	var spellings []string
	for _, w := range slices.Concat(l.enum, boolSpellings[0], boolSpellings[1]) {
		if _, ok := matchEnum(w, l.enum); ok {
			spellings = append(spellings, regexp.QuoteMeta(strings.ToLower(w)))
		}
	}
	if len(spellings) > len(l.enum) {
		out = append(out, object{"type": "boolean"})
	}
	return append(out, object{"type": "string", "pattern": caseInsensitive("^(" + strings.Join(spellings, "|") + ")$")})
}

// patternSchema returns the schema of a string that matches pattern.
func patternSchema(pattern, example string) object {
	if name, ok := patternNames[pattern]; ok {
		return object{"$ref": "#/$defs/" + name, "examples": []string{example}}
	}
	return object{"type": "string", "pattern": caseInsensitive(pattern), "examples": []string{example}}
}

// caseInsensitive makes the lower-case letters of a pattern match both cases, since JSON Schema has no flag for that. A
// character class with a range of letters must list both cases itself.
func caseInsensitive(pattern string) string {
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
