package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A spec describes which YAML is allowed at one path of a scenario file (a mapping, a list or a scalar), and where the
// decoded values are stored. The decoder, the --set overrides and the JSON schema all use the same specs.
type spec struct {
	// doc is the description of the value in the JSON schema.
	doc       string
	fields    []field  // the allowed fields, if the value may be a mapping
	oneOf     []string // names of the fields of which a mapping must have exactly one
	oneOfNoun string   // what error messages call a field of oneOf, such as "fault"
	// oneOfCheckedByValidation is like oneOf, but validation enforces the rule instead of the decoder.
	oneOfCheckedByValidation []string
	itemSpec                 func(i int) *spec // returns the spec of item i, if the value may be a list
	maxItems                 int               // maximum number of items in a list
	// scalar parses the value if it is a scalar. If fields is also set, a scalar is a shorthand for the mapping. It
	// stands for the field that has the same scalarSpec, if there is one.
	scalar       *scalarSpec
	beforeDecode func(n *yamldoc.Node) // optional hook that is called before the YAML node is decoded
	// afterDecode is an optional hook that is called after a mapping is decoded, to process values that depend on
	// several fields. On an error it returns the name of the invalid field.
	afterDecode func() (string, error)
	// rejectedKeys maps keys that users often write, but that are not fields of this mapping, to their error messages.
	rejectedKeys map[string]string
	// specForKey returns the spec of the value under key, for a mapping whose keys the user chooses.
	specForKey func(key string) *spec
	// extraSchemaForms lists alternative specs that only the JSON schema uses. The schema accepts all of them, because
	// it cannot know which alternative applies.
	extraSchemaForms []*spec
	// optionalWithField names a sibling field. If the sibling is present, this required field may be omitted.
	optionalWithField string
	hintIfMissing     string // replaces the generated hint for a required mapping or list that is absent

	keyCorrections map[string][]correction // corrections to try for each key of rejectedKeys

	schemaAcceptsAny bool // whether the JSON schema accepts any value here
	ignoreCase       bool // whether the field names of this mapping may be in any letter case
	// absenceCheckedByValidation marks a required field whose absence is reported by validation instead of the decoder.
	// Validation can suggest a value that fits the target.
	absenceCheckedByValidation bool
	// mayBeImplied marks a required field that other fields may imply, so the JSON schema allows its absence.
	mayBeImplied bool

	// splitScalar returns the list items that a scalar stands for. If it is nil, a scalar stands for one item.
	splitScalar func(text string) ([]string, error)
	param       *plan.Param // the parameter of a fault, fix or action that the spec decodes; may be nil
}

// A field is a named member of a mapping.
type field struct {
	name     string
	required bool
	spec     *spec
}

// A scalarSpec describes a scalar YAML value and how to parse it.
type scalarSpec struct {
	// example is a valid value, which is shown in hints and in the JSON schema.
	example  string
	enum     []string // allowed values; empty if the value is not an enumeration
	pattern  string   // regular expression for the JSON schema; "" accepts any text
	isNumber bool     // whether the JSON schema also accepts an unquoted number
	isBool   bool     // whether the value must be true or false
	minValue int64    // minValue and maxValue are the bounds of a number in the JSON schema.
	maxValue int64
	// set parses text and stores the value.
	set func(text string) error

	normalize func(text string) string // converts alternative spellings to the form that set expects; may be nil
	// separators is non-nil if the value may be written as a list. Element 0 joins the items of that list, and the
	// following elements join the items of nested lists.
	separators []string
}

// findField returns the field with the given name, or nil if s has no such field.
func (s *spec) findField(name string) *field {
	for i := range s.fields {
		if s.fields[i].name == name {
			return &s.fields[i]
		}
	}
	return nil
}

func (s *spec) fieldNames() []string {
	names := make([]string, len(s.fields))
	for i, f := range s.fields {
		names[i] = f.name
	}
	return names
}

// describeExpected returns a description of the content that s allows, for error messages.
func (s *spec) describeExpected() string {
	switch {
	case s.scalar != nil && len(s.fields) > 0:
		return s.scalar.example + " or fields: " + s.summarizeFields()
	case s.scalar != nil:
		return s.scalar.example
	case s.itemSpec != nil:
		return "a list"
	case s.specForKey != nil:
		return "a mapping of names to values"
	}
	return "fields: " + s.summarizeFields()
}

// maxListedFields is the maximum number of fields that an error message lists.
const maxListedFields = 13

