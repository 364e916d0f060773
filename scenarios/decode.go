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
	fields []field                // of a mapping
	oneOf  []string               // of a mapping: exactly one of these fields
	noun   string                 // what one of oneOf is
	choice []string               // of a mapping: exactly one of these as well, which whoever checks the whole says
	item   func(i int) *spec      // of a list
	most   int                    // items of a list
	leaf   *leaf                  // of a value; beside fields, a short form for them
	begin  func(n *yamldoc.Node)  // told the node before it is decoded
	end    func() (string, error) // of a mapping: reads what needs several fields, and names the bad one
	absent map[string]string      // of a mapping: known words that are no fields here, and why
	free   func(key string) *spec // of a mapping whose keys are the user's
	or     []*spec                // other forms, where it is not known yet which one is meant: for the schema
	unless string                 // of a required field: another field that makes it optional

	instead map[string][]correction // of a mapping: what to try for a word of absent

	unchecked bool // the schema accepts any value
	anyCase   bool // of a mapping: its fields may be in any letter case
	checked   bool // of a required field: the check of the whole reports its absence, with a remedy that fits the target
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
	words   []string // the only ones, if any
	pattern string   // regular expression of the schema; "" for any text
	integer bool     // written without quotes in the schema
	flag    bool     // true or false
	least   int64    // of an integer
	most    int64
	set     func(text string) error

	respell    func(text string) string // rewrites other spellings for set; may be nil
	separators []string                 // if the value may be a list: what joins its items, and those of inner lists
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

// expected says what may be written here.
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

// A mark is where a path's node stands.
type mark struct {
	at    yamldoc.Position
	width int
}

// A decoder fills a scenario from nodes and collects every mistake.
type decoder struct {
	marks  map[string]mark
	failed []string // paths that could not be decoded; what depends on them is not judged
	errs   []*Error
	offers map[string]offer // by the path of their error
	above  []level          // the mappings around what is being decoded
}

// A level is a mapping and its path.
type level struct {
	spec *spec
	path string
	node *yamldoc.Node // nil unless it is being decoded
}

// fail records a mistake at a place.
func (d *decoder) fail(path string, at yamldoc.Position, width int, msg, hint string) *Error {
	e := &Error{Path: path, Line: at.Line, Col: at.Col, Width: width, Msg: msg, Hint: hint}
	d.failed = append(d.failed, path)
	d.errs = append(d.errs, e)
	return e
}

// bad reports whether something at, above or below path could not be decoded.
func (d *decoder) bad(path string) bool {
	return slices.ContainsFunc(d.failed, func(f string) bool { return f == path || under(f, path) || under(path, f) })
}

// under reports whether path lies below top.
func under(path, top string) bool {
	rest, ok := strings.CutPrefix(path, top)
	return ok && (top == "" || strings.HasPrefix(rest, ".") || strings.HasPrefix(rest, "["))
}

// join appends a field's name to a path.
func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// decode reads n as s says.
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
			if s.leaf.words != nil { // beside fields, these are their short forms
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

// finish calls the spec's end. Its error is reported only for a mapping that is sound, since it may follow from
// another.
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

// last returns the name at the end of a path.
func last(path string) string {
	if path == "" {
		return "the scenario"
	}
	for _, kind := range slices.Concat(kindNames(), fixNames()) { // a name with a dot
		if strings.HasSuffix(path, "."+kind) {
			return kind
		}
	}
	if i := strings.LastIndexByte(path, '['); i >= 0 && strings.HasSuffix(path, "]") {
		return path[strings.LastIndexByte(path[:i], '.')+1:]
	}
	return path[strings.LastIndexByte(path, '.')+1:]
}

// read sets the leaf, or says what is wrong with text.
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

// hinted is an error with a suggestion.
type hinted struct{ msg, hint string }

func (h *hinted) Error() string { return h.msg }

func (d *decoder) mapping(n *yamldoc.Node, s *spec, path string) {
	d.above = append(d.above, level{s, path, n})
	defer func() { d.above = d.above[:len(d.above)-1] }()
	for _, e := range n.Keys {
		if in := s.within(n, e.Key); in != "" {
			d.failed = append(d.failed, join(join(path, in), e.Key)) // it is there, a level too high
		}
	}
	seen := map[string]yamldoc.Entry{}
	for i, e := range n.Keys {
		f := s.field(e.Key)
		if f == nil {
			if i > 0 && n.Flow && e.Value.Kind == yamldoc.Null && n.Keys[i-1].Value.Kind == yamldoc.Scalar { // {on: n1,n2}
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
		if e.Value.Kind == yamldoc.Null { // point at the key, the value is not there
			e.Value = &yamldoc.Node{Kind: yamldoc.Null, At: e.At}
		}
		if n.Flow && i+1 < len(n.Keys) && splitNumber(e, n.Keys[i+1]) { // {rate: 1,000/s}: the first half would mislead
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

// splitNumber reports whether two entries of a flow mapping are one number with a comma in it, and no space.
func splitNumber(e, next yamldoc.Entry) bool {
	_, err := strconv.ParseUint(e.Value.Raw, 10, 64)
	return err == nil && next.Value.Kind == yamldoc.Null && strings.IndexAny(next.Key, "0123456789") == 0 &&
		next.At == yamldoc.Position{Line: e.Value.At.Line, Col: e.Value.At.Col + len(e.Value.Raw) + 1}
}

// within returns the field of n that a key belongs into which stands beside it;
// empty if there is none.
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

// next is the first name on the way from top down to path.
func next(top, path string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(path, top), ".")
	for _, kind := range slices.Concat(kindNames(), fixNames()) { // a name with a dot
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
