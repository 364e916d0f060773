package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A spec describes the allowed content at one path of a scenario: fields, list items or a scalar. The decoder, the
// overrides and the JSON schema all walk the same specs.
type spec struct {
	doc            string
	fields         []field               // fields of a mapping
	oneOf          []string              // names of fields of which a mapping must have exactly one
	oneOfNoun      string                // what error messages call a field of oneOf, such as "fault"
	validatedOneOf []string              // like oneOf, but enforced by validation instead of the decoder
	item           func(i int) *spec     // returns the spec of item i of a list
	maxItems       int                   // maximum number of items in a list
	leaf           *leaf                 // parser of a scalar; if fields is set too, the scalar is a shorthand for the mapping
	beforeDecode   func(n *yamldoc.Node) // called with the node before the node is decoded
	// afterDecode is called after a mapping is decoded, to process values that depend on several fields. On an error it
	// returns the name of the invalid field.
	afterDecode func() (string, error)
	// rejectedKeys maps keys that users often write, but that are not fields of this mapping, to their error messages.
	rejectedKeys map[string]string
	valueForKey  func(key string) *spec // returns the spec of a value in a mapping whose keys the user chooses
	otherForms   []*spec                // further forms that the schema accepts, because it cannot know which form applies
	optionalWith string                 // name of another field whose presence makes this required field optional

	keyCorrections map[string][]correction // corrections to try for each key of rejectedKeys

	schemaAcceptsAny bool // the schema accepts any value
	ignoreCase       bool // the field names of this mapping may be in any letter case
	// validatedLater marks a required field whose absence is reported by validation instead of the decoder, with a
	// remedy that fits the target.
	validatedLater bool
}

// A field is a named member of a mapping.
type field struct {
	name     string
	required bool
	spec     *spec
}

// A leaf describes a scalar value and how to parse it.
type leaf struct {
	example  string
	enum     []string // allowed values; empty if the value is not an enumeration
	pattern  string   // regular expression for the schema; "" accepts any text
	isNumber bool     // the schema also accepts an unquoted number
	isBool   bool     // the value is true or false
	minValue int64    // minValue and maxValue are the schema's bounds for a number.
	maxValue int64
	// set parses text and stores the value.
	set func(text string) error

	normalize func(text string) string // converts alternative spellings to the form that set expects; may be nil
	// separators is non-nil if the value may be written as a list. Element 0 joins the items of that list, and the
	// following elements join the items of nested lists.
	separators []string
}