// summarizeFields lists the fields of s for an error message. It abbreviates a long list.
func (s *spec) summarizeFields() string {
	names := s.fieldNames()
	if len(names) <= maxListedFields {
		return strings.Join(names, ", ")
	}
	if s.oneOf != nil {
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(s.oneOf, name) })
		return strings.Join(names, ", ") + " and " + s.summarizeOneOf()
	}
	const shown = 7
	return fmt.Sprintf("%s and %d more (see brownout schema)", strings.Join(names[:shown], ", "), len(names)-shown)
}

// summarizeOneOf describes the fields of s.oneOf for an error message.
func (s *spec) summarizeOneOf() string {
	if slices.Equal(s.oneOf, faultKindNames()) {
		return "a fault such as disk.delay (see brownout help faults)"
	}
	return "one of " + strings.Join(s.oneOf, ", ")
}

// A sourceSpan is the position of a YAML node in the file, and the node's width in characters.
type sourceSpan struct {
	pos   yamldoc.Position
	width int
}

// A decoder fills a scenario from YAML nodes and collects all errors.
type decoder struct {
	// spans maps the path of each decoded YAML node to its position in the file.
	spans map[string]sourceSpan
	// failedPaths lists the paths that could not be decoded. Validation errors that depend on these paths are not
	// reported.
	failedPaths       []string
	errs              []*Error
	enclosingMappings []mappingRef // mappings around the node that is being decoded, outermost first
	forbidsFiles      bool         // set for the input of a control URL, which must not read the host's files
}

// newDecoder returns a decoder for one file.
func newDecoder() *decoder { return &decoder{spans: map[string]sourceSpan{}} }

// A mappingRef identifies a mapping of the scenario by its spec and its path.
type mappingRef struct {
	spec *spec
	path string
	node *yamldoc.Node // the mapping's YAML node; nil unless the mapping is being decoded
}

// addError records an error at the given position, and adds path to d.failedPaths. It returns the new error.
func (d *decoder) addError(path string, at yamldoc.Position, width int, msg, hint string) *Error {
	e := &Error{Path: path, Line: at.Line, Col: at.Col, Width: width, Msg: msg, Hint: hint}
	d.failedPaths = append(d.failedPaths, path)
	d.errs = append(d.errs, e)
	return e
}

// decodeFailed reports whether path, one of its ancestors or one of its descendants could not be decoded.
func (d *decoder) decodeFailed(path string) bool {
	return slices.ContainsFunc(d.failedPaths,
		func(f string) bool { return f == path || isDescendantPath(f, path) || isDescendantPath(path, f) })
}

// isDescendantPath reports whether path is below the path ancestor, as a.b and a[0] are below a.
func isDescendantPath(path, ancestor string) bool {
	rest, ok := strings.CutPrefix(path, ancestor)
	return ok && (ancestor == "" || strings.HasPrefix(rest, ".") || strings.HasPrefix(rest, "["))
}

// joinPath appends a field's name to a path.
func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// decode decodes the node n at path according to the spec s.
func (d *decoder) decode(n *yamldoc.Node, s *spec, path string) {
	d.spans[path] = sourceSpan{n.At, n.Width()}
	if s.beforeDecode != nil {
		s.beforeDecode(n)
	}
	text := n.Text
	isText := n.Kind == yamldoc.Scalar
	if s.scalar != nil {
		text, isText = joinList(n, s.scalar.separators)
	}
	switch {
	case n.Kind == yamldoc.Null:
		d.addError(path, n.At, 1, lastFieldName(path)+" is empty", "write "+s.describeExpected())
	case n.Kind == yamldoc.Mapping && len(s.fields) > 0:
		before := len(d.errs)
		d.decodeMapping(n, s, path)
		if s.afterDecode != nil {
			d.runAfterDecode(s, path, len(d.errs) == before)
		}
	case n.Kind == yamldoc.Mapping && s.specForKey != nil:
		for _, e := range n.Keys {
			d.decode(e.Value, s.specForKey(e.Key), joinPath(path, e.Key))
		}
	case n.Kind == yamldoc.List && s.itemSpec != nil:
		d.decodeList(n, s, path)
	case d.forbidsFiles && s.namesTraceFile(text):
		d.addError(path, n.At, n.Width(), "a request cannot make brownout read a file", "send the trace's values instead")
	case isText && s.scalar != nil:
		if err := s.scalar.parse(text); err != nil {
			p := problemAt(path, err)
			e := d.addError(path, n.At, n.Width(), p.msg, p.hint)
			e.suggestion, e.corrections, e.fallbackHint = p.suggestion, pointerToCorrections(p.corrections), p.hint
			// Here a scalar is allowed only as a shorthand for a mapping. The user may therefore have meant this value
			// for one of the mapping's fields.
			if s.scalar.enum != nil {
				d.offerShapeCorrections(n, s, path)
			}
		}
	default:
		hint := ""
		if n.Kind == yamldoc.Mapping && s.scalar != nil && n.FlowStyle {
			hint = "quote text that starts with {"
		} else if n.Kind == yamldoc.Mapping && s.scalar != nil && len(n.Keys) == 1 {
			hint = "quote text that contains a colon"
		}
		found := fmt.Sprintf("%s is %s", lastFieldName(path), n.Kind)
		e := d.addError(path, n.At, n.Width(), found+"; expected "+s.describeExpected(), hint)
		if s.fields != nil {
			e.shortMsg = found + "; expected a mapping"
		}
		d.offerShapeCorrections(n, s, path)
	}
}

