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

// Locate adds a position in the scenario file source to an error that rejects the plan's target, faults, fixes or
// actions. The user then sees a line number, and does not have to count entries to find a fault such as f7.
func Locate(err error, p *plan.Plan, source []byte) error {
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = slices.Clone(joined.Unwrap())
	}
	doc := &document{name: p.File, text: yamldoc.Normalize(source)}
	if doc.parseText() != nil {
		return err // the plan did not come from a file
	}
	if e, ok := errors.AsType[*tool.MissingError](err); ok {
		if n := doc.root.Find(e.Path); n != nil && !strings.HasPrefix(doc.text, flattenedHeader) {
			n = cmp.Or(doc.root.Find(e.Path+".command"), n)
			return doc.locateError(&Error{
				Path: e.Path, Line: n.At.Line, Col: n.At.Col, Width: n.Width(),
				Msg: e.Err.Error(),
			})
		}
	}
	if field, ok := errors.AsType[*kind.FieldError](err); ok && !errors.As(err, new(*faults.Refusal)) {
		return doc.locateFieldError(field, err)
	}
	for i, err := range all {
		r, ok := errors.AsType[*faults.Refusal](err)
		if !ok {
			continue
		}
		if r.Fault != plan.EntryID(r.Fault) {
			all[i] = nil // drop it, because the first repetition reports the same refusal
			continue
		}
		var e *Error
		if at := slices.IndexFunc(p.Faults, func(f plan.Fault) bool { return f.ID == r.Fault }); at >= 0 {
			e = doc.errorAtEntry(fmt.Sprintf("timeline.faults[%d]", at), p.Faults[at].Kind, p.Faults[at].Line)
		} else if at := slices.IndexFunc(p.Fixes, func(f plan.Fix) bool { return f.ID == r.Fault }); at >= 0 {
			e = doc.errorAtEntry(fmt.Sprintf("timeline.fixes[%d]", at), p.Fixes[at].Kind, p.Fixes[at].Line)
		} else if at := slices.IndexFunc(p.Actions, func(a plan.Action) bool { return a.ID == r.Fault }); at >= 0 {
			e = doc.errorAtEntry(fmt.Sprintf("timeline.actions[%d]", at), p.Actions[at].Kind, p.Actions[at].Line)
		}
		if e != nil {
			e.Msg = r.Error()
			e.Err = r
			all[i] = e
		}
	}
	return errors.Join(all...)
}

// locateFieldError adds a position to the error of a target field that this host cannot satisfy. It returns err if the
// file lacks the field.
func (doc *document) locateFieldError(field *kind.FieldError, err error) error {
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
	return doc.locateError(&Error{
		Path: path, Line: n.At.Line, Col: n.At.Col, Width: n.Width(), Msg: field.Err.Error(),
		Err: field.Err,
	})
}

// errorAtEntry returns an Error without a message that points at the kind name in the timeline entry at path, or nil if
// the text has no such entry. line is the entry's line in the user's file, which differs from its line in the text if
// overrides have added lines above it.
func (doc *document) errorAtEntry(path, name string, line int) *Error {
	n := doc.root.Find(path)
	if n == nil || line == 0 {
		return nil
	}
	kind := n.Entry(name)
	if kind == nil {
		return nil
	}
	// in a flattened source, only the entry's line in the user's file is known
	if strings.HasPrefix(doc.text, flattenedHeader) {
		return &Error{File: doc.name, Path: joinPath(path, name), Line: line, Col: 1, Width: 1}
	}
	added := n.At.Line - line
	userLine := func(at int) int { return at - added }
	return &Error{
		File: doc.name, Path: joinPath(path, name), Line: userLine(kind.At.Line), Col: kind.At.Col, Width: len(name),
		Excerpt: excerpt(doc.lines(), userLine, kind.At.Line, kind.At.Col, len(name)),
	}
}
