package spec

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Regular expressions for values in the JSON schema. They are written in lower case, and MakeCaseInsensitive makes them
// match both cases. They accept everything that package quantity accepts, and reject the mistakes that an editor can
// detect.
const (
	NumberPattern       = `\s*\+?[0-9.][0-9_,.]*(e[+-]?[0-9]+)?\s*`
	ZeroPattern         = `^\s*[0.]+\s*$`
	timeUnitPattern     = `([nuµμm]?s(ecs?)?|(nano|micro|milli)?seconds?|millis?|m(in(ute)?s?)?|h((ou)?rs?)?|d(ays?)?)`
	timePattern         = `(` + NumberPattern + timeUnitPattern + `\s*)+`
	percentValuePattern = NumberPattern + `(%|percent|pct)\s*`
	perSecondPattern    = `\s*(ps|/\s*s(ec(ond)?)?)`

	DurationPattern = `^` + timePattern + `$|` + ZeroPattern
	// DelayWithJitterPattern matches a duration with an optional jitter, such as 5ms ± 1ms.
	DelayWithJitterPattern = `^(` + timePattern + `|0\s*)((±|\+/?-)(` + timePattern + `|\s*0))?$`
	SizePattern            = `^` + NumberPattern + `(([kmgt]i?)?b(ytes?)?|[kmgt]i?)\s*$|` + ZeroPattern
	BitRatePattern         = `^` + NumberPattern + `([kmgt]i?)?(bits?(` + perSecondPattern + `)?|b(ytes?)?` +
		perSecondPattern +
		`)\s*$|` + ZeroPattern
	ByteRatePattern  = BitRatePattern
	PercentPattern   = `^` + percentValuePattern + `$|` + ZeroPattern
	CPUAmountPattern = `^` + NumberPattern + `(%|percent|pct|m|(m|v|milli)?(cpu|core)s?)\s*$`
	RatioPattern     = `^` + NumberPattern + `(x|×|\*|times)\s*$`
	RatePattern      = `^` + percentValuePattern + `of\s+(the\s+)?max(imum)?\s*$|^` +
		NumberPattern + `\D*(ops|(/|per|p)\s*` + timeUnitPattern + `)\s*$`
	CountPattern = `^` + NumberPattern + `(k|m)?\s*$`
	// AnyUnitPattern matches a number with any unit. The new limit of a fault has this form, because its unit depends
	// on the fault.
	AnyUnitPattern         = `^` + NumberPattern + `\D*$`
	CPUListPattern         = `^[0-9]+(-[0-9]+)?(, ?[0-9]+(-[0-9]+)?)*$`
	KeyDistributionPattern = `^(uniform|sequential|zipf(ian)?(\s` + NumberPattern + `)?|hot(spot)?(\s` +
		percentValuePattern + `)?)$`
	RepeatsPattern  = `^\s*[0-9]+\s*((to|-|–|\.\.)\s*[0-9]+\s*)?$`
	variablePattern = `\$\{`
)

// SharedPatternNames maps each regular expression that many fields use to its key in the JSON schema's $defs.
var SharedPatternNames = map[string]string{
	DurationPattern: "duration", DelayWithJitterPattern: "spread", SizePattern: "size", BitRatePattern: "bandwidth",
	PercentPattern: "percent", CountPattern: "count", variablePattern: "variable",
}

// A JSONObject is a JSON object, such as a schema or a part of one.
type JSONObject = map[string]any

// RequiredFieldSchema returns the schema of an object that must have the named field.
func RequiredFieldSchema(name string) JSONObject { return JSONObject{"required": []string{name}} }

// SchemaOf returns the JSON schema for the values that s describes. inheritable is true if a file can inherit the value
// through extends. Such a value may be null, which removes the inherited value.
func SchemaOf(s *Spec, inheritable bool) JSONObject {
	var forms []any
	if s.SchemaAcceptsAny {
		return JSONObject{"description": s.Doc}
	}
	if s.Scalar != nil {
		forms = s.Scalar.schemaAlternatives()
	}
	if len(s.Fields) > 0 {
		forms = append(forms, s.mappingSchema(inheritable))
	}
	if s.SpecForKey != nil {
		forms = append(forms, JSONObject{
			"type":                 "object",
			"additionalProperties": SchemaOf(s.SpecForKey(""), inheritable),
		})
	}
	for _, other := range s.ExtraSchemaForms {
		forms = append(forms, SchemaOf(other, false))
	}
	if s.ItemSpec != nil {
		forms = append(forms, JSONObject{
			"type": "array", "items": SchemaOf(s.ItemSpec(0), false),
			"maxItems": s.MaxItems,
		})
	}
	out := forms[0].(JSONObject)
	switch {
	case len(forms) > 1 && inheritable:
		out = JSONObject{"anyOf": append(forms, JSONObject{"type": "null"})}
	case len(forms) > 1:
		out = JSONObject{"anyOf": forms}
	case inheritable:
		out["type"] = []any{out["type"], "null"}
	}
	out["description"] = s.Doc
	return out
}

