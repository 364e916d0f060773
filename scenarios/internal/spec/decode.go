package spec

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A Spec describes which YAML is allowed at one path of a scenario file (a mapping, a list or a scalar), and where the
// decoded values are stored. The decoder, the --set overrides and the JSON schema all use the same specs.
type Spec struct {
	// Doc is the description of the value in the JSON schema.
	Doc       string
	Fields    []Field  // the allowed fields, if the value may be a mapping
	OneOf     []string // names of the fields of which a mapping must have exactly one
	OneOfNoun string   // what error messages call a field of OneOf, such as "fault"
	// OneOfCheckedByValidation is like OneOf, but validation enforces the rule instead of the decoder.
	OneOfCheckedByValidation []string
	ItemSpec                 func(i int) *Spec // returns the spec of item i, if the value may be a list
	MaxItems                 int               // maximum number of items in a list
	// Scalar parses the value if it is a scalar. If fields is also set, a scalar is a shorthand for the mapping. It
	// stands for the field that has the same Scalar, if there is one.
	Scalar       *Scalar
	BeforeDecode func(n *yamldoc.Node) // optional hook that is called before the YAML node is decoded
	// AfterDecode is an optional hook that is called after a mapping is decoded, to process values that depend on
	// several fields. On an error it returns the name of the invalid field.
	AfterDecode func() (string, error)
	// RejectedKeys maps keys that users often write, but that are not fields of this mapping, to their error messages.
	RejectedKeys map[string]string
	// SpecForKey returns the spec of the value under key, for a mapping whose keys the user chooses.
	SpecForKey func(key string) *Spec
	// ExtraSchemaForms lists alternative specs that only the JSON schema uses. The schema accepts all of them, because
	// it cannot know which alternative applies.
	ExtraSchemaForms []*Spec
	// OptionalWithField names a sibling field. If the sibling is present, this required field may be omitted.
	OptionalWithField string
	HintIfMissing     string // replaces the generated hint for a required mapping or list that is absent

	KeyCorrections map[string][]Correction // corrections to try for each key of RejectedKeys

	SchemaAcceptsAny bool // whether the JSON schema accepts any value here
	IgnoreCase       bool // whether the field names of this mapping may be in any letter case
	// AbsenceCheckedByValidation marks a required field whose absence is reported by validation instead of the decoder.
	// Validation can suggest a value that fits the target.
	AbsenceCheckedByValidation bool
	// MayBeImplied marks a required field that other fields may imply, so the JSON schema allows its absence.
	MayBeImplied bool

	// SplitScalar returns the list items that a scalar stands for. If it is nil, a scalar stands for one item.
	SplitScalar func(text string) ([]string, error)
	Param       *plan.Param // the parameter of a fault, fix or action that the spec decodes; may be nil
}

// A Field is a named member of a mapping.
type Field struct {
	Name     string
	Required bool
	Spec     *Spec
}

// Optional returns a field that a mapping may leave out.
func Optional(name string, s *Spec) Field { return Field{Name: name, Spec: s} }

// Required returns a field that a mapping must have.
func Required(name string, s *Spec) Field { return Field{Name: name, Required: true, Spec: s} }

// ItemsInto returns a [Spec.ItemSpec] that appends each item, a mapping, to list. The spec of an item with many kinds
// is expensive to build, so all items share the one that newSpec returns. That spec must keep no state between items.
func ItemsInto[T any](list *[]T, newSpec func(item *T) *Spec) func(int) *Spec {
	var item, zero T
	shared := sync.OnceValue(func() *Spec {
		s := newSpec(&item)
		s.AfterDecode = func() (string, error) {
			(*list)[len(*list)-1] = item
			return "", nil
		}
		return s
	})

	return func(int) *Spec {
		item = zero
		*list = append(*list, zero)
		return shared()
	}
}

// DecodeCopy makes the mapping s, whose fields store their values in scratch, point dest to a new copy of those values
// each time that it is decoded.
func DecodeCopy[T any](s *Spec, scratch *T, dest **T) {
	s.BeforeDecode = func(*yamldoc.Node) {
		*dest = new(T)
		*scratch = **dest
	}
	s.AfterDecode = func() (string, error) {
		**dest = *scratch
		return "", nil
	}
}

