package scenarios

import (
	"errors"
	"fmt"
	"slices"

	"brownout/faults"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// located says where a scenario asks for the faults that were refused, as it does of
// mistakes: whoever reads that a host cannot give f7 would have to count.
func located(err error, p *plan.Plan, source []byte) error {
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = slices.Clone(joined.Unwrap())
	}
	doc := &document{name: p.File, text: normalize(source)}
	if doc.read() != nil {
		return err // of a plan that came from no file
	}
	for i, err := range all {
		r, ok := errors.AsType[*faults.Refusal](err)
		if !ok {
			continue
		}
		var e *Error
		if at := slices.IndexFunc(p.Faults, func(f plan.Fault) bool { return f.ID == r.Fault }); at >= 0 {
			e = doc.asks(fmt.Sprintf("timeline.faults[%d]", at), p.Faults[at].Kind, p.Faults[at].Line)
		} else if at := slices.IndexFunc(p.Fixes, func(f plan.Fix) bool { return f.ID == r.Fault }); at >= 0 {
			e = doc.asks(fmt.Sprintf("timeline.fixes[%d]", at), p.Fixes[at].Kind, p.Fixes[at].Line)
		}
		if e != nil {
			e.Msg, e.Err = r.Error(), r
			all[i] = e
		}
	}
	return errors.Join(all...)
}

// refusedTarget says where a scenario asks for what its target cannot have on this host.
func refusedTarget(err error, p *plan.Plan, source []byte) error {
	field, ok := errors.AsType[*kind.FieldError](err)
	doc := &document{name: p.File, text: normalize(source)}
	if !ok || doc.read() != nil {
		return &TargetError{err}
	}
	path := "target." + field.Field
	if field.Field == "image" && doc.root.find(path) == nil {
		path = "target.rootfs"
	}
	n := doc.root.find(path)
	if n == nil {
		return &TargetError{err}
	}
	return &TargetError{doc.place(&Error{Path: path, Line: n.at.line, Col: n.at.col, Width: n.width(), Msg: field.Err.Error(), Err: field.Err})}
}

// asks returns where the text asks for a fault or a fix, nil if it does not. Overrides may have
// added lines above it, which the user's file does not have.
func (doc *document) asks(path, name string, line int) *Error {
	n := doc.root.find(path)
	if n == nil || line == 0 {
		return nil
	}
	kind := n.entry(name)
	if kind == nil {
		return nil
	}
	added := n.at.line - line
	shown := func(at int) int { return at - added }
	return &Error{
		File: doc.name, Path: join(path, name), Line: shown(kind.at.line), Col: kind.at.col, Width: len(name),
		Excerpt: excerpt(doc.lines(), shown, kind.at.line, kind.at.col, len(name)),
	}
}