// mappingSchema returns the JSON schema of a mapping with the fields of s. inheritable has the same meaning as for
// [SchemaOf].
func (s *Spec) mappingSchema(inheritable bool) JSONObject {
	properties := JSONObject{}
	patterns := JSONObject{}
	required := []string{}
	out := JSONObject{"type": "object", "properties": properties, "additionalProperties": false}
	for _, f := range s.Fields {
		properties[f.Name] = SchemaOf(f.Spec, inheritable)
		if s.IgnoreCase {
			patterns[MakeCaseInsensitive("^"+f.Name+"$")] = properties[f.Name]
		}
		if f.Spec.OptionalWithField != "" {
			out["anyOf"] = []any{RequiredFieldSchema(f.Name), RequiredFieldSchema(f.Spec.OptionalWithField)}
		} else if f.Required && !f.Spec.MayBeImplied {
			required = append(required, f.Name)
		}
	}
	if s.IgnoreCase {
		out["patternProperties"] = patterns
	}
	if len(required) > 0 {
		out["required"] = required
	}
	if either := slices.Concat(s.OneOf, s.OneOfCheckedByValidation); len(either) > 0 {
		var one []any
		for _, name := range either {
			one = append(one, RequiredFieldSchema(name))
		}
		out["oneOf"] = one
	}
	return out
}

// schemaAlternatives returns one JSON schema for each way in which the scalar may be written.
func (s *Scalar) schemaAlternatives() (out []any) {
	switch {
	case len(s.Enum) > 0:
		out = s.enumSchemaAlternatives()
	case s.IsNumber:
		number := JSONObject{"type": "number", "minimum": s.MinValue, "maximum": s.MaxValue}
		if v, err := strconv.ParseInt(s.Example, 10, 64); err == nil {
			number["examples"] = []int64{v}
		}
		out = []any{number, patternSchema(cmp.Or(s.Pattern, CountPattern), s.Example)}
	case s.Pattern == "":
		out = []any{JSONObject{"type": []string{"string", "number", "boolean"}, "examples": []string{s.Example}}}
	default:
		out = []any{patternSchema(s.Pattern, s.Example)}
		if strings.HasSuffix(s.Pattern, ZeroPattern) || s.Pattern == DelayWithJitterPattern {
			out = append(out, JSONObject{"type": "number", "minimum": 0, "maximum": 0})
		}
	}
	if s.Separators != nil {
		out = append(out, JSONObject{"type": "array", "minItems": 1})
	}
	return append(out, JSONObject{"$ref": "#/$defs/variable"})
}

// enumSchemaAlternatives returns the JSON schemas of an enumeration. One schema lists the allowed values, for
// completion in an editor, and the other schemas accept alternative spellings of these values.
func (s *Scalar) enumSchemaAlternatives() []any {
	out := []any{JSONObject{"type": "string", "enum": s.Enum}}
	if s.IsBool {
		out = nil
	}
	var spellings []string
	for _, w := range slices.Concat(s.Enum, BoolSpellings[0], BoolSpellings[1]) {
		if _, ok := matchEnum(w, s.Enum); ok {
			spellings = append(spellings, regexp.QuoteMeta(strings.ToLower(w)))
		}
	}
	if len(spellings) > len(s.Enum) {
		out = append(out, JSONObject{"type": "boolean"})
	}
	return append(out, JSONObject{
		"type":    "string",
		"pattern": MakeCaseInsensitive("^(" + strings.Join(spellings, "|") + ")$"),
	})
}

// patternSchema returns the schema of a string that matches pattern.
func patternSchema(pattern, example string) JSONObject {
	if name, ok := SharedPatternNames[pattern]; ok {
		return JSONObject{"$ref": "#/$defs/" + name, "examples": []string{example}}
	}
	return JSONObject{"type": "string", "pattern": MakeCaseInsensitive(pattern), "examples": []string{example}}
}

// MakeCaseInsensitive makes the lower-case letters of a pattern match both cases, since JSON Schema has no flag for
// that. A character class with a range of letters must list both cases itself.
func MakeCaseInsensitive(pattern string) string {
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