// A Scalar describes a scalar YAML value and how to parse it.
type Scalar struct {
	// Example is a valid value, which is shown in hints and in the JSON schema.
	Example  string
	Enum     []string // allowed values; empty if the value is not an enumeration
	Pattern  string   // regular expression for the JSON schema; "" accepts any text
	IsNumber bool     // whether the JSON schema also accepts an unquoted number
	IsBool   bool     // whether the value must be true or false
	MinValue int64    // MinValue and MaxValue are the bounds of a number in the JSON schema.
	MaxValue int64
	// Set parses text and stores the value.
	Set func(text string) error

	Normalize func(text string) string // converts alternative spellings to the form that set expects; may be nil
	// Separators is non-nil if the value may be written as a list. Element 0 joins the items of that list, and the
	// following elements join the items of nested lists.
	Separators []string
}

// FindField returns the field with the given name, or nil if s has no such field.
func (s *Spec) FindField(name string) *Field {
	for i := range s.Fields {
		if s.Fields[i].Name == name {
			return &s.Fields[i]
		}
	}
	return nil
}

func (s *Spec) FieldNames() []string {
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return names
}

// DescribeExpected returns a description of the content that s allows, for error messages. schemaPath is the path of s;
// see [HelpTopic].
func (s *Spec) DescribeExpected(schemaPath string) string {
	switch {
	case s.Scalar != nil && len(s.Fields) > 0:
		return s.Scalar.Example + " or fields: " + s.SummarizeFields(schemaPath)
	case s.Scalar != nil:
		return s.Scalar.Example
	case s.ItemSpec != nil:
		return "a list"
	case s.SpecForKey != nil:
		return "a mapping of names to values"
	}
	return "fields: " + s.SummarizeFields(schemaPath)
}

// maxListedFields is the maximum number of fields that an error message lists.
const maxListedFields = 13

// SummarizeFields lists the fields of s for an error message, and points to their help. It abbreviates a long list.
func (s *Spec) SummarizeFields(schemaPath string) string {
	names := s.FieldNames()
	list := strings.Join(names, ", ")

	switch {
	case len(names) <= maxListedFields:
	case s.OneOf != nil:
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(s.OneOf, name) })
		list = strings.Join(names, ", ") + " and " + s.summarizeOneOf()
	default:
		const shown = 7
		list = fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return list + " (" + SeeHelp(schemaPath) + ")"
}

// summarizeOneOf describes the fields of s.OneOf for an error message.
func (s *Spec) summarizeOneOf() string {
	if slices.Equal(s.OneOf, FaultKindNames()) {
		return "a fault such as disk.delay"
	}
	return "one of " + strings.Join(s.OneOf, ", ")
}

// A SourceSpan is the position of a YAML node in the file, and the node's width in characters.
type SourceSpan struct {
	Pos   yamldoc.Position
	Width int
}

// A Decoder fills a scenario from YAML nodes and collects all errors.
type Decoder struct {
	// Spans maps the path of each decoded YAML node to its position in the file.
	Spans map[string]SourceSpan
	// failedPaths lists the paths that could not be decoded. Validation errors that depend on these paths are not
	// reported.
	failedPaths       []string
	Errs              []*Error
	Unused            []Problem    // fields that were decoded, but have no effect
	EnclosingMappings []MappingRef // mappings around the node that is being decoded, outermost first
	ForbidsFiles      bool         // set for the input of a control URL, which must not read the host's files
	schemaPath        string       // path of the node that is being decoded; see [HelpTopic]
}

// NewDecoder returns a decoder for one file.
func NewDecoder() *Decoder { return &Decoder{Spans: map[string]SourceSpan{}} }

// A MappingRef identifies a mapping of the scenario by its spec and its path.
type MappingRef struct {
	Spec *Spec
	Path string
	node *yamldoc.Node // the mapping's YAML node; nil unless the mapping is being decoded
}

// addError records an error at the given position, and adds path to d.failedPaths. It returns the new error.
func (d *Decoder) addError(path string, at yamldoc.Position, width int, msg, hint string) *Error {
	e := &Error{Path: path, Line: at.Line, Col: at.Col, Width: width, Msg: msg, Hint: hint}
	d.failedPaths = append(d.failedPaths, path)
	d.Errs = append(d.Errs, e)
	return e
}

