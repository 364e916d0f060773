package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/quantity"
	"brownout/scenarios/internal/yamldoc"
)

// A spec describes the allowed content at one path of a scenario: fields, list items or a scalar. The decoder, the
// overrides and the JSON schema all walk the same specs.
type spec struct {
	doc    string
	fields []field               // fields of a mapping
	oneOf  []string              // names of fields of which a mapping must have exactly one
	noun   string                // what error messages call a field of oneOf, such as "fault"
	choice []string              // like oneOf, but enforced by validation instead of the decoder
	item   func(i int) *spec     // returns the spec of item i of a list
	most   int                   // maximum number of items in a list
	leaf   *leaf                 // parser of a scalar; if fields is set too, the scalar is a shorthand for the mapping
	begin  func(n *yamldoc.Node) // called with the node before the node is decoded
	// called after a mapping is decoded, to process values that depend on several fields; on an error it returns the
	// name of the invalid field
	end func() (string, error)
	// keys that users often write but that are not fields of this mapping, each with its error message
	absent map[string]string
	free   func(key string) *spec // returns the spec of a value in a mapping whose keys the user chooses
	or     []*spec                // further forms that the schema accepts, because it cannot know which form applies
	unless string                 // name of another field whose presence makes this required field optional

	instead map[string][]correction // corrections to try for each key of rejectedKeys

	unchecked bool // the schema accepts any value
	anyCase   bool // the field names of this mapping may be in any letter case
	// if this required field is missing, validation reports it instead of the decoder, with a remedy that fits the
	// target
	checked bool
}

// A field is a named member of a mapping.
type field struct {
	name     string
	required bool
	spec     *spec
}

// A leaf describes a scalar value and how to parse it.
type leaf struct {
	example string
	words   []string // allowed values; empty if the value is not an enumeration
	pattern string   // regular expression for the schema; "" accepts any text
	integer bool     // the schema also accepts an unquoted number
	flag    bool     // the value is true or false
	least   int64    // minValue and maxValue are the schema's bounds for a number.
	most    int64
	// set parses text and stores the value.
	set func(text string) error

	respell func(text string) string // converts alternative spellings to the form that set expects; may be nil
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

func (s *spec) names() []string {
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
		return s.leaf.example + " or fields: " + strings.Join(s.names(), ", ")
	case s.leaf != nil:
		return s.leaf.example
	case s.item != nil:
		return "a list"
	case s.free != nil:
		return "a mapping of names to values"
	}
	return "fields: " + strings.Join(s.names(), ", ")
}

// A sourceSpan is the position and width of a node in the file.
type mark struct {
	at    yamldoc.Position
	width int
}

// A decoder fills a scenario from YAML nodes and collects all errors.
type decoder struct {
	// spans has the position of each decoded node, by path.
	marks  map[string]mark
	failed []string // paths that could not be decoded; problems that depend on them are not reported
	errs   []*Error
	offers map[string]offer // candidate corrections, by the path of the error
	above  []level          // mappings around the node that is being decoded, outermost first
}

