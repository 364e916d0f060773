package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/faults"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/internal/workload/tool"
	"brownout/scenarios/internal/yamldoc"
)

// Locate adds the position in source to an error that refuses the plan's target, faults or fixes,
// so that the reader need not count to find f7.
func Locate(err error, p *plan.Plan, source []byte) error {
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = slices.Clone(joined.Unwrap())
	}
	doc := &document{name: p.File, text: yamldoc.Normalize(source)}
	if doc.read() != nil {
		return err // of a plan that came from no file
	}
	if e, ok := errors.AsType[*tool.MissingError](err); ok {
		if n := doc.root.Find(e.Path); n != nil && !strings.HasPrefix(doc.text, flattenedHeader) {
			n = cmp.Or(doc.root.Find(e.Path+".command"), n)
			return doc.place(&Error{Path: e.Path, Line: n.At.Line, Col: n.At.Col, Width: n.Width(), Msg: e.Err.Error()})
		}
	}
	if field, ok := errors.AsType[*kind.FieldError](err); ok && !errors.As(err, new(*faults.Refusal)) {
		return doc.refusedField(field, err)
	}
	for i, err := range all {
		r, ok := errors.AsType[*faults.Refusal](err)
		if !ok {
			continue
		}
		if r.Fault != plan.EntryID(r.Fault) {
			all[i] = nil // the first repetition has the same refusal
			continue
		}
		var e *Error
		if at := slices.IndexFunc(p.Faults, func(f plan.Fault) bool { return f.ID == r.Fault }); at >= 0 {
			e = doc.asks(fmt.Sprintf("timeline.faults[%d]", at), p.Faults[at].Kind, p.Faults[at].Line)
		} else if at := slices.IndexFunc(p.Fixes, func(f plan.Fix) bool { return f.ID == r.Fault }); at >= 0 {
			e = doc.asks(fmt.Sprintf("timeline.fixes[%d]", at), p.Fixes[at].Kind, p.Fixes[at].Line)
		} else if at := slices.IndexFunc(p.Actions, func(a plan.Action) bool { return a.ID == r.Fault }); at >= 0 {
			e = doc.asks(fmt.Sprintf("timeline.actions[%d]", at), p.Actions[at].Kind, p.Actions[at].Line)
		}
		if e != nil {
			e.Msg = r.Error()
			e.Err = r
			all[i] = e
		}
	}
	return errors.Join(all...)
}

// refusedField locates a target field that this host cannot satisfy. It returns err if the file lacks the field.
func (doc *document) refusedField(field *kind.FieldError, err error) error {
	var path string
	var n *yamldoc.Node
	alias := strings.NewReplacer("image", "rootfs", ".command", ".shell").Replace(field.Field)
	for _, in := range []string{"target.groups." + field.Group + ".", "target."} {
		for _, name := range []string{field.Field, alias} {
			if n == nil {
				path, n = in+name, doc.root.Find(in+name)
			}
		}
	}
	if n == nil || strings.HasPrefix(doc.text, flattenedHeader) {
		return err
	}
	return doc.place(&Error{
		Path: path, Line: n.At.Line, Col: n.At.Col, Width: n.Width(), Msg: field.Err.Error(),
		Err: field.Err,
	})
}

// asks returns where the text asks for a fault or a fix, nil if it does not. Overrides may have
// added lines above it, which the user's file does not have.
func (doc *document) asks(path, name string, line int) *Error {
	n := doc.root.Find(path)
	if n == nil || line == 0 {
		return nil
	}
	kind := n.Entry(name)
	if kind == nil {
		return nil
	}
	if strings.HasPrefix(doc.text, flattenedHeader) { // only the line is known of the user's file
		return &Error{File: doc.name, Path: join(path, name), Line: line, Col: 1, Width: 1}
	}
	added := n.At.Line - line
	shown := func(at int) int { return at - added }
	return &Error{
		File: doc.name, Path: join(path, name), Line: shown(kind.At.Line), Col: kind.At.Col, Width: len(name),
		Excerpt: excerpt(doc.lines(), shown, kind.At.Line, kind.At.Col, len(name)),
	}
}