func (s *spec) field(name string) *field {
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

// expected describes the allowed content, for error messages.
func (s *spec) expected() string {
	switch {
	case s.leaf != nil && len(s.fields) > 0:
		return s.leaf.example + " or fields: " + strings.Join(s.fieldNames(), ", ")
	case s.leaf != nil:
		return s.leaf.example
	case s.item != nil:
		return "a list"
	case s.valueForKey != nil:
		return "a mapping of names to values"
	}
	return "fields: " + strings.Join(s.fieldNames(), ", ")
}

// A sourceSpan is the position and width of a node in the file.
type sourceSpan struct {
	at    yamldoc.Position
	width int
}

// A decoder fills a scenario from YAML nodes and collects all errors.
type decoder struct {
	// spans has the position of each decoded node, by path.
	spans       map[string]sourceSpan
	failed      []string // paths that could not be decoded; problems that depend on them are not reported
	errs        []*Error
	corrections map[string]correctionSet // candidate corrections, by the path of the error
	enclosing   []mappingRef             // mappings around the node that is being decoded, outermost first
}

// A mappingRef identifies a mapping of the scenario by its spec and its path.
type mappingRef struct {
	spec *spec
	path string
	node *yamldoc.Node // nil unless the mapping is being decoded
}

// fail records an error at the given position and marks path as failed.
func (d *decoder) fail(path string, at yamldoc.Position, width int, msg, hint string) *Error {
	e := &Error{Path: path, Line: at.Line, Col: at.Col, Width: width, Msg: msg, Hint: hint}
	d.failed = append(d.failed, path)
	d.errs = append(d.errs, e)
	return e
}

// decodeFailed reports whether path, one of its ancestors or one of its descendants could not be decoded.
func (d *decoder) decodeFailed(path string) bool {
	return slices.ContainsFunc(d.failed,
		func(f string) bool { return f == path || isUnder(f, path) || isUnder(path, f) })
}

// isUnder reports whether path is a descendant of the path top.
func isUnder(path, top string) bool {
	rest, ok := strings.CutPrefix(path, top)
	return ok && (top == "" || strings.HasPrefix(rest, ".") || strings.HasPrefix(rest, "["))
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
	if s.leaf != nil {
		text, isText = joinList(n, s.leaf.separators)
	}
	switch {
	case n.Kind == yamldoc.Null:
		d.fail(path, n.At, 1, lastName(path)+" is empty", "write "+s.expected())
	case n.Kind == yamldoc.Mapping && len(s.fields) > 0:
		before := len(d.errs)
		d.decodeMapping(n, s, path)
		if s.afterDecode != nil {
			d.runAfterDecode(s, path, len(d.errs) == before)
		}
	case n.Kind == yamldoc.Mapping && s.valueForKey != nil:
		for _, e := range n.Keys {
			d.decode(e.Value, s.valueForKey(e.Key), joinPath(path, e.Key))
		}
	case n.Kind == yamldoc.List && s.item != nil:
		d.decodeList(n, s, path)
	case isText && s.leaf != nil:
		if err := s.leaf.parse(text); err != nil {
			p := problemAt(path, err)
			d.fail(path, n.At, n.Width(), p.msg, p.hint).suggestion = p.suggestion
			if s.leaf.enum != nil { // the words are only shorthands, so the value may be meant for one of the fields
				d.offerShapeCorrections(n, s, path)
			}
		}
	default:
		hint := ""
		if n.Kind == yamldoc.Mapping && s.leaf != nil && n.Flow {
			hint = "quote text that starts with {"
		} else if n.Kind == yamldoc.Mapping && s.leaf != nil && len(n.Keys) == 1 {
			hint = "quote text that contains a colon"
		}
		d.fail(path, n.At, n.Width(), fmt.Sprintf("%s is %s; expected %s", lastName(path), n.Kind, s.expected()), hint)
		d.offerShapeCorrections(n, s, path)
	}
}

// runAfterDecode calls s.afterDecode. It reports the resulting error only if the fields of the mapping decoded without
// errors, because the error may otherwise be a consequence of theirs.
func (d *decoder) runAfterDecode(s *spec, path string, fieldsValid bool) {
	name, err := s.afterDecode()
	if err == nil {
		return
	}
	p := problemAt(joinPath(path, name), err)
	if m := d.spanOf(p.path); fieldsValid {
		d.fail(p.path, m.at, m.width, p.msg, p.hint).suggestion = p.suggestion
	} else {
		d.failed = append(d.failed, p.path)
	}
}

// lastName returns the last field name of a path, for error messages.
func lastName(path string) string {
	if path == "" {
		return "the scenario"
	}
	for _, kind := range slices.Concat(faultKindNames(), fixNames()) { // the names of fault and fix kinds contain a dot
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
func (l *leaf) parse(text string) error {
	if l.normalize != nil {
		text = l.normalize(text)
	}
	if word, ok := matchEnum(text, l.enum); ok {
		text = word
	} else if len(l.enum) > 0 {
		return unknownWord(fmt.Sprintf("%q is not one of %s", text, strings.Join(l.enum, ", ")), text, l.enum, "")
	}
	err := l.set(text)
	if e, ok := errors.AsType[*quantity.UnitError](err); ok {
		typical, _ := quantity.ParseDuration(l.example)
		e.Near(typical)
	}
	return err
}

// A hintedError is an error with a suggested fix.
type hintedError struct{ msg, hint string }

func (h *hintedError) Error() string { return h.msg }

func (d *decoder) decodeMapping(n *yamldoc.Node, s *spec, path string) {
	d.enclosing = append(d.enclosing, mappingRef{s, path, n})
	defer func() { d.enclosing = d.enclosing[:len(d.enclosing)-1] }()
	for _, e := range n.Keys {
		if in := s.siblingWithField(n, e.Key); in != "" {
			// the key is one level too high, so do not also report it as missing
			d.failed = append(d.failed, joinPath(joinPath(path, in), e.Key))
		}
	}
	seen := map[string]yamldoc.Entry{}
	for i, e := range n.Keys {
		f := s.field(e.Key)
		if f == nil {
			// an unquoted comma has split a value, as in {on: n1,n2}
			if i > 0 && n.Flow && e.Value.Kind == yamldoc.Null && n.Keys[i-1].Value.Kind == yamldoc.Scalar {
				if prev := n.Keys[i-1]; !isSplitNumber(prev, e) {
					d.fail(joinPath(path, e.Key), e.At, len([]rune(e.Key)),
						fmt.Sprintf("an unquoted comma ends the value before %q", e.Key),
						fmt.Sprintf("write %s: %q", prev.Key, prev.Value.Text+","+e.Key))
				}
				continue
			}
			d.reportUnknownField(n, e, s, path)
			continue
		}
		if first, twice := seen[e.Key]; twice {
			d.fail(joinPath(path, e.Key), e.At, len([]rune(e.Key)),
				fmt.Sprintf("duplicate field %s; first defined on line %d", e.Key, first.At.Line),
				"").Code = DuplicateField
			continue
		}
		seen[e.Key] = e
		if i := slices.IndexFunc(s.oneOf, func(o string) bool { _, ok := seen[o]; return ok && o != e.Key }); i >= 0 &&
			slices.Contains(s.oneOf, e.Key) {
			d.fail(joinPath(path, e.Key), e.At, len([]rune(e.Key)), fmt.Sprintf(
				"both %s and %s in one entry; an entry defines one %s", e.Key, s.oneOf[i], s.oneOfNoun),
				"write two entries")
			continue
		}
		if e.Value.Kind == yamldoc.Null { // the value is absent, so errors point at the key
			e.Value = &yamldoc.Node{Kind: yamldoc.Null, At: e.At}
		}
		// rejoin a number that YAML split, as in {rate: 1,000/s}, because an error about "1" would mislead
		if n.Flow && i+1 < len(n.Keys) && isSplitNumber(e, n.Keys[i+1]) {
			whole := *e.Value
			whole.Text += "," + n.Keys[i+1].Key
			whole.Raw, e.Value = whole.Text, &whole
		}
		d.decode(e.Value, f.spec, joinPath(path, e.Key))
	}
	for _, f := range s.fields {
		_, optional := seen[f.spec.optionalWith]
		if _, ok := seen[f.name]; f.required && !f.spec.validatedLater && !ok && !optional &&
			!slices.Contains(d.failed, joinPath(path, f.name)) {
			d.reportMissingField(n, f, path)
		}
	}
	if len(s.oneOf) > 0 && !slices.ContainsFunc(s.oneOf, func(o string) bool { _, ok := seen[o]; return ok }) &&
		!d.decodeFailed(path) {
		d.fail(path, n.At, n.Width(), "no "+s.oneOfNoun+" in this entry", "add one of "+strings.Join(s.oneOf, ", "))
	}
}

// isSplitNumber reports whether two entries of a flow mapping are really one number that YAML split at a comma, such as
// 1,000.
func isSplitNumber(e, next yamldoc.Entry) bool {
	_, err := strconv.ParseUint(e.Value.Raw, 10, 64)
	return err == nil && next.Value.Kind == yamldoc.Null && strings.IndexAny(next.Key, "0123456789") == 0 &&
		next.At == yamldoc.Position{Line: e.Value.At.Line, Col: e.Value.At.Col + len(e.Value.Raw) + 1}
}

// siblingWithField returns the name of the entry of n that key belongs in, for a key that is written one level too
// high. It returns "" if key is a field of s, or if no entry of n has such a field.
func (s *spec) siblingWithField(n *yamldoc.Node, key string) string {
	if s.field(key) != nil {
		return ""
	}
	for _, sibling := range n.Keys {
		if f := s.field(sibling.Key); f != nil && f.spec.field(key) != nil {
			return f.name
		}
	}
	return ""
}

// nextName returns the first field name in path after the prefix top.
func nextName(top, path string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, top), ".")
	for _, kind := range slices.Concat(faultKindNames(), fixNames()) { // the names of fault and fix kinds contain a dot
		if rest == kind || isUnder(rest, kind) {
			return kind
		}
	}
	return rest[:strings.IndexAny(rest+".", ".[")]
}

func (d *decoder) decodeList(n *yamldoc.Node, s *spec, path string) {
	for i, item := range n.Items {
		if i == s.maxItems {
			d.fail(path, item.At, 1, fmt.Sprintf("%d entries; %s allows at most %d", len(n.Items), lastName(path),
				s.maxItems),
				"")
			return
		}
		d.decode(item, s.item(i), path+"["+strconv.Itoa(i)+"]")
	}
}