// A mappingRef identifies a mapping of the scenario by its spec and its path.
type level struct {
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
func (d *decoder) bad(path string) bool {
	return slices.ContainsFunc(d.failed, func(f string) bool { return f == path || under(f, path) || under(path, f) })
}

// isUnder reports whether path is a descendant of the path top.
func under(path, top string) bool {
	rest, ok := strings.CutPrefix(path, top)
	return ok && (top == "" || strings.HasPrefix(rest, ".") || strings.HasPrefix(rest, "["))
}

// joinPath appends a field's name to a path.
func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// decode decodes the node n at path according to the spec s.
func (d *decoder) decode(n *yamldoc.Node, s *spec, path string) {
	d.marks[path] = mark{n.At, n.Width()}
	if s.begin != nil {
		s.begin(n)
	}
	text := n.Text
	isText := n.Kind == yamldoc.Scalar
	if s.leaf != nil {
		text, isText = joined(n, s.leaf.separators)
	}
	switch {
	case n.Kind == yamldoc.Null:
		d.fail(path, n.At, 1, last(path)+" is empty", "write "+s.expected())
	case n.Kind == yamldoc.Mapping && len(s.fields) > 0:
		before := len(d.errs)
		d.mapping(n, s, path)
		if s.end != nil {
			d.finish(s, path, len(d.errs) == before)
		}
	case n.Kind == yamldoc.Mapping && s.free != nil:
		for _, e := range n.Keys {
			d.decode(e.Value, s.free(e.Key), join(path, e.Key))
		}
	case n.Kind == yamldoc.List && s.item != nil:
		d.list(n, s, path)
	case isText && s.leaf != nil:
		if msg, hint := s.leaf.read(text); msg != "" {
			d.fail(path, n.At, n.Width(), msg, hint)
			if s.leaf.words != nil { // the words are only shorthands, so the value may be meant for one of the fields
				d.reshape(n, s, path)
			}
		}
	default:
		hint := ""
		if n.Kind == yamldoc.Mapping && s.leaf != nil && n.Flow {
			hint = "quote text that starts with {"
		} else if n.Kind == yamldoc.Mapping && s.leaf != nil && len(n.Keys) == 1 {
			hint = "quote text that contains a colon"
		}
		d.fail(path, n.At, n.Width(), fmt.Sprintf("%s is %s; expected %s", last(path), n.Kind, s.expected()), hint)
		d.reshape(n, s, path)
	}
}

// runAfterDecode calls s.afterDecode. It reports the resulting error only if the fields of the mapping decoded without
// errors, because the error may otherwise be a consequence of theirs.
func (d *decoder) finish(s *spec, path string, sound bool) {
	name, err := s.end()
	if err == nil {
		return
	}
	p := problemAt(join(path, name), err)
	if m := d.mark(p.path); sound {
		d.fail(p.path, m.at, m.width, p.msg, p.hint)
	} else {
		d.failed = append(d.failed, p.path)
	}
}

// lastName returns the last field name of a path, for error messages.
func last(path string) string {
	if path == "" {
		return "the scenario"
	}
	for _, kind := range slices.Concat(kindNames(), fixNames()) { // the names of fault and fix kinds contain a dot
		if strings.HasSuffix(path, "."+kind) {
			return kind
		}
	}
	if i := strings.LastIndexByte(path, '['); i >= 0 && strings.HasSuffix(path, "]") {
		return path[strings.LastIndexByte(path[:i], '.')+1:]
	}
	return path[strings.LastIndexByte(path, '.')+1:]
}

// parse parses text and stores the value. If text is invalid, it returns an error message and a hint.
func (l *leaf) read(text string) (msg, hint string) {
	if l.respell != nil {
		text = l.respell(text)
	}
	if word, ok := enumerated(text, l.words); ok {
		text = word
	} else if len(l.words) > 0 {
		msg := fmt.Sprintf("%q is not one of %s", text, strings.Join(l.words, ", "))
		return msg, nearest.Hint(strings.ToLower(text), l.words)
	}
	if err := l.set(text); err != nil {
		if e, ok := errors.AsType[*quantity.UnitError](err); ok {
			typical, _ := quantity.ParseDuration(l.example)
			e.Near(typical)
		}
		if h, ok := err.(*hinted); ok {
			return h.msg, h.hint
		}
		return err.Error(), ""
	}
	return "", ""
}

// A hintedError is an error with a suggested fix.
type hinted struct{ msg, hint string }

func (h *hinted) Error() string { return h.msg }

func (d *decoder) mapping(n *yamldoc.Node, s *spec, path string) {
	d.above = append(d.above, level{s, path, n})
	defer func() { d.above = d.above[:len(d.above)-1] }()
	for _, e := range n.Keys {
		if in := s.within(n, e.Key); in != "" {
			// the key is one level too high, so do not also report it as missing
			d.failed = append(d.failed, join(join(path, in), e.Key))
		}
	}
	seen := map[string]yamldoc.Entry{}
	for i, e := range n.Keys {
		f := s.field(e.Key)
		if f == nil {
			// an unquoted comma has split a value, as in {on: n1,n2}
			if i > 0 && n.Flow && e.Value.Kind == yamldoc.Null && n.Keys[i-1].Value.Kind == yamldoc.Scalar {
				if was := n.Keys[i-1]; !splitNumber(was, e) {
					d.fail(join(path, e.Key), e.At, len([]rune(e.Key)),
						fmt.Sprintf("an unquoted comma ends the value before %q", e.Key),
						fmt.Sprintf("write %s: %q", was.Key, was.Value.Text+","+e.Key))
				}
				continue
			}
			d.unknown(n, e, s, path)
			continue
		}
		if first, twice := seen[e.Key]; twice {
			d.fail(join(path, e.Key), e.At, len([]rune(e.Key)),
				fmt.Sprintf("duplicate field %s; first defined on line %d", e.Key, first.At.Line), "").Code = DuplicateField
			continue
		}
		seen[e.Key] = e
		if i := slices.IndexFunc(s.oneOf, func(o string) bool { _, ok := seen[o]; return ok && o != e.Key }); i >= 0 && slices.Contains(s.oneOf, e.Key) {
			d.fail(join(path, e.Key), e.At, len([]rune(e.Key)), fmt.Sprintf(
				"both %s and %s in one entry; an entry defines one %s", e.Key, s.oneOf[i], s.noun), "write two entries")
			continue
		}
		if e.Value.Kind == yamldoc.Null { // the value is absent, so errors point at the key
			e.Value = &yamldoc.Node{Kind: yamldoc.Null, At: e.At}
		}
		// rejoin a number that YAML split, as in {rate: 1,000/s}, because an error about "1" would mislead
		if n.Flow && i+1 < len(n.Keys) && splitNumber(e, n.Keys[i+1]) {
			whole := *e.Value
			whole.Text += "," + n.Keys[i+1].Key
			whole.Raw, e.Value = whole.Text, &whole
		}
		d.decode(e.Value, f.spec, join(path, e.Key))
	}
	for _, f := range s.fields {
		_, optional := seen[f.spec.unless]
		if _, ok := seen[f.name]; f.required && !f.spec.checked && !ok && !optional &&
			!slices.Contains(d.failed, join(path, f.name)) {
			d.missing(n, f, path)
		}
	}
	if len(s.oneOf) > 0 && !slices.ContainsFunc(s.oneOf, func(o string) bool { _, ok := seen[o]; return ok }) && !d.bad(path) {
		d.fail(path, n.At, n.Width(), "no "+s.noun+" in this entry", "add one of "+strings.Join(s.oneOf, ", "))
	}
}

// isSplitNumber reports whether two entries of a flow mapping are really one number that YAML split at a comma, such as
// 1,000.
func splitNumber(e, next yamldoc.Entry) bool {
	_, err := strconv.ParseUint(e.Value.Raw, 10, 64)
	return err == nil && next.Value.Kind == yamldoc.Null && strings.IndexAny(next.Key, "0123456789") == 0 &&
		next.At == yamldoc.Position{Line: e.Value.At.Line, Col: e.Value.At.Col + len(e.Value.Raw) + 1}
}

// siblingWithField returns the name of the entry of n that key belongs in, for a key that is written one level too
// high. It returns "" if key is a field of s, or if no entry of n has such a field.
func (s *spec) within(n *yamldoc.Node, key string) string {
	if s.field(key) != nil {
		return ""
	}
	for _, beside := range n.Keys {
		if f := s.field(beside.Key); f != nil && f.spec.field(key) != nil {
			return f.name
		}
	}
	return ""
}

// nextName returns the first field name in path after the prefix top.
func next(top, path string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, top), ".")
	for _, kind := range slices.Concat(kindNames(), fixNames()) { // the names of fault and fix kinds contain a dot
		if rest == kind || under(rest, kind) {
			return kind
		}
	}
	return rest[:strings.IndexAny(rest+".", ".[")]
}

func (d *decoder) list(n *yamldoc.Node, s *spec, path string) {
	for i, item := range n.Items {
		if i == s.most {
			d.fail(path, item.At, 1, fmt.Sprintf("%d entries; %s allows at most %d", len(n.Items), last(path), s.most),
				"")
			return
		}
		d.decode(item, s.item(i), path+"["+strconv.Itoa(i)+"]")
	}
}