// DecodeFailed reports whether path, one of its ancestors or one of its descendants could not be decoded.
func (d *Decoder) DecodeFailed(path string) bool {
	return slices.ContainsFunc(d.failedPaths,
		func(f string) bool { return f == path || IsDescendantPath(f, path) || IsDescendantPath(path, f) })
}

// IsDescendantPath reports whether path is below the path ancestor, as a.b and a[0] are below a.
func IsDescendantPath(path, ancestor string) bool {
	rest, ok := strings.CutPrefix(path, ancestor)
	return ok && (ancestor == "" || strings.HasPrefix(rest, ".") || strings.HasPrefix(rest, "["))
}

// JoinPath appends a field's name to a path.
func JoinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// Decode decodes the node n at path according to the spec s.
func (d *Decoder) Decode(n *yamldoc.Node, s *Spec, path string) {
	d.Spans[path] = SourceSpan{n.At, n.Width()}
	if s.BeforeDecode != nil {
		s.BeforeDecode(n)
	}
	text := n.Text
	isText := n.Kind == yamldoc.Scalar
	if s.Scalar != nil {
		text, isText = joinList(n, s.Scalar.Separators)
	}
	switch {
	case n.Kind == yamldoc.Null:
		d.addError(path, n.At, 1, LastFieldName(path)+" is empty", "write "+s.DescribeExpected(d.schemaPath))
	case n.Kind == yamldoc.Mapping && len(s.Fields) > 0:
		before := len(d.Errs)
		d.decodeMapping(n, s, path)
		if s.AfterDecode != nil {
			d.runAfterDecode(s, path, len(d.Errs) == before)
		}
	case n.Kind == yamldoc.Mapping && s.SpecForKey != nil:
		for _, e := range n.Keys {
			d.decodeField(UserKey, e.Value, s.SpecForKey(e.Key), JoinPath(path, e.Key))
		}
	case n.Kind == yamldoc.List && s.ItemSpec != nil:
		d.decodeList(n, s, path)
	case d.ForbidsFiles && s.namesTraceFile(text):
		d.addError(path, n.At, n.Width(), "a request cannot make brownout read a file", "send the trace's values instead")
	case isText && s.Scalar != nil:
		if err := s.Scalar.Parse(text); err != nil {
			p := ProblemAt(path, err)
			e := d.addError(path, n.At, n.Width(), p.Msg, p.Hint)
			e.suggestion, e.corrections, e.fallbackHint = p.Suggestion, pointerToCorrections(p.Corrections), p.Hint
			// Here a scalar is allowed only as a shorthand for a mapping. The user may therefore have meant this value
			// for one of the mapping's fields.
			if s.Scalar.Enum != nil {
				d.offerShapeCorrections(n, s, path)
			}
		}
	default:
		hint := ""
		if n.Kind == yamldoc.Mapping && s.Scalar != nil && n.FlowStyle {
			hint = "quote text that starts with {"
		} else if n.Kind == yamldoc.Mapping && s.Scalar != nil && len(n.Keys) == 1 {
			hint = "quote text that contains a colon"
		}
		found := fmt.Sprintf("%s is %s", LastFieldName(path), n.Kind)
		e := d.addError(path, n.At, n.Width(), found+"; expected "+s.DescribeExpected(d.schemaPath), hint)
		if s.Fields != nil {
			e.shortMsg = found + "; expected a mapping"
		}
		d.offerShapeCorrections(n, s, path)
	}
}

// decodeField is like Decode for the value of a field. name is the field's name in the schema.
func (d *Decoder) decodeField(name string, n *yamldoc.Node, s *Spec, path string) {
	outer := d.schemaPath
	d.schemaPath = JoinPath(outer, name)
	d.Decode(n, s, path)
	d.schemaPath = outer
}

// runAfterDecode calls s.AfterDecode. It reports the resulting error only if the fields of the mapping decoded without
// errors, because the error may otherwise be a consequence of an invalid field.
func (d *Decoder) runAfterDecode(s *Spec, path string, fieldsValid bool) {
	name, err := s.AfterDecode()
	if err == nil {
		return
	}
	p := ProblemAt(JoinPath(path, name), err)
	if p.Code == UnusedField {
		d.Unused = append(d.Unused, p)
		return
	}

	if m := d.SpanOf(p.Path); fieldsValid {
		d.addError(p.Path, m.Pos, m.Width, p.Msg, p.Hint).suggestion = p.Suggestion
	} else {
		d.failedPaths = append(d.failedPaths, p.Path)
	}
}