// runAfterDecode calls s.afterDecode. It reports the resulting error only if the fields of the mapping decoded without
// errors, because the error may otherwise be a consequence of an invalid field.
func (d *decoder) runAfterDecode(s *spec, path string, fieldsValid bool) {
	name, err := s.afterDecode()
	if err == nil {
		return
	}
	p := problemAt(joinPath(path, name), err)
	if m := d.spanOf(p.path); fieldsValid {
		e := d.addError(p.path, m.pos, m.width, p.msg, p.hint)
		e.suggestion, e.Code = p.suggestion, p.code
	} else {
		d.failedPaths = append(d.failedPaths, p.path)
	}
}

// lastFieldName returns the last field name of a path, for error messages.
func lastFieldName(path string) string {
	if path == "" {
		return "the scenario"
	}
	for _, kind := range slices.Concat(faultKindNames(), fixKindNames()) { // the names of fault and fix kinds contain a dot
		if strings.HasSuffix(path, "."+kind) {
			return kind
		}
	}
	if i := strings.LastIndexByte(path, '['); i >= 0 && strings.HasSuffix(path, "]") {
		return path[strings.LastIndexByte(path[:i], '.')+1:]
	}
	return path[strings.LastIndexByte(path, '.')+1:]
}

// parse parses text and stores the value.
func (s *scalarSpec) parse(text string) error {
	if err := s.rejectSpread(text); err != nil {
		return err
	}
	if s.normalize != nil {
		text = s.normalize(text)
	}
	if word, ok := matchEnum(text, s.enum); ok {
		text = word
	} else if len(s.enum) > 0 {
		return newUnknownWordProblem(fmt.Sprintf("%q is not one of %s", text, strings.Join(s.enum, ", ")),
			text, s.enum, "")
	}
	err := s.set(text)
	if e, ok := errors.AsType[*quantity.UnitError](err); ok {
		typical, _ := quantity.ParseDuration(s.example)
		e.AdjustChoicesForTypical(typical)
	}
	return err
}

// A hintedError is an error with a suggested fix.
type hintedError struct{ msg, hint string }

func (h *hintedError) Error() string { return h.msg }

