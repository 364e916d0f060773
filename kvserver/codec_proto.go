package kvserver

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"brownout/kvserver/entrypb"
)

func encodeProto(b []byte, ops []op, x *commandExtras) ([]byte, error) {
	e := entrypb.Entry{Commands: make([]*entrypb.Command, len(ops))}
	all := make([]entrypb.Command, len(ops))
	fields := make([]*entrypb.Field, len(x.fields)) // all commands share this slice, and none modifies it
	for i, f := range x.fields {
		fields[i] = &entrypb.Field{Name: f.Name, Value: f.Value}
	}
	for i := range ops {
		c := &all[i]
		c.Kind = uint32(ops[i].kind)
		c.Args = ops[i].args
		c.Session = ops[i].session
		c.Seq = ops[i].seq
		c.Fields = fields
		c.Padding = x.padding
		e.Commands[i] = c
	}
	return proto.MarshalOptions{}.MarshalAppend(b, &e)
}

func decodeProto(b []byte, ops []op) ([]op, error) {
	var e entrypb.Entry
	if err := proto.Unmarshal(b, &e); err != nil {
		return nil, err
	}
	for _, c := range e.Commands {
		o := op{kind: opKind(c.Kind), args: c.Args, session: c.Session, seq: c.Seq}
		if c.Kind >= uint32(opKindLimit) || !o.kind.acceptsArgCount(len(o.args)) {
			return nil, fmt.Errorf("command kind %d with %d arguments is unknown", c.Kind, len(o.args))
		}
		ops = append(ops, o)
	}
	return ops, nil
}