// LastFieldName returns the last field name of a path, for error messages.
func LastFieldName(path string) string {
	if path == "" {
		return "the scenario"
	}
	// the names of fault and fix kinds contain a dot
	for _, kind := range slices.Concat(FaultKindNames(), FixKindNames()) {
		if strings.HasSuffix(path, "."+kind) {
			return kind
		}
	}
	if i := strings.LastIndexByte(path, '['); i >= 0 && strings.HasSuffix(path, "]") {
		return path[strings.LastIndexByte(path[:i], '.')+1:]
	}
	return path[strings.LastIndexByte(path, '.')+1:]
}

// Parse parses text and stores the value.
func (s *Scalar) Parse(text string) error {
	if err := s.rejectSpread(text); err != nil {
		return err
	}
	if s.Normalize != nil {
		text = s.Normalize(text)
	}
	if word, ok := matchEnum(text, s.Enum); ok {
		text = word
	} else if len(s.Enum) > 0 {
		return NewUnknownWordProblem(fmt.Sprintf("%q is not one of %s", text, strings.Join(s.Enum, ", ")),
			text, s.Enum, "")
	}
	err := s.Set(text)
	if e, ok := errors.AsType[*quantity.UnitError](err); ok {
		typical, _ := quantity.ParseDuration(s.Example)
		e.AdjustChoicesForTypical(typical)
	}
	return err
}

// A HintedError is an error with a suggested fix.
type HintedError struct{ Msg, Hint string }

func (h *HintedError) Error() string { return h.Msg }

// decodeMapping decodes the entries of the mapping n, and records errors for unknown, duplicate and missing fields.
func (d *Decoder) decodeMapping(n *yamldoc.Node, s *Spec, path string) {
	d.EnclosingMappings = append(d.EnclosingMappings, MappingRef{s, path, n})
	defer func() { d.EnclosingMappings = d.EnclosingMappings[:len(d.EnclosingMappings)-1] }()
	for _, e := range n.Keys {
		if in := s.NestedMappingWithField(n, e.Key); in != "" {
			// The user wrote the key one level too high. Do not also report it as missing from the nested mapping.
			d.failedPaths = append(d.failedPaths, JoinPath(JoinPath(path, in), e.Key))
		}
	}
	seen := map[string]yamldoc.Entry{}
	for i, e := range n.Keys {
		f := s.FindField(e.Key)
		if f == nil {
			// Detect a value that YAML has split at an unquoted comma, as in {on: n1,n2}.
			if i > 0 && n.FlowStyle && e.Value.Kind == yamldoc.Null && n.Keys[i-1].Value.Kind == yamldoc.Scalar {
				if prev := n.Keys[i-1]; !isSplitNumber(prev, e) {
					d.addError(JoinPath(path, e.Key), e.At, len([]rune(e.Key)),
						fmt.Sprintf("an unquoted comma ends the value before %q", e.Key),
						fmt.Sprintf("write %s: %q", prev.Key, prev.Value.Text+","+e.Key))
				}
				continue
			}
			d.reportUnknownField(n, e, s, path)
			continue
		}
		if first, twice := seen[e.Key]; twice {
			d.addError(JoinPath(path, e.Key), e.At, len([]rune(e.Key)),
				fmt.Sprintf("duplicate field %s; first defined on line %d", e.Key, first.At.Line),
				"").Code = DuplicateField
			continue
		}
		seen[e.Key] = e
		if i := slices.IndexFunc(s.OneOf, func(o string) bool { _, ok := seen[o]; return ok && o != e.Key }); i >= 0 &&
			slices.Contains(s.OneOf, e.Key) {
			d.addError(JoinPath(path, e.Key), e.At, len([]rune(e.Key)), fmt.Sprintf(
				"both %s and %s in one entry; an entry defines one %s", e.Key, s.OneOf[i], s.OneOfNoun),
				"write two entries")
			continue
		}
		if e.Value.Kind == yamldoc.Null { // the value is absent, so errors point at the key
			e.Value = &yamldoc.Node{Kind: yamldoc.Null, At: e.At}
		}
		// Rejoin a number that YAML has split at a comma, as in {rate: 1,000/s}. An error about the value "1" would be
		// misleading.
		if n.FlowStyle && i+1 < len(n.Keys) && isSplitNumber(e, n.Keys[i+1]) {
			whole := *e.Value
			whole.Text += "," + n.Keys[i+1].Key
			whole.Raw, e.Value = whole.Text, &whole
		}
		d.decodeField(f.Name, e.Value, f.Spec, JoinPath(path, e.Key))
	}
	for _, f := range s.Fields {
		_, optional := seen[f.Spec.OptionalWithField]
		if _, ok := seen[f.Name]; f.Required && !f.Spec.AbsenceCheckedByValidation && !ok && !optional &&
			!slices.Contains(d.failedPaths, JoinPath(path, f.Name)) {
			d.reportMissingField(n, f, path)
		}
	}
	if len(s.OneOf) > 0 && !slices.ContainsFunc(s.OneOf, func(o string) bool { _, ok := seen[o]; return ok }) &&
		!d.DecodeFailed(path) {
		hint := "add " + s.summarizeOneOf() + " (" + SeeHelp(d.schemaPath) + ")"
		d.addError(path, n.At, n.Width(), "no "+s.OneOfNoun+" in this entry", hint)
	}
}