// decodeMapping decodes the entries of the mapping n, and records errors for unknown, duplicate and missing fields.
func (d *decoder) decodeMapping(n *yamldoc.Node, s *spec, path string) {
	d.enclosingMappings = append(d.enclosingMappings, mappingRef{s, path, n})
	defer func() { d.enclosingMappings = d.enclosingMappings[:len(d.enclosingMappings)-1] }()
	for _, e := range n.Keys {
		if in := s.nestedMappingWithField(n, e.Key); in != "" {
			// The user wrote the key one level too high. Do not also report it as missing from the nested mapping.
			d.failedPaths = append(d.failedPaths, joinPath(joinPath(path, in), e.Key))
		}
	}
	seen := map[string]yamldoc.Entry{}
	for i, e := range n.Keys {
		f := s.findField(e.Key)
		if f == nil {
			// Detect a value that YAML has split at an unquoted comma, as in {on: n1,n2}.
			if i > 0 && n.FlowStyle && e.Value.Kind == yamldoc.Null && n.Keys[i-1].Value.Kind == yamldoc.Scalar {
				if prev := n.Keys[i-1]; !isSplitNumber(prev, e) {
					d.addError(joinPath(path, e.Key), e.At, len([]rune(e.Key)),
						fmt.Sprintf("an unquoted comma ends the value before %q", e.Key),
						fmt.Sprintf("write %s: %q", prev.Key, prev.Value.Text+","+e.Key))
				}
				continue
			}
			d.reportUnknownField(n, e, s, path)
			continue
		}
		if first, twice := seen[e.Key]; twice {
			d.addError(joinPath(path, e.Key), e.At, len([]rune(e.Key)),
				fmt.Sprintf("duplicate field %s; first defined on line %d", e.Key, first.At.Line),
				"").Code = DuplicateField
			continue
		}
		seen[e.Key] = e
		if i := slices.IndexFunc(s.oneOf, func(o string) bool { _, ok := seen[o]; return ok && o != e.Key }); i >= 0 &&
			slices.Contains(s.oneOf, e.Key) {
			d.addError(joinPath(path, e.Key), e.At, len([]rune(e.Key)), fmt.Sprintf(
				"both %s and %s in one entry; an entry defines one %s", e.Key, s.oneOf[i], s.oneOfNoun),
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
		d.decode(e.Value, f.spec, joinPath(path, e.Key))
	}
	for _, f := range s.fields {
		_, optional := seen[f.spec.optionalWithField]
		if _, ok := seen[f.name]; f.required && !f.spec.absenceCheckedByValidation && !ok && !optional &&
			!slices.Contains(d.failedPaths, joinPath(path, f.name)) {
			d.reportMissingField(n, f, path)
		}
	}
	if len(s.oneOf) > 0 && !slices.ContainsFunc(s.oneOf, func(o string) bool { _, ok := seen[o]; return ok }) &&
		!d.decodeFailed(path) {
		d.addError(path, n.At, n.Width(), "no "+s.oneOfNoun+" in this entry", "add "+s.summarizeOneOf())
	}
}

// isSplitNumber reports whether two entries of a flow mapping are really one number that YAML split at a comma, such as
// 1,000.
func isSplitNumber(e, next yamldoc.Entry) bool {
	_, err := strconv.ParseUint(e.Value.Raw, 10, 64)
	return err == nil && next.Value.Kind == yamldoc.Null && strings.IndexAny(next.Key, "0123456789") == 0 &&
		next.At == yamldoc.Position{Line: e.Value.At.Line, Col: e.Value.At.Col + len(e.Value.Raw) + 1}
}

// nestedMappingWithField finds the right place for a key that is written one level too high in the mapping n. It
// returns the name of the nested mapping of n that has a field called key. It returns "" if key is a field of s, or if
// no nested mapping has such a field.
func (s *spec) nestedMappingWithField(n *yamldoc.Node, key string) string {
	if s.findField(key) != nil {
		return ""
	}
	for _, sibling := range n.Keys {
		if f := s.findField(sibling.Key); f != nil && f.spec.findField(key) != nil {
			return f.name
		}
	}
	return ""
}

// firstFieldNameAfter returns the first field name that follows prefix in path.
func firstFieldNameAfter(prefix, path string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, prefix), ".")
	for _, kind := range slices.Concat(faultKindNames(), fixKindNames()) { // the names of fault and fix kinds contain a dot
		if rest == kind || isDescendantPath(rest, kind) {
			return kind
		}
	}
	return rest[:strings.IndexAny(rest+".", ".[")]
}

func (d *decoder) decodeList(n *yamldoc.Node, s *spec, path string) {
	splitEnd := 0 // the index after the last item that is known to be part of a split entry
	for i, item := range n.Items {
		if i == s.maxItems {
			d.addError(path, item.At, 1, fmt.Sprintf("%d entries; %s allows at most %d", len(n.Items),
				lastFieldName(path),
				s.maxItems),
				"")
			return
		}
		itemSpec := s.itemSpec(i)
		if i >= splitEnd {
			if count := itemSpec.countSplitItems(n.Items[i:]); count > 1 {
				d.reportSplitEntry(n, path, i, count)
				splitEnd = i + count
			}
		}
		before := len(d.errs)
		d.decode(item, itemSpec, itemPath(path, i))
		if i < splitEnd { // The errors of the parts are consequences of the split.
			d.errs = d.errs[:before]
			d.failedPaths = append(d.failedPaths, itemPath(path, i))
		}
	}
}