// isSplitNumber reports whether two entries of a flow mapping are really one number that YAML split at a comma, such as
// 1,000.
func isSplitNumber(e, next yamldoc.Entry) bool {
	_, err := strconv.ParseUint(e.Value.Raw, 10, 64)
	return err == nil && next.Value.Kind == yamldoc.Null && strings.IndexAny(next.Key, "0123456789") == 0 &&
		next.At == yamldoc.Position{Line: e.Value.At.Line, Col: e.Value.At.Col + len(e.Value.Raw) + 1}
}

// NestedMappingWithField finds the right place for a key that is written one level too high in the mapping n. It
// returns the name of the nested mapping of n that has a field called key. It returns "" if key is a field of s, or if
// no nested mapping has such a field.
func (s *Spec) NestedMappingWithField(n *yamldoc.Node, key string) string {
	if s.FindField(key) != nil {
		return ""
	}
	for _, sibling := range n.Keys {
		if f := s.FindField(sibling.Key); f != nil && f.Spec.FindField(key) != nil {
			return f.Name
		}
	}
	return ""
}

// firstFieldNameAfter returns the first field name that follows prefix in path.
func firstFieldNameAfter(prefix, path string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, prefix), ".")
	// the names of fault and fix kinds contain a dot
	for _, kind := range slices.Concat(FaultKindNames(), FixKindNames()) {
		if rest == kind || IsDescendantPath(rest, kind) {
			return kind
		}
	}
	return rest[:strings.IndexAny(rest+".", ".[")]
}

func (d *Decoder) decodeList(n *yamldoc.Node, s *Spec, path string) {
	splitEnd := 0 // the index after the last item that is known to be part of a split entry
	for i, item := range n.Items {
		if i == s.MaxItems {
			d.addError(path, item.At, 1, fmt.Sprintf("%d entries; %s allows at most %d", len(n.Items),
				LastFieldName(path),
				s.MaxItems),
				"")
			return
		}
		itemSpec := s.ItemSpec(i)
		if i >= splitEnd {
			if count := itemSpec.countSplitItems(n.Items[i:]); count > 1 {
				d.reportSplitEntry(n, path, i, count)
				splitEnd = i + count
			}
		}
		before := len(d.Errs)
		d.Decode(item, itemSpec, ItemPath(path, i))
		if i < splitEnd { // The errors of the parts are consequences of the split.
			d.Errs = d.Errs[:before]
			d.failedPaths = append(d.failedPaths, ItemPath(path, i))
		}
	}
}

// SpanOf returns the position of the node at path, or of its nearest ancestor that exists.
func (d *Decoder) SpanOf(path string) SourceSpan {
	for {
		if m, ok := d.Spans[path]; ok {
			return m
		}
		i := strings.LastIndexAny(path, ".[")
		if i < 0 {
			return d.Spans[""]
		}
		path = path[:i]
	}
}

// namesTraceFile reports whether text, as the value of this field, may be the @FILE of a trace.
func (s *Spec) namesTraceFile(text string) bool {
	return s.Param != nil && s.Param.Type.IsTrace() && strings.Contains(text, "@")
}
